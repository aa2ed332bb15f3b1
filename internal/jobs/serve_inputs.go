package jobs

import (
	"context"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/schedule"
	"github.com/framedb/framedb/internal/jobs/session"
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

func (w workerInputs) Prefetch(ctx context.Context, t *schedule.Task) {
	w.service.cfg.Prefetch(ctx, t.Bucket, t.Key, t.Sum)
}

func (w workerInputs) HasChanged(ctx context.Context, t *schedule.Task) bool {
	found, err := w.service.bucket(t.Bucket).findAll(ctx, []objects.Key{t.Key})
	input, exists := found[t.Key]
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
