package state

import (
	"fmt"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/wire"
)

// Selects reports whether a consumer's or group's pattern selects a source, mapped or not; see
// [wire.Mapping.Matches].
func (v *View) Selects(pattern string, source wire.SourceID) bool {
	if !source.Matches(pattern) {
		return false
	}
	for m := range v.mappings().of(source) {
		return m.Matches(pattern)
	}
	return true
}

// StageOf returns the mapping of the source to which a group forwards a parent's frames. It outlasts
// the parent's mapping until the group has finished those frames, or reads the parent on another tag.
// An empty tag stands for any.
func (v *View) StageOf(g wire.GroupName, parent wire.SourceID, tag wire.NodeTag) (*wire.Mapping, bool) {
	for _, origin := range possibleOrigins(parent) {
		for _, m := range v.stageMappings(g, origin) {
			if m.Stage.Parent == parent && (tag == "" || m.NodeTag == tag) {
				return m, true
			}
		}
	}
	return nil, false
}

// StagesOf returns the mappings of the stages' sources that have an origin, by name.
func (v *View) StagesOf(origin wire.SourceID) (all []*wire.Mapping) {
	for _, g := range v.Groups() {
		if g.Forward {
			all = append(all, v.stageMappings(g.Name, origin)...)
		}
	}
	return all
}

func (v *View) stageMappings(g wire.GroupName, origin wire.SourceID) []*wire.Mapping {
	return slices.DeleteFunc(v.MappingsOf(wire.Stage{Group: g, Origin: origin}.Source()), func(m *wire.Mapping) bool { return m.Stage == nil })
}

// possibleOrigins returns what a source's name allows: the source itself, and what follows a
// stage's name.
func possibleOrigins(source wire.SourceID) []wire.SourceID {
	if _, rest, found := strings.Cut(string(source), "."); found && rest != "" {
		return []wire.SourceID{source, wire.SourceID(rest)}
	}
	return []wire.SourceID{source}
}

// CheckForward returns an ErrConflict if a consumer differs from its group in that setting.
func (g *Group) CheckForward(forward bool) error {
	if g.Forward == forward {
		return nil
	}
	remedy := "framedb group remove " + string(g.Name)
	if g.Permanent {
		remedy = fmt.Sprintf("framedb group update %s --forward=%t", g.Name, forward)
	}
	return wire.InField("forward", wire.Errorf(wire.CodeConflict, "group %s has forward %t, not %t: use the same, or another group, or run %s", g.Name, g.Forward, forward, remedy))
}

func ownedByStage(m *wire.Mapping) error {
	return wire.Errorf(wire.CodeConflict, "source %q belongs to the stage %s, and follows its parent %q: change that source or the group", m.Source, m.Stage.Group, m.Stage.Parent)
}
