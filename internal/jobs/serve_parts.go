package jobs

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/recording"
	"github.com/framedb/framedb/internal/jobs/functions"
	"github.com/framedb/framedb/internal/jobs/schedule"
	"github.com/framedb/framedb/internal/jobs/session"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// contentSaved is the type of saved answers. Only workers read them.
const contentSaved = "application/vnd.framedb.saved"

// workerParts gives a worker's saved answers and partial results their keys and metadata, and stores them.
type workerParts struct{ results *workerResults }

var _ session.Parts = workerParts{}

func (w workerParts) name() wire.JobName { return w.results.Job.Name }

func (w workerParts) bucket(id wire.FrameDBID) bucket { return w.results.service.bucket(id) }

func (w workerParts) Find(ctx context.Context, id wire.FrameDBID, tasks []*schedule.Task) (map[schedule.Ref]session.FoundParts, error) {
	b := w.bucket(id)
	hasNoSaves, err := b.isEmpty(ctx, jobwire.SavedFolder(w.name()))
	if err != nil {
		return nil, err
	}

	all := map[schedule.Ref]session.FoundParts{}
	for page := range slices.Chunk(tasks, pageSize/2) {
		stored, err := b.findAll(ctx, w.resultKeys(page))
		if err != nil {
			return nil, err
		}

		for _, t := range page {
			var saved []*bodies.Entry
			if !hasNoSaves {
				saved, err = b.savedOf(ctx, w.name(), t.Key)
			}
			if err == nil {
				all[t.Ref], err = w.prepare(ctx, t, stored, saved)
			}
			if err != nil {
				return nil, err
			}
		}
	}
	return all, nil
}

// prepare says where a task's earlier answers are, and makes sure that they outlive its result.
func (w workerParts) prepare(
	ctx context.Context, t *schedule.Task, stored map[objects.Key]bodies.Entry, saved []*bodies.Entry,
) (found session.FoundParts, err error) {
	d, previous := w.results.definition, stored[w.results.keyOf(t)]

	_, found.HasPartial = stored[partialKey(w.name(), t.Key)]
	if d.mayReuse(&previous) {
		found.Previous, found.PreviousFunctions = string(previous.Key), previous.User[metaFunction]
	}
	if slices.ContainsFunc(saved, d.isOfVersion) {
		found.Saved = w.prefixOfSaved(ctx, t)
	}

	found.Kept, found.WithResult = true, d.Rows
	w.bucket(t.Bucket).expireSaved(ctx, saved, t.Expires)
	return found, w.rescue(ctx, t, &previous, saved)
}

// resultKeys returns the keys of the tasks' partial results, and of their outdated ones.
func (w workerParts) resultKeys(tasks []*schedule.Task) (keys []objects.Key) {
	for _, t := range tasks {
		keys = append(keys, partialKey(w.name(), t.Key))
		if t.OldResult != "" {
			keys = append(keys, w.results.keyOf(t))
		}
	}
	return keys
}

// prefixOfSaved returns the prefix of the saved answers that hold for a task's file as it is.
func (w workerParts) prefixOfSaved(ctx context.Context, t *schedule.Task) string {
	prefix := savedPrefix(w.name(), t.Key)
	if !w.isBoundToCtime(t) {
		return prefix
	}

	// The listing may be older than a swap. A file that cannot be examined fails when it is read.
	changed := t.Changed
	if state, err := w.results.service.cfg.Links.State(ctx, t.Bucket, t.Key, t.Sum); err == nil {
		changed = state.Changed
	}
	return prefix + ctimeInKey(changed)
}

// isBoundToCtime reports whether a task's saved answers are offered only while its file keeps its ctime. Another video
// may have the same stamp, and only the worker can tell their frames apart. The answer for a row names its fields.
func (w workerParts) isBoundToCtime(t *schedule.Task) bool {
	return t.InDirectory && !w.results.definition.Rows
}

func ctimeInKey(changed int64) string { return fmt.Sprintf("%016x", uint64(changed)) }

func (w workerParts) Save(ctx context.Context, t *schedule.Task, answers []byte, check func() error) error {
	swap := w.swapOfSaved(ctx, t, answers)
	return w.results.swap(ctx, t.Bucket, swap.Key, swap.SwapOptions, bytes.NewReader(answers), int64(len(answers)), check)
}

func (w workerParts) swapOfSaved(ctx context.Context, t *schedule.Task, answers []byte) bodies.SmallSwap {
	opts := w.results.swapOptions(t, contentSaved)
	opts.Old, opts.Expires = bodies.Name{}, t.Expires

	authors := functions.AuthorsOfSaved(answers, w.results.function.Fingerprint)
	opts.User[metaFunction] = authors.String()
	if len(authors) > 0 {
		w.results.recordFunction(ctx, t.Bucket)
	}

	id := fmt.Sprintf("%011x%.9s", time.Now().UnixMilli(), rand.Text())
	if w.isBoundToCtime(t) {
		id = ctimeInKey(t.Changed) + id // of savedIDLength
	}

	key := objects.Key(savedPrefix(w.name(), t.Key) + id)
	return bodies.SmallSwap{Key: key, Data: answers, SwapOptions: opts}
}

func (w workerParts) StorePartial(
	ctx context.Context, t *schedule.Task, p *jobwire.Partial, contentType string, result io.Reader, size int64, check func() error,
) error {
	if !mayHavePartial(w.name(), t.Key) {
		if _, err := io.Copy(io.Discard, result); err != nil {
			return err
		}
		return check() // the outcome is reported as if it had been stored
	}

	key := partialKey(w.name(), t.Key)
	found, err := w.bucket(t.Bucket).findAll(ctx, []objects.Key{key})
	if err != nil {
		return err
	}

	opts := w.results.swapOptions(t, contentType)
	opts.Old = found[key].Name
	if w.results.definition.isOnRecordings() {
		recording.DescribeGaps(opts.User, p.Gaps)
	}
	return w.results.swap(ctx, t.Bucket, key, opts, result, size, check)
}

func (w workerParts) DiscardPrevious(ctx context.Context, t *schedule.Task) {
	b, key := w.bucket(t.Bucket), w.results.keyOf(t)
	found, err := b.findAll(ctx, []objects.Key{key})

	if previous := found[key]; w.results.definition.mayReuse(&previous) && previous.Name.String() == t.OldResult {
		_, err = b.deleteAll(ctx, func(yield func(*bodies.Entry, error) bool) { yield(&previous, nil) })
	}
	if err != nil && ctx.Err() == nil {
		b.service.cfg.Logger.Warn("an outdated result stays beside a partial one", "job", w.results.Job, "error", err)
	}
}

func (w workerParts) Discard(ctx context.Context, t *schedule.Task) {
	if !mayHavePartial(w.name(), t.Key) {
		return
	}

	b := w.bucket(t.Bucket)
	err := b.store().Delete(ctx, partialKey(w.name(), t.Key), objects.Condition{})
	if ignore(err, wire.ErrNotFound) != nil && ctx.Err() == nil {
		b.service.cfg.Logger.Warn("the saved parts of a finished object stay until the job is pruned", "job", w.results.Job, "error", err)
	}
}
