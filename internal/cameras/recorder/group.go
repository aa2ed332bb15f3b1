package recorder

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/framedb/framedb/actors/task"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/groups"
	"github.com/framedb/framedb/internal/cameras/recording"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/persistent/recorded"
	"github.com/framedb/framedb/raftstore/state"
)

// Groups lets the recorder consume sources.
type Groups struct {
	Open func(context.Context, wire.Consume) (*groups.Consumer, wire.Consuming, error)
	// Remove removes a group that has no consumer.
	Remove func(context.Context, wire.GroupName) error
}

const (
	// One sync of the disk covers up to takeBatch frames, or those of linger. A run pauses at
	// twice as many.
	takeBatch = 32
	linger    = time.Second / 2
	// maxSegment ends a segment of large frames early, in bytes.
	maxSegment = 64 << 20
	// shutdownTimeout limits the last calls of a consumer that has been stopped.
	shutdownTimeout = 3 * time.Second
	// removeTimeout limits the attempts to remove a group. It exceeds the minute that consumers
	// have to reconnect.
	removeTimeout = 2 * time.Minute
)

// followGroups runs a consumer for each source that this node records through a group.
func (r *Recorder) followGroups(ctx context.Context, g Groups) {
	recorded := func(v *state.View) map[folderInfo]bool {
		wanted := map[folderInfo]bool{}
		for _, row := range v.Ingestions() {
			if recorded.ByGroup(&row.IngestionSpec) && cmp.Or(v.CameraNode(row), ownerOf(v, row.Source)) == r.cfg.Node {
				wanted[folderInfo{Source: row.Source, Record: *row.Record}] = true
			}
		}
		return wanted
	}

	follow(ctx, r.cfg.View, recorded, func(own context.Context, a folderInfo) {
		task.Repeat(own, crashPause, func(ctx context.Context) { r.keepConsuming(ctx, g, a) }, r.crashed)
		task.Repeat(ctx, crashPause, func(ctx context.Context) { r.removeGroup(ctx, g, a.Source) }, r.crashed)
	})
}

// ownerOf returns the owner of a source's first cluster. Two agents that both take themselves
// for it do no harm, because they share the group.
func ownerOf(v *state.View, source wire.SourceID) wire.NodeName {
	for _, m := range v.MappingsOf(source) {
		if c, found := v.Cluster(m.Cluster); found {
			return c.Status.Owner
		}
	}
	return ""
}

// keepConsuming records a source until ctx ends.
func (r *Recorder) keepConsuming(ctx context.Context, g Groups, a folderInfo) {
	key := findingKey{"group", string(a.Source)}
	defer r.withdraw(key)
	for pauses, more := retry.NewBackoff(time.Second/4, 5*time.Second), true; more; more = pauses.Sleep(ctx) {
		err := r.consume(ctx, g, a, func() {
			pauses.Reset()
			r.withdraw(key)
		})
		isClusterDown := errors.Is(err, wire.ErrUnavailable) || errors.Is(err, wire.ErrOutcomeUnknown) // that has its own finding
		if ctx.Err() == nil && !isClusterDown {
			r.report(key, 0, wire.Finding{Grade: wire.GradeWrong, Source: a.Source,
				What:   fmt.Sprintf("source %s is not recorded on node %s: %v", a.Source, r.cfg.Node, err),
				Remedy: "Remove the cause. The agent retries by itself."})
		}
	}
}

// removeGroup removes the group of a source that is not recorded any more, which would collect
// frames for ten more minutes. It retries until ctx ends, because the consumer of an agent that
// has ended stays in the group for a while.
func (r *Recorder) removeGroup(ctx context.Context, g Groups, source wire.SourceID) {
	ctx, cancel := context.WithTimeout(ctx, removeTimeout)
	defer cancel()
	var err error
	for pauses, more := retry.NewBackoff(time.Second/4, 2*time.Second), true; more; more = pauses.Sleep(ctx) {
		if row, found := r.cfg.View().Ingestion(source); found && recorded.ByGroup(&row.IngestionSpec) {
			return
		}
		attempt, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownTimeout)
		err = g.Remove(attempt, recorded.Group(source))
		if cancel(); err == nil || errors.Is(err, wire.ErrNotFound) {
			return
		}
	}
	r.cfg.Logger.Warn("the group of a recording is left to expire", "source", source, "err", err)
}

// consume writes frames to segments, and acknowledges them once they are on disk. It calls
// working after each round, and returns at the first error.
func (r *Recorder) consume(ctx context.Context, g Groups, a folderInfo, working func()) error {
	request := recording.Consume(a.Source)
	request.Consumer = consumerID(r.cfg.Node, a)
	c, _, err := g.Open(ctx, request)
	if err != nil {
		return err
	}
	defer c.Close(false)
	f, err := r.begin(a)
	if err != nil {
		return err
	}
	w := &segmentWriter{recorder: r, folder: f, kind: wire.RecordedFrames, maxBytes: maxSegment, maxPause: length}
	defer r.end(f)
	defer w.close()
	for ctx.Err() == nil {
		got, err := c.Take(ctx, groups.Want{Frames: takeBatch, Wait: linger, Linger: linger})
		if err != nil {
			return err
		}
		uncopied := slices.DeleteFunc(slices.Clone(got.List), func(f groups.Frame) bool { return r.copies.covers(a.Source, f.Time) })
		failed := writeFrames(w, uncopied)
		if failed == nil { // otherwise the next delivery reports them again
			r.recordMissed(a.Source, uncopied)
		}
		if err := ackOrReturn(ctx, c, got, failed); err != nil {
			return err
		}
		if w.file != nil && time.Since(w.opened) >= length {
			w.close()
		}
		working()
	}
	return nil
}

// consumerID is the same for each connection of a node's recording, also after a restart. The next
// one then replaces a connection that could not leave its group, which would keep the source until it
// expires. Other settings have another ID, because their consumer may still be finishing its frames.
func consumerID(node wire.NodeName, a folderInfo) string {
	return fmt.Sprintf("%.16x", sha256.Sum256(fmt.Appendln(nil, node, a.Source, a.Record)))
}

// ackOrReturn acknowledges frames, or returns them as not at fault if writing them has failed.
func ackOrReturn(ctx context.Context, c *groups.Consumer, got *groups.Frames, failed error) error {
	got.Release()
	ids := make([]string, len(got.List))
	for i, f := range got.List {
		ids[i] = f.ID
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownTimeout)
	defer cancel()
	if failed != nil {
		c.Return(ctx, ids, groupstore.Return{Unused: true}) // otherwise they return when the consumer closes
		return failed
	}
	return c.End(ctx, ids, nil)
}

// writeFrames returns when the frames are on disk.
func writeFrames(w *segmentWriter, list []groups.Frame) error {
	if len(list) == 0 {
		return nil
	}

	for i := range list {
		f := &list[i]
		if err := w.admit(f.Time, len(f.Data), f.Dropped > 0 || f.Restarted); err != nil {
			return err
		}
		if err := recording.AppendFrame(w.buffer, &f.ConsumedFrame, f.Data); err != nil {
			return err
		}
	}
	return w.sync()
}
