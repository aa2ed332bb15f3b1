package jobs

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/recording"
	"github.com/framedb/framedb/internal/jobs/functions"
	"github.com/framedb/framedb/internal/jobs/schedule"
	"github.com/framedb/framedb/internal/jobs/session"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/lib/units"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets"
)

// workerResults gives a worker's results their keys and metadata, and stores them.
type workerResults struct {
	Worker
	service    *Service
	definition *definition
	function   functions.Function
	keepMS     int64 // see jobwire.Hello
	// marked has the buckets whose definitions are known to have ReadsSource.
	marked sync.Map
	// recorded has those whose definitions are known to have the function.
	recorded sync.Map
}

var _ session.Results = (*workerResults)(nil)

func (w *workerResults) Store(
	ctx context.Context, t *schedule.Task, contentType string, result io.Reader, size int64, check func() error,
) error {
	if err := w.markSource(ctx, t); err != nil {
		return err
	}

	w.recordFunction(ctx, t.Bucket)
	return w.swap(ctx, t.Bucket, w.keyOf(t), w.swapOptions(t, contentType), result, size, check)
}

// swap stores a worker's bytes, if check agrees just before the commit.
func (w *workerResults) swap(
	ctx context.Context, bucket wire.FrameDBID, key objects.Key, opts bodies.SwapOptions, result io.Reader, size int64, check func() error,
) error {
	result, done, err := w.Admit(ctx, bucket, result, size)
	if err != nil {
		return err
	}
	defer done()

	if size >= 0 {
		opts.Size = &size
	}
	opts.ChecksumAtEnd = func() (*objects.Sum, error) { return nil, check() }

	return w.service.bucket(bucket).swap(ctx, key, result, opts)
}

func (w *workerResults) StoreAll(ctx context.Context, bucket wire.FrameDBID, size int64, choose func() []session.SmallResult) error {
	_, done, err := w.Admit(ctx, bucket, bytes.NewReader(nil), size)
	if err != nil {
		return err
	}
	defer done()

	w.recordFunction(ctx, bucket)

	var swaps []bodies.SmallSwap
	for _, r := range choose() {
		if err := w.markSource(ctx, r.Task); err != nil {
			return err
		}
		if len(r.Saved) > 0 {
			swaps = append(swaps, workerParts{w}.swapOfSaved(ctx, r.Task, r.Saved))
		}
		swaps = append(swaps, bodies.SmallSwap{Key: w.keyOf(r.Task), Data: r.Data, SwapOptions: w.swapOptions(r.Task, r.ContentType)})
	}
	if swaps == nil {
		return nil
	}
	return w.service.bucket(bucket).swapAll(ctx, swaps)
}

// markSource prepares the definition for a result that depends on its source.
func (w *workerResults) markSource(ctx context.Context, t *schedule.Task) error {
	if _, isMarked := w.marked.Load(t.Bucket); isMarked || !t.HasReadSource {
		return nil
	}

	err := w.service.bucket(t.Bucket).markReadsSource(ctx, w.Job.Name)
	if err == nil {
		w.marked.Store(t.Bucket, true)
	}
	return err
}

// recordFunction precedes each answer that is stored. An error holds up no answer, and the next one tries again.
func (w *workerResults) recordFunction(ctx context.Context, bucket wire.FrameDBID) {
	if _, isRecorded := w.recorded.Load(bucket); isRecorded || w.function.Fingerprint == "" {
		return
	}

	if w.service.bucket(bucket).recordFunction(ctx, w.Job.Name, w.function) == nil {
		w.recorded.Store(bucket, true)
	}
}

func (w *workerResults) keyOf(t *schedule.Task) objects.Key {
	return objects.Key(jobwire.ResultsFolder(w.Job.Name)) + t.Key
}

func (w *workerResults) swapOptions(t *schedule.Task, contentType string) bodies.SwapOptions {
	opts := bodies.SwapOptions{PutOptions: objects.PutOptions{Expires: t.Expires}}
	opts.Old, _ = bodies.ParseName(t.OldResult) // the zero name if there is none
	opts.ContentType = contentType
	opts.User = map[string]string{metaVersion: w.definition.Version}
	w.definition.noteRowOptions(opts.User)
	noteParts(opts.User, t.Parts)
	inputBasis().write(opts.User, t)
	if t.HasReadSource {
		sourceBasis().write(opts.User, t.Source)
	}

	if t.Answer != "" {
		opts.User[metaAnswer] = t.Answer
	}
	if len(t.Authors) > 0 {
		opts.User[metaFunction] = functions.Authors{}.With(t.Authors...).String()
	} else if w.function.Fingerprint != "" {
		opts.User[metaFunction] = w.function.Fingerprint
	}

	if t.IsOn(w.service.cfg.Node) {
		opts.User[metaRead] = readLocally
	} else if t.IsOnAnyNode() {
		opts.User[metaRead] = readRemotely
	}

	if t.IsLinked || (t.Source != nil && t.Source.IsLinked) {
		opts.User[metaLinked] = "true"
	}
	if w.definition.isOnRecordings() {
		w.describeForRecording(&opts, t)
	}
	return opts
}

// describeForRecording gives a segment's result its period and its own lifetime.
func (w *workerResults) describeForRecording(opts *bodies.SwapOptions, t *schedule.Task) {
	recording.DescribeJobResult(opts.User, t.User)
	if opts.ContentType == recording.ContentSkipped {
		return
	}

	keep := w.keepMS
	if stage, found := w.service.cfg.View().RecordedStage(wire.GroupName(w.Job.Name)); found {
		keep = cmp.Or(keep, stage.Keep)
	}

	// A result that expired before its segment would be computed again and again.
	expires := time.Now().Add(time.Duration(cmp.Or(keep, wire.DefaultResultsKeep)) * time.Millisecond)
	if !t.Expires.IsZero() && expires.After(t.Expires) {
		opts.Expires = expires
	}
}

func (w *workerResults) FindFinished(ctx context.Context, tasks []*schedule.Task) map[schedule.Ref]bool {
	byBucket := map[wire.FrameDBID][]*schedule.Task{}
	for _, t := range tasks {
		byBucket[t.Bucket] = append(byBucket[t.Bucket], t)
	}

	isFinished := map[schedule.Ref]bool{}
	for id, all := range byBucket {
		for page := range slices.Chunk(all, pageSize) {
			keys := make([]objects.Key, len(page))
			for i, t := range page {
				keys[i] = w.keyOf(t)
			}

			found, _ := w.service.bucket(id).findAll(ctx, keys) // an error costs a call, but no result
			for i, t := range page {
				result, exists := found[keys[i]]
				isFinished[t.Ref] = exists && result.Name.String() != t.OldResult
			}
		}
	}
	return isFinished
}

func (w *workerResults) CheckFits(bucket wire.FrameDBID, size int64) error {
	member, found := w.service.cfg.View().Persistent(bucket)
	if !found {
		return nil
	}

	if limit := buckets.Limit(member); limit > 0 && size > limit {
		return wire.Errorf(wire.CodeTooLarge, "it is larger than the %s of bucket %s: return less, or raise that with framedb bucket update %[2]s --size SIZE",
			units.FormatSize(limit), bucket)
	}
	return nil
}

func (w *workerResults) WatchSilence(bucket wire.FrameDBID, suspect func(reason string)) (stop func()) {
	timer := time.AfterFunc(answerTimeout, func() { suspect(wire.AsError(errSilent(bucket)).Message) })
	return func() { timer.Stop() }
}

func (w *workerResults) Spool() (session.Spool, error) {
	spool, err := w.service.cfg.Spool()
	if err != nil {
		return nil, err
	}
	return spool, nil
}
