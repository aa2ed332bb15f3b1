package jobs

import (
	"context"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/schedule"
	"github.com/framedb/framedb/internal/jobs/session"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets/cache"
)

// workerInputs reads stored objects from their buckets, and linked files from their origins.
type workerInputs struct{ service *Service }

var _ session.Inputs = workerInputs{}

func (w workerInputs) ReadSmall(ctx context.Context, tasks []*schedule.Task) map[schedule.Ref][]byte {
	stored := map[wire.FrameDBID]map[objects.Key]objects.Sum{}
	linked := map[wire.FrameDBID][]objects.Info{}
	for _, t := range tasks {
		if t.IsLinked {
			linked[t.Bucket] = append(linked[t.Bucket], linkedInfo(t))
			continue
		}

		if stored[t.Bucket] == nil {
			stored[t.Bucket] = map[objects.Key]objects.Sum{}
		}
		stored[t.Bucket][t.Key] = t.Sum
	}

	all := make(map[schedule.Ref][]byte, len(tasks))
	add := func(id wire.FrameDBID, found map[objects.Key][]byte) {
		for key, data := range found {
			all[schedule.Ref{Bucket: id, Key: key}] = data
		}
	}

	for id, sums := range stored {
		found, _ := w.service.bucket(id).readSmall(ctx, sums)
		add(id, found)
	}
	for id, files := range linked {
		add(id, w.service.cfg.Links.ReadSmall(ctx, id, files))
	}
	return all
}

func linkedInfo(t *schedule.Task) objects.Info {
	return objects.Info{Key: t.Key, Size: t.Size, Sum: t.Sum, Linked: true}
}

func (w workerInputs) IsDistant(t *schedule.Task) bool {
	if t.IsLinked {
		return w.service.cfg.Links.IsDistant(t.Bucket, t.Key)
	}
	return t.Size > bodies.MaxInline && !t.IsOn(w.service.cfg.Node) // one statement brings many small objects
}

func (w workerInputs) ReadDistant(ctx context.Context, t *schedule.Task) ([]byte, error) {
	return w.service.cfg.Links.Read(ctx, t.Bucket, linkedInfo(t))
}

func (w workerInputs) Hold(t *schedule.Task, isPrefetched bool) (release func()) {
	return w.service.cfg.Hold(cache.Version{ID: t.Bucket, Key: t.Key, Sum: t.Sum, Size: t.Size}, isPrefetched)
}

// Room gives all workers a quarter of the cache. The objects that they have started may take another.
func (w workerInputs) Room() int64 {
	return w.service.cfg.CacheSize() / 4 / max(w.service.workers.Load(), 1)
}

func (w workerInputs) Prefetch(ctx context.Context, t *schedule.Task) {
	w.service.cfg.Prefetch(ctx, t.Bucket, storedKey(t), t.Sum)
}

func (w workerInputs) HasChanged(ctx context.Context, t *schedule.Task) bool {
	found, err := w.service.bucket(t.Bucket).findAll(ctx, []objects.Key{storedKey(t)})
	input, exists := found[storedKey(t)]
	return err == nil && (!exists || sumOf(&input) != t.Sum)
}

func (w workerInputs) Confirm(ctx context.Context, t *schedule.Task, mustOpen bool) error {
	return w.service.cfg.Links.Confirm(ctx, t.Bucket, t.Key, t.Sum, mustOpen)
}

func (w workerInputs) ConfirmAll(ctx context.Context, bucket wire.FrameDBID, tasks []*schedule.Task) map[objects.Key]bool {
	files := make([]objects.Info, len(tasks))
	for i, t := range tasks {
		files[i] = linkedInfo(t)
	}
	return w.service.cfg.Links.ConfirmAll(ctx, bucket, files)
}

func (w workerInputs) State(ctx context.Context, t *schedule.Task) (bodies.FileState, error) {
	return w.service.cfg.Links.State(ctx, t.Bucket, t.Key, t.Sum)
}

func (w workerInputs) Checksum(ctx context.Context, t *schedule.Task) (objects.Sum, bodies.FileState, error) {
	return w.service.cfg.Links.Checksum(ctx, t.Bucket, t.Key, t.Sum, t.Changed)
}

func (w workerInputs) Sketch(ctx context.Context, t *schedule.Task) (objects.Info, objects.Sum, error) {
	return w.service.cfg.Links.Sketch(ctx, t.Bucket, t.Key)
}

func (w workerInputs) PassedContent(ctx context.Context, t *schedule.Task) objects.Sum {
	return w.service.cfg.PassedContent(ctx, cache.Version{ID: t.Bucket, Key: t.Key, Sum: t.Sum, Size: t.Size})
}
