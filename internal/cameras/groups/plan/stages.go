package plan

import (
	"slices"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/raftstore/state"
)

// IsFed reports whether a stage may still forward to a source on a cluster that this source has left.
// The stage has unfinished frames there, or one of the stages before it has.
func IsFed(v *state.View, source wire.SourceID, cluster wire.ClusterName) bool {
	return slices.ContainsFunc(v.MappingsOf(source), func(m *wire.Mapping) bool {
		return m.Stage != nil && handoverOn(v, m.Stage.Group, m.Stage.Parent, cluster) != nil
	})
}

// FeedsElsewhere reports whether a stage may still forward to a mapping's source on another cluster.
func FeedsElsewhere(v *state.View, m *wire.Mapping) bool {
	return m.Stage != nil && slices.ContainsFunc(v.HandoversOf(m.Stage.Group, m.Stage.Parent), func(h *state.Handover) bool { return h.Cluster != "" && h.Cluster != m.Cluster })
}

// Target returns the mapping of the source to which a stage forwards a parent's frames on a node tag.
// It is on another tag if the stage has moved on.
func Target(v *state.View, stage wire.GroupName, parent wire.SourceID, tag wire.NodeTag) (*wire.Mapping, bool) {
	if m, mapped := v.StageOf(stage, parent, tag); mapped {
		return m, true
	}
	return v.StageOf(stage, parent, "")
}

// Readers plans the subscriptions to a stage's source on a cluster that this source has left. A plan of
// the index since, or of a later one, has them all.
func Readers(v *state.View, m *wire.Mapping, cluster wire.ClusterName) (p groupstore.Plan, since uint64) {
	p = newPlan(v)
	s := sourcePlan(m)
	s.Stay = 0 // a forwarded frame brings the stay of its original

	mappings := v.GroupedMappings(m.Source)
	for _, g := range v.Groups() {
		h, copies := handoverOn(v, g.Name, m.Source, cluster), g.Copies(mappings)
		if h == nil || len(copies) == 0 {
			continue
		}

		sub := groupstore.Subscription{
			Group:     g.Name,
			Since:     max(h.Index, copies[0].Pattern.Index, m.CreateIndex),
			Held:      true,
			ForwardTo: forwardTo(v, g.Name, m),
			Results:   resultsSetting(v, g.Name, m),
		}
		s.Subscriptions = append(s.Subscriptions, sub)
		since = max(since, sub.Since)

		// The stage's subscription has lasted, so a reader that is missing was not lost with the cluster's data.
		p.Groups[g.Name] = Group(g, "")
	}

	p.Sources = []groupstore.SourcePlan{s}
	return p, since
}

// forwardTo returns the value of [groupstore.Subscription.ForwardTo].
func forwardTo(v *state.View, name wire.GroupName, parent *wire.Mapping) wire.SourceID {
	if g, recorded := v.Group(name); !recorded || !g.Forward {
		return ""
	}
	return wire.Stage{Group: name, Origin: parent.Origin()}.Source()
}

// resultsSetting returns the value of [groupstore.Subscription.Results].
func resultsSetting(v *state.View, name wire.GroupName, parent *wire.Mapping) string {
	to, isRecorded := v.RecordedStage(name)
	if !isRecorded {
		return ""
	}

	g, hasRecord := v.Group(name)
	cluster, exists := v.Cluster(parent.Cluster)
	if !hasRecord || !g.Forward || !exists {
		return ""
	}
	return groupstore.ResultsSetting(wire.Stage{Group: name, Origin: parent.Origin()}.Source(), to, cluster.MaxMemory)
}
