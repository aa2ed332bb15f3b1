package plan

import (
	"slices"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

// Matches reports whether any of the names or patterns matches the source.
func Matches(patterns []string, source wire.SourceID) bool {
	return slices.ContainsFunc(patterns, source.Matches)
}

// Selects reports whether one of the patterns selects a source; see [wire.Mapping.Matches].
func Selects(v *state.View, patterns []string, source wire.SourceID) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool { return v.Selects(pattern, source) })
}

// Declares reports whether a permanent pattern of a group selects a source.
func Declares(v *state.View, g *state.Group, source wire.SourceID) bool {
	return g.Permanent && slices.ContainsFunc(g.Patterns, func(p state.Pattern) bool { return p.Permanent && v.Selects(p.Sources, source) })
}

// IsFed reports whether a stage may still forward to a source on a cluster that this source has left.
// The stage has unfinished frames there, or one of the stages before it has.
func IsFed(v *state.View, source wire.SourceID, cluster wire.ClusterName) bool {
	return slices.ContainsFunc(v.MappingsOf(source), func(m *wire.Mapping) bool {
		return m.Stage != nil && slices.ContainsFunc(v.HandoversOf(m.Stage.Group, m.Stage.Parent), func(h *state.Handover) bool { return h.Cluster == cluster })
	})
}

// FeedsElsewhere reports whether a stage may still forward to a mapping's source on another cluster.
func FeedsElsewhere(v *state.View, m *wire.Mapping) bool {
	return m.Stage != nil && slices.ContainsFunc(v.HandoversOf(m.Stage.Group, m.Stage.Parent), func(h *state.Handover) bool { return h.Cluster != "" && h.Cluster != m.Cluster })
}
