package keeper

import (
	"context"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/framedb/framedb/actors/groups/internal/records"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

// Stepper runs single steps of a Keeper in the caller's goroutine. The tests in actors/groups use it
// to decide when the owner acts between the steps of consumers. It is not safe for concurrent use.
type Stepper struct {
	reconciler *sourceReconciler
}

// NewStepper returns a Stepper that logs nothing. See Keeper for the parameters.
func NewStepper(cluster *frames.Cluster, store records.Store, sumMetrics bool) *Stepper {
	log := slog.New(slog.DiscardHandler)
	reporter := newReporter(cluster.Name(), store, log)
	subscriber := &subscriber{cluster: cluster, store: store, reporter: reporter, log: log}
	metrics := newGroupMetrics(cluster.Name(), sumMetrics)

	return &Stepper{&sourceReconciler{cluster: cluster, subscriber: subscriber, log: log, metrics: metrics}}
}

// Subscribe returns when Redis has the subscriptions of the current view.
func (s *Stepper) Subscribe(ctx context.Context) error {
	return s.reconciler.subscriber.apply(ctx)
}

// ExpireStrays makes the next Reconcile treat the given sources as gone for long, if they have no mapping.
func (s *Stepper) ExpireStrays(sources ...wire.SourceID) {
	long := time.Now().Add(-strayTTL)
	s.reconciler.strays = map[wire.SourceID]time.Time{}
	for _, source := range sources {
		s.reconciler.strays[source] = long
	}
}

// Reconcile runs one round of the source reconciler. sources must be of v or of a later view.
func (s *Stepper) Reconcile(ctx context.Context, v *state.View, sources Sources) error {
	return s.reconciler.reconcile(ctx, v, sources)
}

// TakeReports removes the next batch of reports from the queue, and returns it.
func (s *Stepper) TakeReports() []state.GroupReport {
	reporter := s.reconciler.subscriber.reporter
	reports := reporter.next(0)
	reporter.next(len(reports))

	return reports
}

// Metrics returns the metrics, which Reconcile updates.
func (s *Stepper) Metrics() prometheus.Collector {
	return s.reconciler.metrics
}
