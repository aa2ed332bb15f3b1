package keeper

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/groups/assign"
	"github.com/framedb/framedb/internal/cameras/groups/plan"
	"github.com/framedb/framedb/internal/cameras/groups/records"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/raftstore/state"
)

// Reconciler compares what a cluster holds with the store. It removes what is no longer wanted,
// reports what has ended, updates the metrics and logs failed frames. It is not safe for concurrent use.
type Reconciler struct {
	cluster    *frames.Cluster
	subscriber *Subscriber
	log        *slog.Logger
	metrics    *groupMetrics
	strayTTL   time.Duration

	drain   drainTracker
	lastRun time.Time
	sources Sources                     // as of the last call of forget
	strays  map[wire.SourceID]time.Time // sources in Redis without a mapping, and since when
	served  map[wire.GroupName]bool     // groups that have no subscription with a deadline
	logged  int64                       // AtMS of the last event in the log
}

// strayTTL is how long a source stays in Redis without a mapping: other agents may learn of
// a new mapping before this one does.
const strayTTL = 8 * time.Second

// NewReconciler returns a Reconciler for the cluster of a Subscriber. A source without a mapping stays in
// Redis for strayTTL. See [Keeper] for sumMetrics.
func NewReconciler(s *Subscriber, sumMetrics bool, strayTTL time.Duration) *Reconciler {
	return &Reconciler{
		cluster:    s.cluster,
		subscriber: s,
		log:        s.log,
		metrics:    newGroupMetrics(s.cluster.Name(), sumMetrics),
		strayTTL:   strayTTL,
		logged:     time.Now().UnixMilli(),
	}
}

// forget releases the histories of the sources that have left since the last call. sources must be of v or of a later view.
func (sr *Reconciler) forget(ctx context.Context, v *state.View, sources Sources) error {
	if sr.sources == nil { // the first call
		sr.sources = sources
		return nil
	}

	for source := range sr.sources.All() {
		if !sources.Has(source) {
			if err := clusterpool.Groups(sr.cluster).ForgetSourceAsOf(ctx, source, v.Index()); err != nil {
				return err
			}
		}
	}
	sr.sources = sources
	return nil
}

// Reconcile runs one round. sources must be of v or of a later view.
func (sr *Reconciler) Reconcile(ctx context.Context, v *state.View, sources Sources) error {
	expected, err := sr.subscriber.expect(ctx)
	if err != nil {
		return err
	}
	states, err := clusterpool.Groups(sr.cluster).SourceStates(ctx)
	if err != nil {
		return err
	}
	groups, err := sr.groups(ctx, v)
	if err != nil {
		return err
	}
	ends, err := clusterpool.Groups(sr.cluster).RunEnds(ctx)
	if err != nil {
		return err
	}
	sr.metrics.countRemote(v, sr.cluster.Name(), groups)
	sr.metrics.set(groups, states, ends)
	fed := fedSources(v, groups)
	strays := map[wire.SourceID]time.Time{}
	isGone := func(source wire.SourceID) bool {
		if sources.Has(source) || fed[source] || plan.IsFed(v, source, sr.cluster.Name()) {
			return false
		}
		if strays[source] = sr.strays[source]; strays[source].IsZero() {
			strays[source] = time.Now()
		}
		return time.Since(strays[source]) >= sr.strayTTL
	}
	drained := sr.drain.settled(v, sr.cluster.Name(), fed, time.Now())
	err = sr.setHistories(ctx, v, sources, states, isGone)
	if err == nil {
		err = sr.retire(ctx, v, groups, fed, func(source wire.SourceID) bool { return isGone(source) || drained[source] })
	}
	if err == nil {
		err = sr.expireUnused(ctx, v, groups)
	}
	if err != nil {
		return err
	}
	sr.lastRun, sr.strays = time.Now(), strays
	return errors.Join(sr.subscriber.compare(ctx, expected, groups), sr.logFailures(ctx))
}

// groups returns the groups in Redis. It first removes those that were permanent until their
// record was removed, and updates the settings of permanent and revised ones.
func (sr *Reconciler) groups(ctx context.Context, v *state.View) (map[wire.GroupName]groupstore.GroupState, error) {
	ends, err := clusterpool.Groups(sr.cluster).Groups(ctx)
	groups := map[wire.GroupName]groupstore.GroupState{}
	for _, end := range ends {
		g, err := clusterpool.Groups(sr.cluster).GroupState(ctx, end.Group)
		if err != nil {
			return nil, err
		}
		groups[end.Group] = g
		record, recorded := v.Group(end.Group)
		if recorded && record.Permanent && (!g.Permanent || g.KeepLast != record.KeepLast || g.Spread != record.Spread) {
			if err := records.Impose(ctx, v, record, sr.cluster); err != nil {
				return nil, err
			}
		}
		if recorded && !record.Permanent && record.Revised > 0 && (g.KeepLast != record.KeepLast || g.Spread != record.Spread) {
			if err := clusterpool.Groups(sr.cluster).Revise(ctx, record.Name, plan.Group(record, sr.cluster.Name())); err != nil {
				return nil, err
			}
		}
		if !recorded && g.Permanent && len(g.Consumers) == 0 {
			if err := clusterpool.Groups(sr.cluster).RemoveGroup(ctx, end.Group, v.Index()); err != nil && !errors.Is(err, wire.ErrConflict) {
				return nil, err
			}
		}
	}
	return groups, err
}

func (sr *Reconciler) setHistories(ctx context.Context, v *state.View, sources Sources, states []groupstore.SourceState, isGone func(wire.SourceID) bool) error {
	counts := map[wire.SourceID]int{}
	for _, s := range states {
		counts[s.Source] = s.History
		if isGone(s.Source) {
			if err := clusterpool.Groups(sr.cluster).ForgetSourceAsOf(ctx, s.Source, v.Index()); err != nil {
				return err
			}
		}
	}
	for id := range sources.All() {
		if sources.History(id) != counts[id] {
			if err := clusterpool.Groups(sr.cluster).SetHistory(ctx, id, sources.History(id)); err != nil {
				return err
			}
		}
	}
	return nil
}

// retire removes the drained subscriptions to sources that have left the cluster, and to
// copies that their group has given up. It ends the cluster's handovers.
func (sr *Reconciler) retire(ctx context.Context, v *state.View, groups map[wire.GroupName]groupstore.GroupState, fed map[wire.SourceID]bool, isGone func(wire.SourceID) bool) error {
	type subscription struct {
		group  wire.GroupName
		source wire.SourceID
	}
	handovers := map[subscription]*state.Handover{}
	for _, h := range v.HandoversOn(sr.cluster.Name()) {
		handovers[subscription{h.Group, h.Source}] = h
	}
	for name, g := range groups {
		displaced := sr.displaced(v, name, g)
		for _, s := range g.Sources {
			h := handovers[subscription{name, s.Source}]
			delete(handovers, subscription{name, s.Source})
			closed := displaced(s.Source)
			if closed {
				if err := clusterpool.Groups(sr.cluster).CloseSourceAsOf(ctx, name, s.Source, v.Index()); err != nil {
					return err
				}
			} else if !isGone(s.Source) {
				continue
			}
			r, retired, err := clusterpool.Groups(sr.cluster).Unsubscribe(ctx, name, s.Source, v.Index(), h != nil || closed)
			if err != nil {
				return err
			}
			if retired && h != nil {
				sr.endHandover(h, r)
			}
		}
	}
	for _, h := range handovers {
		if err := sr.handleMissing(ctx, v, h, fed); err != nil {
			return err
		}
	}
	return nil
}

// handleMissing handles a handover without a subscription. A group that has begun to read a stage after
// the move has had none yet. Any other subscription is gone, and nobody knows with how many frames.
func (sr *Reconciler) handleMissing(ctx context.Context, v *state.View, h *state.Handover, fed map[wire.SourceID]bool) error {
	for source := h.Source; plan.IsFed(v, source, h.Cluster); source = v.MappingsOf(source)[0].Stage.Parent {
		if fed[source] { // the stages in between may be new, too
			now := sr.subscriber.store.View() // the group may have been removed during this round
			readers, _ := plan.Readers(now, v.MappingsOf(h.Source)[0], h.Cluster)
			return clusterpool.Groups(sr.cluster).Subscribe(ctx, readers)
		}
	}

	sr.endHandover(h, groupstore.Report{Restarted: true})
	return nil
}

// fedSources returns the sources whose stage has a subscription among the groups.
func fedSources(v *state.View, groups map[wire.GroupName]groupstore.GroupState) map[wire.SourceID]bool {
	fed := map[wire.SourceID]bool{}
	for name, g := range groups {
		if record, recorded := v.Group(name); !recorded || !record.Forward {
			continue
		}

		for _, s := range g.Sources {
			if m, mapped := v.StageOf(name, s.Source, ""); mapped {
				fed[m.Source] = true
			}
		}
	}
	return fed
}

func (sr *Reconciler) endHandover(h *state.Handover, r groupstore.Report) {
	sr.subscriber.reporter.add(state.GroupReport{Kind: state.SourceRetired, Group: h.Group, Source: h.Source, Index: h.Index, Dropped: r.Dropped, DroppedBefore: r.DroppedBefore, Restarted: r.Restarted})
}

// displaced returns a function that reports whether a source is mapped to this cluster,
// although the group reads another copy of it.
func (sr *Reconciler) displaced(v *state.View, name wire.GroupName, g groupstore.GroupState) func(wire.SourceID) bool {
	record, recorded := v.Group(name)
	return func(source wire.SourceID) bool {
		if !recorded || len(v.MappingsOf(source)) < 2 {
			return false
		}
		mappings := v.GroupedMappings(source)
		at := slices.IndexFunc(mappings, func(m *wire.Mapping) bool { return m.Cluster == sr.cluster.Name() })
		copies := record.Copies(mappings)
		if at < 0 || len(copies) == 0 || slices.ContainsFunc(copies, func(c state.Copy) bool { return c.Mapping == mappings[at] }) {
			return false
		}
		// A consumer may ask for this copy, and have no leader to record that.
		return record.NodeTag != "" || !slices.ContainsFunc(descriptions(g), func(d assign.Description) bool {
			return d.NodeTag == mappings[at].NodeTag && plan.Matches(d.Sources, source)
		})
	}
}

func descriptions(g groupstore.GroupState) (all []assign.Description) {
	for _, info := range g.Consumers {
		var d assign.Description
		json.Unmarshal(info, &d) // a consumer without a description asks for nothing
		all = append(all, d)
	}
	return all
}

// expireUnused lets the subscriptions expire that neither a consumer nor a permanent group asks for.
func (sr *Reconciler) expireUnused(ctx context.Context, v *state.View, groups map[wire.GroupName]groupstore.GroupState) error {
	served := map[wire.GroupName]bool{}
	for name, g := range groups {
		var patterns []string
		for _, d := range descriptions(g) {
			patterns = append(patterns, d.Sources...)
		}
		record, recorded := v.Group(name)
		var unasked []wire.SourceID
		for _, s := range g.Sources {
			if !plan.Selects(v, patterns, s.Source) && !(recorded && plan.Declares(v, record, s.Source)) {
				unasked = append(unasked, s.Source)
			}
		}
		if served[name] = len(unasked) == 0; served[name] && sr.served[name] {
			continue
		}
		ended, err := clusterpool.Groups(sr.cluster).NeglectSources(ctx, name, g.Generation, unasked)
		if errors.Is(err, wire.ErrConflict) {
			served[name] = false
		} else if err != nil {
			return err
		}
		for _, source := range ended {
			sr.log.Info("a group no longer collects a source that none of its consumers asks for", "group", name, "source", source)
		}
	}
	sr.served = served
	return nil
}

func (sr *Reconciler) logFailures(ctx context.Context) error {
	events, err := clusterpool.Groups(sr.cluster).GroupEvents(ctx)
	since := sr.logged
	for _, e := range events {
		if e.AtMS > since && e.Kind == wire.FrameFailed {
			sr.log.Warn("a frame failed after three deliveries", "group", e.Group, "frame", e.Frame)
			sr.logged = e.AtMS
		}
	}
	return err
}
