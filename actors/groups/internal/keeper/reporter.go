package keeper

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/framedb/framedb/actors/groups/internal/records"
	"github.com/framedb/framedb/actors/groups/internal/timing"
	"github.com/framedb/framedb/actors/internal/job"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/retry"
	"github.com/framedb/framedb/raftstore/state"
)

// reporter stores what a Keeper did in Redis, whenever there is a leader. Its queue holds
// each kind of report once for a subscription. If the queue is lost, the next Keeper finds
// the same again, or else reports a restart.
type reporter struct {
	cluster wire.ClusterName
	store   records.Store
	log     *slog.Logger
	added   chan struct{}

	mu     sync.Mutex
	queue  []state.GroupReport        // guarded by mu
	queued map[state.GroupReport]bool // guarded by mu; by subject
}

func newReporter(cluster wire.ClusterName, store records.Store, log *slog.Logger) *reporter {
	return &reporter{cluster: cluster, store: store, log: log, added: make(chan struct{}, 1), queued: map[state.GroupReport]bool{}}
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
		job.Signal(r.added)
	}
}

func (r *reporter) run(ctx context.Context) {
	pause := retry.NewBackoff(timing.MinMappingInterval, 2*time.Second)
	for ctx.Err() == nil {
		batch := r.next(0)
		if len(batch) == 0 {
			select {
			case <-r.added:
			case <-ctx.Done():
			}
			continue
		}
		if err := records.Propose(ctx, r.store, state.ReportGroups{Cluster: r.cluster, Reports: batch}); err != nil {
			r.log.Debug("cannot update the records of consumer groups; retrying", "err", err)
			pause.Sleep(ctx)
			continue
		}
		pause.Reset()
		r.next(len(batch))
	}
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
