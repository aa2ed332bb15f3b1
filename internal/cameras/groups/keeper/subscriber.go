package keeper

import (
	"context"
	"log/slog"
	"slices"
	"sync"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/groups/plan"
	"github.com/framedb/framedb/internal/cameras/groups/records"
	"github.com/framedb/framedb/internal/cameras/groups/timing"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/raftstore/state"
)

// Subscriber keeps the subscriptions of recorded groups on one cluster in line with the
// store. It sends Redis only what has changed, and everything after Redis has lost data.
type Subscriber struct {
	cluster  *frames.Cluster
	store    records.Store
	reporter *reporter
	log      *slog.Logger

	mu      sync.Mutex
	tracker *plan.Tracker // guarded by mu; nil if what Redis has is unknown
	applied uint64        // guarded by mu: the index that Redis must have
	failed  bool          // guarded by mu: the last attempt failed
}

// NewSubscriber returns a Subscriber whose first plan is complete.
func NewSubscriber(cluster *frames.Cluster, store records.Store, log *slog.Logger) *Subscriber {
	return &Subscriber{cluster: cluster, store: store, reporter: newReporter(), log: log}
}

func (s *Subscriber) run(ctx context.Context) {
	for logged := false; ctx.Err() == nil; {
		v := s.store.View()
		recorded := v.HasGroups()
		err := s.Apply(ctx)
		if err != nil && !logged && ctx.Err() == nil {
			s.log.Warn("cannot subscribe consumer groups; retrying", "err", err)
		}
		if logged = err != nil; recorded && err == nil {
			v.WatchIndex()
		}
		waiting, cancel := context.WithTimeout(ctx, retry.NextTick(maintenanceInterval)) // Redis may also lose its data
		if v.Changed(waiting) == nil {
			retry.Sleep(ctx, timing.ReplanAfter)
		}
		cancel()
	}
}

// Apply returns when Redis has the subscriptions of the current view.
func (s *Subscriber) Apply(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.applyLocked(ctx)
}

func (s *Subscriber) applyLocked(ctx context.Context) (err error) {
	defer func() { s.failed = err != nil }()
	if s.failed || s.tracker != nil && !s.tracker.Idle() {
		applied, err := clusterpool.Groups(s.cluster).Applied(ctx)
		if err != nil {
			return err
		}
		if applied < s.applied {
			s.tracker = nil
		}
	}
	if s.tracker == nil {
		s.tracker, s.applied = plan.NewTracker(s.cluster.Name()), 0
	}
	v := s.store.View()
	p := s.tracker.Next(v)
	if len(p.Sources) > 0 {
		if err = clusterpool.Groups(s.cluster).Apply(ctx, p, s.applied); err != nil {
			s.tracker = nil
			return err
		}
		s.applied = p.Index
	}
	s.reportLocked(v, p)
	return nil
}

// reportLocked tells the store that a plan has been applied.
func (s *Subscriber) reportLocked(v *state.View, p groupstore.Plan) {
	for _, g := range v.Groups() {
		if s.tracker.Has(g.Name) && !slices.Contains(g.Clusters, s.cluster.Name()) {
			s.reporter.add(state.GroupReport{Kind: state.GroupStarted, Group: g.Name})
		}
	}
	for _, source := range p.Sources {
		for _, sub := range source.Subscriptions {
			for _, r := range sub.Reports {
				s.reporter.add(state.GroupReport{Kind: state.ReportPassed, Group: sub.Group, Source: source.Source, Index: r.Index})
			}
		}
	}
}

// expectation lists the subscriptions that Redis had at some time.
type expectation struct {
	tracker *plan.Tracker
	sources map[wire.GroupName]map[wire.SourceID]uint64 // see plan.Tracker.Planned
}

func (s *Subscriber) expect(ctx context.Context) (expectation, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.applyLocked(ctx); err != nil {
		return expectation{}, err
	}
	return expectation{s.tracker, s.tracker.Planned()}, nil
}

// compare takes the groups that Redis had after e was made. A subscription that is missing
// although Redis has lost nothing has ended, so the record gives up its patterns.
func (s *Subscriber) compare(ctx context.Context, e expectation, groups map[wire.GroupName]groupstore.GroupState) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.applyLocked(ctx); err != nil || s.tracker != e.tracker {
		return err
	}
	for _, g := range s.store.View().Groups() {
		found, exists := groups[g.Name]
		if !exists && !e.tracker.Has(g.Name) && slices.Contains(g.Clusters, s.cluster.Name()) {
			s.reporter.add(state.GroupReport{Kind: state.GroupEnded, Group: g.Name})
		}
		missing := e.sources[g.Name]
		for _, source := range found.Sources {
			delete(missing, source.Source)
		}
		for source, since := range missing {
			switch {
			case !e.tracker.Plans(g.Name, source, since):
			case plan.Declares(s.store.View(), g, source):
				s.tracker = nil
			default:
				s.reporter.add(state.GroupReport{Kind: state.SourceAbandoned, Group: g.Name, Source: source})
			}
		}
	}
	return nil
}
