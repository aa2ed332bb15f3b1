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
