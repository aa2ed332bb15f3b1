package groups

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/framedb/framedb/actors/task"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/groups/plan"
	"github.com/framedb/framedb/internal/cameras/groups/timing"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

// drainInterval is how often a consumer asks whether its group has finished a run that is over.
const drainInterval = 100 * time.Millisecond

// witness follows the runs of a consumer's sources, and tells the program their ends. It makes the
// calls to Redis, and keeps what it has learned in [runEnds].
//
// The goroutine of run polls the clusters. A listener's callback calls notified, which never blocks.
// A membership's loop calls reportPassed before it asks for frames. The goroutine that answers requests
// calls the rest, in this order: passEnds, hasPassed and hasUnsent before it waits, and addEnds.
//
// The lock order is polling, then runEnds.mu. No goroutine holds both polling and the lock of a membership.
type witness struct {
	hub      *Hub
	self     groupstore.Consumer
	patterns []string      // the consumer's sources and patterns
	ready    chan struct{} // Consumer.ready
	consumer witnessConsumer

	ends *runEnds
	due  chan struct{} // signals that ends has changes to ask about
	// polling is held from a query of Redis until its update, so that no older answer follows a newer one.
	polling sync.Mutex
}

// witnessConsumer is what a witness needs from its Consumer. skipReason takes the lock of a membership.
type witnessConsumer interface {
	currentTargets() targets
	joinedClusters() []*frames.Cluster
	skipReason(wire.ClusterName) error
}

func newWitness(hub *Hub, self groupstore.Consumer, patterns []string, ready chan struct{}, consumer witnessConsumer) *witness {
	return &witness{
		hub:      hub,
		self:     self,
		patterns: patterns,
		ready:    ready,
		consumer: consumer,
		ends:     newRunEnds(),
		due:      make(chan struct{}, 1),
	}
}

// notified makes run ask a cluster about the runs of an origin. The empty name stands for all.
func (w *witness) notified(to *frames.Cluster, origin wire.SourceID) {
	w.ends.markChanged(to, origin)
	task.Signal(w.due)
}

// run learns the ends of runs until ctx ends. It polls while a run is open, because no message tells
// that Redis has lost a run.
func (w *witness) run(ctx context.Context) {
	var poll <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-w.due:
		case <-poll:
			poll = nil
		}
		failed := false
		for to, origins := range w.ends.takeChanged(poll == nil) {
			failed = w.pollRuns(ctx, to, origins) != nil || failed
		}
		if w.ends.hasPhase(groupstore.RunDraining) && !failed {
			poll = time.After(drainInterval)
		} else if poll == nil && (failed || w.ends.hasPhase(groupstore.RunRunning)) {
			poll = time.After(timing.PollInterval)
		}
	}
}

// pollRuns asks a cluster about the runs of origins. After an error, run asks again.
func (w *witness) pollRuns(ctx context.Context, to *frames.Cluster, origins map[wire.SourceID]bool) error {
	if err := w.consumer.skipReason(to.Name()); err != nil {
		w.abandonRuns(to)
		w.ends.markChanged(to, slices.Collect(maps.Keys(origins))...)
		return err
	}

	w.polling.Lock()
	defer w.polling.Unlock()
	runs, err := w.queryRuns(ctx, to, origins)
	if err != nil {
		w.ends.markChanged(to, slices.Collect(maps.Keys(origins))...)
		return err
	}
	v, reading := w.hub.cfg.View(), w.consumer.currentTargets()
	reads := func(source wire.SourceID) bool {
		t, isHere := reading[source], func(m *wire.Mapping) bool { return m.Cluster == to.Name() }
		return plan.Selects(v, w.patterns, source) && (t == nil || isHere(t.Mapping) || !slices.ContainsFunc(v.MappingsOf(source), isHere))
	}
	if w.ends.update(to, origins, runs, reads) {
		task.Signal(w.ready)
	}
	return nil
}

// abandonRuns fails the runs on a cluster that does not answer, if their source has left it. Such a
// run cannot go on, and the cluster may never return to say so.
func (w *witness) abandonRuns(to *frames.Cluster) {
	v := w.hub.cfg.View()
	hasLeft := func(origin wire.SourceID) bool {
		return !slices.ContainsFunc(v.MappingsOf(origin), func(m *wire.Mapping) bool { return m.Cluster == to.Name() })
	}

	w.polling.Lock()
	defer w.polling.Unlock()
	if w.ends.abandon(to, hasLeft) {
		task.Signal(w.ready)
	}
}

// queryRuns returns no runs for a cluster that was removed.
func (w *witness) queryRuns(ctx context.Context, to *frames.Cluster, origins map[wire.SourceID]bool) ([]groupstore.WitnessedRun, error) {
	v := w.hub.cfg.View()
	if !isOpen(v, to.Name()) {
		return nil, nil
	}
	if now, err := w.hub.cfg.Path(v, to.Name()); now != to || err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, w.hub.clusterTimeout)
	defer cancel()
	if origins[""] {
		return clusterpool.Groups(to).WitnessRuns(ctx, w.self)
	}
	return clusterpool.Groups(to).WitnessRuns(ctx, w.self, slices.Collect(maps.Keys(origins))...)
}

// hasUnsent reports whether an end waits for the next answer.
func (w *witness) hasUnsent() bool {
	return w.ends.hasUnsent()
}

// addEnds adds the ends of runs to an answer. To save time, it sets AllEnded beside frames only if
// there are new ends. It may ask the clusters, so the caller must not have locked the memberships.
func (w *witness) addEnds(ctx context.Context, all *Frames) {
	if all.Ended = w.ends.send(); len(all.List) > 0 && len(all.Ended) == 0 {
		return
	}
	ended, certain := w.ends.allEnded(w.patterns, w.consumer.currentTargets())
	if !certain {
		for _, to := range w.consumer.joinedClusters() {
			w.pollRuns(ctx, to, map[wire.SourceID]bool{"": true}) // a cluster that is down has delivered nothing lately
		}
		task.Signal(w.due)
		ended, _ = w.ends.allEnded(w.patterns, w.consumer.currentTargets())
	}
	if all.AllEnded = ended; ended {
		w.ends.complete()
	}
}

// passEnds notes that the program goes on after the ends that it was sent.
func (w *witness) passEnds() {
	w.ends.pass()
}

// hasPassed reports whether reportPassed has something to tell a cluster.
func (w *witness) hasPassed(to *frames.Cluster) bool {
	return w.ends.hasPassed(to)
}

// reportPassed tells a cluster which ends the program has passed.
func (w *witness) reportPassed(ctx context.Context, to *frames.Cluster) error {
	for {
		end, found := w.ends.nextPassed(to)
		if !found {
			return nil
		}
		if err := clusterpool.Groups(to).PassEnd(ctx, w.self, end); err != nil {
			w.notified(to, "") // the answer shows what Redis lacks
			return err
		}
	}
}
