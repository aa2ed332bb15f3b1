package keeper

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/framedb/framedb/actors/task"
	"github.com/framedb/framedb/internal/cameras/groups/records"
	"github.com/framedb/framedb/internal/cameras/groups/timing"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/raftstore/state"
)

// reporter queues what a Keeper did in Redis, until there is a leader to store it. Its queue holds
// each kind of report once for a subscription. If the queue is lost, the next Keeper finds
// the same again, or else reports a restart.
type reporter struct {
	added chan struct{}

	mu     sync.Mutex
	queue  []state.GroupReport        // guarded by mu
	queued map[state.GroupReport]bool // guarded by mu; by subject
}

func newReporter() *reporter {
	return &reporter{added: make(chan struct{}, 1), queued: map[state.GroupReport]bool{}}
}

func reportKey(r state.GroupReport) state.GroupReport {
	r.Dropped, r.DroppedBefore, r.Restarted = 0, 0, false
	return r
}

// add queues a report, unless one with the same subject is waiting.
func (r *reporter) add(report state.GroupReport) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.queued[reportKey(report)] {
		r.queued[reportKey(report)], r.queue = true, append(r.queue, report)
		task.Signal(r.added)
	}
}

// runReports stores the reports until ctx ends.
func (s *Subscriber) runReports(ctx context.Context) {
	pause := retry.NewBackoff(timing.MinMappingInterval, 2*time.Second)
	for ctx.Err() == nil {
		stored, err := s.Report(ctx)
		switch {
		case err != nil:
			s.log.Debug("cannot update the records of consumer groups; retrying", "err", err)
			pause.Sleep(ctx)
		case stored > 0:
			pause.Reset()
		default:
			select {
			case <-s.reporter.added:
			case <-ctx.Done():
			}
		}
	}
}

// Report stores the next batch of reports, also those of the Reconciler, and returns their number. After
// an error, they stay in the queue. Only one goroutine may call it.
func (s *Subscriber) Report(ctx context.Context) (stored int, err error) {
	batch := s.reporter.next(0)
	if len(batch) == 0 {
		return 0, nil
	}

	if err := records.Propose(ctx, s.store, state.ReportGroups{Cluster: s.cluster.Name(), Reports: batch}); err != nil {
		return 0, err
	}
	s.reporter.next(len(batch))

	return len(batch), nil
}

// next removes the first done reports, and returns those to send next.
func (r *reporter) next(done int) []state.GroupReport {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, report := range r.queue[:done] {
		delete(r.queued, reportKey(report))
	}
	r.queue = r.queue[done:]
	return slices.Clone(r.queue[:min(len(r.queue), records.ReportBatch)])
}
