package state

import (
	"slices"
	"strings"

	"github.com/framedb/framedb/client/wire"
)

// From data format 5 on, a stage's readers follow the stage. Its source is mapped where the stage
// reads the parent now, and the readers have a handover wherever the stage has one.

// readerChanged notes the origins whose handovers a group may have to inherit.
func (t *tx) readerChanged(g *Group) {
	if !t.HasFleet() {
		return
	}

	seen := map[string]bool{}
	for _, p := range g.Patterns {
		stage, _, hasDot := strings.Cut(p.Sources, ".")
		if !hasDot || seen[stage] {
			continue
		}

		seen[stage] = true
		for _, h := range t.Handovers(wire.GroupName(stage)) {
			t.sourceChanged(h.Source)
		}
	}
}

// upgradeStages applies these rules to the stages of data format 4.
func (t *tx) upgradeStages() {
	for _, g := range t.Groups() {
		if g.Forward {
			row, _ := t.editGroup(g.Name)
			t.putGroup(row)
		}
	}
}

// isSuperseded reports whether the stage of a mapping reads its parent on another node tag, and has
// its mapping there.
func (t *tx) isSuperseded(g *Group, m *wire.Mapping) bool {
	return slices.ContainsFunc(g.selected(t.GroupedMappings(m.Stage.Parent)), func(c Copy) bool {
		_, mapped := t.Mapping(m.Source, c.NodeTag)
		return mapped && c.NodeTag != m.NodeTag
	})
}

// keepDraining maps a stage's source to a cluster with unfinished frames, after its last mapping has
// gone. The stage needs a mapping to forward them.
func (t *tx) keepDraining(deleted *wire.Mapping) {
	g, recorded := t.Group(deleted.Stage.Group)
	if !recorded || !g.Forward || t.mapped(deleted.Source) {
		return
	}

	for _, h := range t.HandoversOf(g.Name, deleted.Stage.Parent) {
		if _, err := t.openCluster(h.Cluster); err == nil {
			row := *deleted
			row.NodeTag, row.Cluster, row.CreateIndex = h.NodeTag, h.Cluster, t.index
			t.putMapping(nil, &row)
			return
		}
	}
}

// inheritHandovers gives the readers of an origin's stages the handovers that they lack, because they
// or the stage have begun after the move.
func (t *tx) inheritHandovers(origin wire.SourceID) {
	for _, m := range t.StagesOf(origin) {
		for _, h := range t.HandoversOf(m.Stage.Group, m.Stage.Parent) {
			if h.Cluster == "" {
				continue
			}

			for _, g := range t.Groups() {
				if t.lacksHandover(g, m.Source, h) {
					inherited := *h
					inherited.Group, inherited.Source = g.Name, m.Source
					t.insert(tableHandovers, &inherited)
					t.sourceChanged(origin) // the reader may be a stage
				}
			}
		}
	}
}

// lacksHandover reports whether a group would miss what a stage forwards to a source on h's cluster.
func (t *tx) lacksHandover(g *Group, source wire.SourceID, h *Handover) bool {
	if _, has := findOne[Handover](t.View, tableHandovers, byCluster, string(h.Cluster), string(g.Name), string(source)); has {
		return false
	}

	copies := g.Copies(t.GroupedMappings(source))
	if slices.ContainsFunc(copies, func(c Copy) bool { return c.Cluster == h.Cluster }) {
		return false
	}

	return slices.ContainsFunc(copies, func(c Copy) bool {
		// An older copy on another tag has had the same frames, because the stage has read both.
		isSuccessor := c.Pattern.NodeTag == "" && c.CreateIndex >= h.Index
		return c.NodeTag == h.NodeTag || isSuccessor
	})
}
