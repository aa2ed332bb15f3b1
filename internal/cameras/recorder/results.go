package recorder

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/framedb/framedb/actors/task"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/recording"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/raftstore/state"
)

const (
	// resultsBatch is how many entries of a cluster's log one round takes.
	resultsBatch = 512
	// maxResultsSegment ends a segment of results early, in bytes. Its upload holds it in memory.
	maxResultsSegment = 4 << 20
	// lastRoundTimeout limits the reading of a log after its recorder has been stopped.
	lastRoundTimeout = time.Minute
)

// followResults drains the log of results of each cluster that this node owns, while a stage is recorded.
func (r *Recorder) followResults(ctx context.Context) {
	owned := func(v *state.View) map[wire.ClusterName]bool {
		if len(v.RecordedStages()) == 0 {
			return nil
		}

		names := map[wire.ClusterName]bool{}
		for _, c := range v.Clusters() {
			if c.Status.Owner == r.cfg.Node {
				names[c.Name] = true
			}
		}
		return names
	}

	follow(ctx, r.cfg.View, owned, func(own context.Context, name wire.ClusterName) {
		log := &resultsLog{recorder: r, cluster: name, writers: map[folderInfo]*segmentWriter{}}
		task.Repeat(own, crashPause, log.run, r.crashed)
		task.Repeat(ctx, crashPause, log.finish, r.crashed)
	})
}

// resultsLog moves the log of one cluster into segments.
type resultsLog struct {
	recorder *Recorder
	cluster  wire.ClusterName
	writers  map[folderInfo]*segmentWriter
}

func (l *resultsLog) run(ctx context.Context) {
	defer l.recorder.withdraw(l.findingKey())
	defer l.closeOlderThan(0)

	for more := true; more; more = retry.Sleep(ctx, linger) {
		l.drain(ctx)
	}
}

// finish takes what the stages have logged before their recording was stopped. At shutdown, that is left
// to the cluster's next owner.
func (l *resultsLog) finish(ctx context.Context) {
	defer l.recorder.withdraw(l.findingKey())
	defer l.closeOlderThan(0)

	ctx, cancel := context.WithTimeout(ctx, lastRoundTimeout)
	defer cancel()

	// The cluster learns of the stop a moment after this node.
	if retry.Sleep(ctx, linger) {
		l.drain(ctx)
	}
}

func (l *resultsLog) findingKey() findingKey { return findingKey{"results", string(l.cluster)} }

// drain returns when the log is empty, or at the first error.
func (l *resultsLog) drain(ctx context.Context) {
	r := l.recorder
	cluster, err := r.cfg.Cluster(l.cluster)
	for more := true; more && err == nil; {
		more, err = clusterpool.Groups(cluster).DrainResults(ctx, resultsBatch, l.save)
		l.closeOlderThan(length)
	}

	// A cluster that is down has its own finding.
	if err == nil || ctx.Err() != nil || errors.Is(err, wire.ErrUnavailable) {
		r.withdraw(l.findingKey())
		return
	}
	r.report(l.findingKey(), 0, wire.Finding{Grade: wire.GradeWrong,
		What:   fmt.Sprintf("the results of the stages on cluster %s are not recorded on node %s: %v", l.cluster, r.cfg.Node, err),
		Remedy: "Remove the cause. The agent retries by itself."})
}

// save returns when the entries are on disk.
func (l *resultsLog) save(list []groupstore.Finished) error {
	bySource := map[folderInfo][]groupstore.Finished{}
	for _, f := range list {
		a := folderInfo{Source: f.Source, Record: f.Record}
		bySource[a] = append(bySource[a], f)
	}

	for a, part := range bySource {
		if err := l.write(a, part); err != nil {
			l.closeOlderThan(0) // nothing may follow a line that is cut off
			return err
		}
	}

	for _, f := range list {
		if f.Overflowed {
			l.recorder.recordOverflow(f.Source, l.cluster)
		}
	}
	return nil
}

func (l *resultsLog) write(a folderInfo, list []groupstore.Finished) error {
	w := l.writers[a]
	if w == nil {
		f, err := l.recorder.begin(a)
		if err != nil {
			return err
		}

		w = &segmentWriter{recorder: l.recorder, folder: f, kind: wire.RecordedResults, maxBytes: maxResultsSegment, maxPause: recording.StagePause}
		l.writers[a] = w
	}

	for _, f := range list {
		if err := w.admit(f.Time, len(f.Meta), f.Overflowed || f.Restarted); err != nil {
			return err
		}
		if err := recording.AppendResult(w.buffer, f.Source, f.Time, f.Meta); err != nil {
			return err
		}
	}
	return w.sync()
}

// closeOlderThan ends the segments that have been open for that long, and their folders.
func (l *resultsLog) closeOlderThan(age time.Duration) {
	for a, w := range l.writers {
		if time.Since(w.opened) >= age {
			w.close()
			l.recorder.end(w.folder)
			delete(l.writers, a)
		}
	}
}
