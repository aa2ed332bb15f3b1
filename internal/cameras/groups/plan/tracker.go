package plan

import (
	"maps"
	"slices"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/raftstore/state"
)

// Tracker plans all subscriptions of one cluster, from view to view. Its work grows with
// what has changed in between. It is not safe for concurrent use.
type Tracker struct {
	cluster wire.ClusterName
	index   uint64 // of the last view; 0 before the first
	groups  map[wire.GroupName]*group
	sources map[wire.SourceID]source
}

// group is a recorded group as of the last view.
type group struct {
	record        *state.Group
	handovers     []*state.Handover
	subscriptions map[wire.SourceID]groupstore.Subscription
}

// source is a source that is mapped to the cluster with groups.
type source struct {
	local *wire.Mapping
	all   []*wire.Mapping // its GroupedMappings
}

// NewTracker returns a Tracker whose first plan is complete.
func NewTracker(cluster wire.ClusterName) *Tracker {
	return &Tracker{cluster: cluster, groups: map[wire.GroupName]*group{}, sources: map[wire.SourceID]source{}}
}

// Next returns what must be added to the earlier plans, and makes v watch all that it reads.
func (t *Tracker) Next(v *state.View) groupstore.Plan {
	p, parts := newPlan(v), map[wire.SourceID][]groupstore.Subscription{}
	changed, remapped := t.readMappings(v)
	for id := range remapped {
		parts[id] = nil
	}
	groups := map[wire.GroupName]*group{}
	for _, record := range v.Groups() {
		g := t.groups[record.Name]
		if g == nil || g.record.CreateIndex != record.CreateIndex {
			g = &group{subscriptions: map[wire.SourceID]groupstore.Subscription{}}
		}
		groups[record.Name] = g
		reset := g.record != nil && Group(g.record, "") != Group(record, "") // its settings have changed
		for _, id := range g.advance(v, record, changed, t.sources) {
			before, existed := g.subscriptions[id]
			s, reads := subscriptionTo(v, record, t.sources[id].local, t.sources[id].all)
			if !reads {
				delete(g.subscriptions, id)
				continue
			}
			if g.subscriptions[id] = s; !existed || reset || remapped[id] || !Equal(before, s) {
				p.Groups[record.Name], parts[id] = Group(record, t.cluster), append(parts[id], s)
			}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(parts)) {
		s := sourcePlan(t.sources[id].local)
		s.Subscriptions = parts[id]
		p.Sources = append(p.Sources, s)
	}
	t.index, t.groups = v.Index(), groups
	return p
}

// readMappings updates t.sources. It returns the sources that may have changed, and among
// them those that have a new mapping to the cluster.
func (t *Tracker) readMappings(v *state.View) (changed []wire.SourceID, remapped map[wire.SourceID]bool) {
	candidates, known := v.SourcesChanged(t.index)
	if !known || t.index == 0 {
		candidates = slices.Collect(maps.Keys(t.sources))
		for _, m := range v.MappingsTo(t.cluster) {
			if t.sources[m.Source].local == nil && wire.HasGroups(m.Metadata) {
				candidates = append(candidates, m.Source)
			}
		}
	}
	remapped = map[wire.SourceID]bool{}
	for _, id := range candidates {
		before, all := t.sources[id], v.GroupedMappings(id)
		delete(t.sources, id)
		if i := slices.IndexFunc(all, func(m *wire.Mapping) bool { return m.Cluster == t.cluster }); i >= 0 {
			if t.sources[id] = (source{all[i], all}); before.local == nil || before.local.ModifyIndex != all[i].ModifyIndex {
				remapped[id] = true
			}
		} else if before.local == nil {
			continue
		}
		changed = append(changed, id)
	}
	return changed, remapped
}

// advance moves the group to a new view, and returns the sources to plan again.
func (g *group) advance(v *state.View, record *state.Group, changed []wire.SourceID, sources map[wire.SourceID]source) []wire.SourceID {
	replan, handovers := slices.Clone(changed), v.Handovers(record.Name)
	if record != g.record {
		replan = slices.AppendSeq(replan, maps.Keys(sources))
	} else {
		replan = append(replan, HandedOver(g.handovers, handovers)...)
	}
	g.record, g.handovers = record, handovers
	slices.Sort(replan)
	return slices.Compact(replan)
}

// HandedOver returns the sources whose handovers differ between two lists.
func HandedOver(before, now []*state.Handover) (sources []wire.SourceID) {
	if slices.Equal(before, now) {
		return nil
	}
	balance := map[*state.Handover]int{}
	for _, h := range slices.Concat(before, now) {
		balance[h]++
	}
	for h, n := range balance {
		if n == 1 {
			sources = append(sources, h.Source)
		}
	}
	return sources
}

// Idle reports whether no source with groups is mapped to the cluster.
func (t *Tracker) Idle() bool { return len(t.sources) == 0 }

// Has reports whether the group has a planned subscription.
func (t *Tracker) Has(name wire.GroupName) bool {
	g := t.groups[name]
	return g != nil && len(g.subscriptions) > 0
}

// Planned returns the sources to which each group is subscribed, with Subscription.Since.
func (t *Tracker) Planned() map[wire.GroupName]map[wire.SourceID]uint64 {
	all := map[wire.GroupName]map[wire.SourceID]uint64{}
	for name, g := range t.groups {
		all[name] = make(map[wire.SourceID]uint64, len(g.subscriptions))
		for id, s := range g.subscriptions {
			all[name][id] = s.Since
		}
	}
	return all
}

// Plans reports whether a subscription is still planned as Planned has described it.
func (t *Tracker) Plans(name wire.GroupName, id wire.SourceID, since uint64) bool {
	g := t.groups[name]
	return g != nil && g.subscriptions[id].Since == since
}
