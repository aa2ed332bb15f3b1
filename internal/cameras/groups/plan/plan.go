// Package plan derives the subscriptions of recorded groups from the replicated state. It
// is pure: owners, consumers, the API and ingestion all get the same result from one view.
package plan

import (
	"slices"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/raftstore/state"
)

// Group describes a recorded group to a cluster.
func Group(g *state.Group, cluster wire.ClusterName) groupstore.GroupPlan {
	p := groupstore.GroupPlan{KeepLast: g.KeepLast, Spread: g.Spread, Permanent: g.Permanent, Existed: slices.Contains(g.Clusters, cluster)}
	if !g.Permanent {
		p.Revised = g.Revised
	}
	return p
}

// Subscription plans how a group reads a copy. A pattern that is newer than the mapping
// starts with the next frame. Otherwise the group expects all frames of the mapping.
func Subscription(v *state.View, g wire.GroupName, c state.Copy) groupstore.Subscription {
	s := groupstore.Subscription{Group: g, Last: groupstore.FromStart, Since: max(c.Pattern.Index, c.ModifyIndex), ForwardTo: forwardTo(v, g, c.Mapping)}
	s.Results = resultsSetting(v, g, c.Mapping)
	if c.Pattern.Index > c.ModifyIndex {
		s.Last = c.Pattern.Last
	}
	for _, h := range v.HandoversOf(g, c.Source) {
		if h.Cluster == "" {
			s.Reports = append(s.Reports, groupstore.Report{Index: h.Index, Dropped: h.Dropped, DroppedBefore: h.DroppedBefore, Restarted: h.Restarted})
		} else {
			s.Held = true
		}
		if h.NodeTag != c.NodeTag && h.Index > c.ModifyIndex {
			s.Stay = max(s.Stay, h.Index)
		}
		if h.NodeTag != c.NodeTag && h.Index > s.Since {
			// The group's copy is gone, and this one was there before. Nothing tells which of
			// its frames the group has had.
			s.Last, s.Restart = 0, true
		}
	}
	return s
}

// Equal reports whether two subscriptions are planned alike.
func Equal(a, b groupstore.Subscription) bool {
	return a.Group == b.Group && a.Last == b.Last && a.Since == b.Since && a.Stay == b.Stay &&
		a.Restart == b.Restart && a.Held == b.Held && a.ForwardTo == b.ForwardTo && a.Results == b.Results && slices.Equal(a.Reports, b.Reports)
}

// ByCluster holds a plan for each cluster.
type ByCluster map[wire.ClusterName]groupstore.Plan

func (b ByCluster) add(v *state.View, cluster wire.ClusterName, s groupstore.SourcePlan) {
	p, begun := b[cluster]
	if !begun {
		p = newPlan(v)
	}
	for _, sub := range s.Subscriptions {
		g, _ := v.Group(sub.Group)
		p.Groups[g.Name] = Group(g, cluster)
	}
	p.Sources = append(p.Sources, s)
	b[cluster] = p
}

// Sources plans the subscriptions of all groups to some sources.
func Sources(v *state.View, sources ...wire.SourceID) ByCluster {
	plans, groups := ByCluster{}, v.Groups()
	for _, source := range sources {
		mappings := v.GroupedMappings(source)
		for _, m := range mappings {
			s := sourcePlan(m)
			for _, g := range groups {
				if sub, reads := subscriptionTo(v, g, m, mappings); reads {
					s.Subscriptions = append(s.Subscriptions, sub)
				} else if handoverOn(v, g.Name, source, m.Cluster) != nil {
					s.Closed = append(s.Closed, g.Name)
				}
			}
			plans.add(v, m.Cluster, s)
		}
	}
	return plans
}

// handoverOn returns the handover of a source that has left a cluster, or nil.
func handoverOn(v *state.View, g wire.GroupName, source wire.SourceID, cluster wire.ClusterName) *state.Handover {
	for _, h := range v.HandoversOf(g, source) {
		if h.Cluster == cluster {
			return h
		}
	}
	return nil
}

// WholeGroup plans all subscriptions of one group.
func WholeGroup(v *state.View, name wire.GroupName) ByCluster {
	plans, seen := ByCluster{}, map[wire.SourceID]bool{}
	g, recorded := v.Group(name)
	if !recorded {
		return plans
	}
	for _, pattern := range g.Patterns {
		for source := range v.SourcesMatching(pattern.Sources) {
			if seen[source] {
				continue
			}
			seen[source] = true
			for _, c := range g.Copies(v.GroupedMappings(source)) {
				plans.add(v, c.Cluster, groupstore.SourcePlan{Source: source, Stay: c.ModifyIndex, Subscriptions: []groupstore.Subscription{Subscription(v, name, c)}})
			}
		}
	}
	return plans
}

func newPlan(v *state.View) groupstore.Plan {
	return groupstore.Plan{Index: v.Index(), Groups: map[wire.GroupName]groupstore.GroupPlan{}}
}

func sourcePlan(m *wire.Mapping) groupstore.SourcePlan {
	history, _ := wire.HistoryOf(m.Metadata) // the default if it is invalid
	return groupstore.SourcePlan{Source: m.Source, Stay: m.ModifyIndex, History: history}
}

// subscriptionTo plans the subscription to m, if that is a copy which the group reads.
func subscriptionTo(v *state.View, g *state.Group, m *wire.Mapping, mappings []*wire.Mapping) (s groupstore.Subscription, reads bool) {
	for _, c := range g.Copies(mappings) {
		if c.Mapping == m {
			return Subscription(v, g.Name, c), true
		}
	}
	return s, false
}
