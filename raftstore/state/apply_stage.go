package state

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/framedb/framedb/client/wire"
)

// The mappings of the stages' sources follow from the other mappings and the records of groups.
// Each command ends by deriving them, so no view has a stage that reads a parent without one.
// Without a record that forwards, this writes nothing, as in the agents that know no stages.

// stageChanges collects what the current command has changed.
type stageChanges struct {
	origins  map[wire.SourceID]bool          // may be more than the origins that exist
	groups   map[wire.GroupName]bool         // stages, also those that the command ends
	unmapped map[wire.SourceID]wire.SourceID // the former parent of each stage's source that has lost a mapping
}

func (t *tx) sourceChanged(source wire.SourceID) {
	if t.stages.origins == nil {
		t.stages.origins = map[wire.SourceID]bool{}
	}
	for _, origin := range possibleOrigins(source) {
		t.stages.origins[origin] = true
	}
}

// mappingChanged notes that old is replaced with m. Either may be nil. Any mapping that goes may
// free the name of a stage's source.
func (t *tx) mappingChanged(old, m *wire.Mapping) {
	if old != nil && (m == nil || wire.HasGroups(old.Metadata)) || m != nil && wire.HasGroups(m.Metadata) {
		t.sourceChanged(cmp.Or(old, m).Source)
	}
}

// stageChanged must be called before g replaces the group's record, or is deleted.
func (t *tx) stageChanged(g *Group) {
	if old, existed := t.Group(g.Name); !g.Forward && !(existed && old.Forward) {
		return
	}
	if t.stages.groups == nil {
		t.stages.groups = map[wire.GroupName]bool{}
	}
	t.stages.groups[g.Name] = true
	patterns := []string{string(g.Name) + ".*"}
	for _, p := range g.Patterns {
		patterns = append(patterns, p.Sources)
	}
	for _, pattern := range patterns {
		for source := range t.SourcesMatching(pattern) {
			t.sourceChanged(source)
		}
	}
	for source := range g.Skipped {
		t.sourceChanged(source)
	}
}

// settleStages derives the stages' mappings for the origins that have changed.
func (t *tx) settleStages() {
	if len(t.stages.origins) == 0 {
		return
	}
	names := slices.Collect(maps.Keys(t.stages.groups))
	for _, g := range t.Groups() {
		if g.Forward && !t.stages.groups[g.Name] {
			names = append(names, g.Name)
		}
	}
	slices.Sort(names)
	for len(names) > 0 && len(t.stages.origins) > 0 { // each change notes its origin again
		origins := slices.Sorted(maps.Keys(t.stages.origins))
		clear(t.stages.origins)
		for _, origin := range origins {
			if t.followParents(names, origin) {
				continue
			}

			t.mapStages(names, origin)
			if t.HasFleet() && !t.stages.origins[origin] { // its mappings are final
				t.inheritHandovers(origin)
			}
		}
	}
	clear(t.stages.origins)
}

// followParents moves, updates and deletes an origin's stage mappings. It reports whether it did.
func (t *tx) followParents(names []wire.GroupName, origin wire.SourceID) (changed bool) {
	for _, name := range names {
		for _, m := range t.stageMappings(name, origin) {
			parent, draining := t.parentOf(m)
			switch {
			case parent != nil:
				row := *m
				if row.Cluster, row.Metadata = parent.Cluster, stageMetadata(parent); row.Cluster == m.Cluster && bytes.Equal(row.Metadata, m.Metadata) {
					continue
				}
				t.putMapping(m, &row)
			case draining:
				continue
			default:
				t.deleteMapping(m)
				if t.HasFleet() {
					t.keepDraining(m)
					t.stageUnmapped(m)
				}
			}
			changed = true
		}
	}
	return changed
}

// parentOf returns the copy that a stage reads for one of its mappings. If there is none, it
// reports whether the mapping must stay for the frames of a former one.
func (t *tx) parentOf(m *wire.Mapping) (parent *wire.Mapping, draining bool) {
	g, recorded := t.Group(m.Stage.Group)
	if !recorded || !g.Forward {
		return nil, false
	}
	for _, c := range g.selected(t.GroupedMappings(m.Stage.Parent)) {
		if c.NodeTag == m.NodeTag && c.Origin() == m.Stage.Origin {
			return c.Mapping, false
		}
	}
	if t.HasFleet() && t.isSuperseded(g, m) {
		return nil, false
	}
	cluster, exists := t.Cluster(m.Cluster)
	return nil, exists && cluster.Status.Phase != wire.PhaseRemoving &&
		slices.ContainsFunc(t.HandoversOf(g.Name, m.Stage.Parent), func(h *Handover) bool { return h.Cluster != "" && h.NodeTag == m.NodeTag })
}

// mapStages gives each stage its mappings for an origin, and records the sources that it skips.
func (t *tx) mapStages(names []wire.GroupName, origin wire.SourceID) {
	chain := []wire.SourceID{origin}
	for _, name := range names {
		chain = append(chain, wire.Stage{Group: name, Origin: origin}.Source())
	}
	for _, name := range names {
		for _, source := range chain {
			g, recorded := t.Group(name)
			mappings := t.GroupedMappings(source)
			if !recorded || len(mappings) > 0 && mappings[0].Origin() != origin {
				continue
			}
			stage, reason := wire.Stage{Group: name, Parent: source, Origin: origin}, ""
			if copies := g.selected(mappings); g.Forward && len(copies) > 0 {
				if reason = t.obstacle(stage); reason == "" {
					t.mapStage(stage, copies)
				}
			}
			t.setSkipped(g, source, reason)
		}
	}
}

func (t *tx) mapStage(stage wire.Stage, parents []Copy) {
	for _, parent := range parents {
		if _, mapped := t.Mapping(stage.Source(), parent.NodeTag); !mapped {
			t.putMapping(nil, &wire.Mapping{
				Source: stage.Source(), NodeTag: parent.NodeTag, Cluster: parent.Cluster, Metadata: stageMetadata(parent.Mapping), CreateIndex: t.index, Stage: &stage,
			})

			// The frames that waited behind the former parent are gone, and some may come again by this one.
			if former := t.stages.unmapped[stage.Source()]; former != "" && former != stage.Parent {
				t.leaveReport(Handover{Group: stage.Group, Source: stage.Parent, NodeTag: parent.NodeTag, Restarted: true})
			}
		}
	}
}

func (t *tx) stageUnmapped(m *wire.Mapping) {
	if t.stages.unmapped == nil {
		t.stages.unmapped = map[wire.SourceID]wire.SourceID{}
	}
	t.stages.unmapped[m.Source] = m.Stage.Parent
}

// obstacle returns why a stage cannot read its parent, or "".
func (t *tx) obstacle(stage wire.Stage) string {
	name := stage.Source()
	for m := range t.writable.of(name) {
		switch {
		case m.Stage == nil:
			return fmt.Sprintf("the name %s is taken: unmap that source, or rename the group", name)
		case m.Stage.Parent != stage.Parent:
			return fmt.Sprintf("the stage already gets the frames of %s from %s: narrow its patterns", stage.Origin, m.Stage.Parent)
		}
		return ""
	}
	if name.Validate() != nil {
		return fmt.Sprintf("%s is not a valid name for its source, which has at most %d characters: use a shorter group name", name, wire.MaxSourceID)
	}
	for parents := t.MappingsOf(stage.Parent); len(parents) > 0 && parents[0].Stage != nil; parents = t.MappingsOf(parents[0].Stage.Parent) {
		if parents[0].Stage.Parent == name {
			return "its frames have passed this stage before: narrow the stage's patterns"
		}
	}
	others := slices.CompactFunc(t.StagesOf(stage.Origin), func(a, b *wire.Mapping) bool { return a.Source == b.Source })
	if len(others) >= wire.MaxStages {
		return fmt.Sprintf("%s has %d stages, which is the limit: remove one", stage.Origin, wire.MaxStages)
	}
	return ""
}

// setSkipped records why a group skips a source. An empty reason means that it does not.
func (t *tx) setSkipped(g *Group, source wire.SourceID, reason string) {
	if g.Skipped[source] == reason {
		return
	}
	row := *g
	row.Skipped = map[wire.SourceID]string{}
	maps.Copy(row.Skipped, g.Skipped)
	if row.Skipped[source] = reason; reason == "" {
		delete(row.Skipped, source)
	}
	if len(row.Skipped) == 0 {
		row.Skipped = nil
	}
	t.insertGroup(&row)
}

// stageMetadata returns the metadata of a stage's source, which is local if its parent is.
func stageMetadata(parent *wire.Mapping) json.RawMessage {
	var fields struct {
		Local bool `json:"local_source"`
	}
	if json.Unmarshal(parent.Metadata, &fields) == nil && fields.Local {
		return json.RawMessage(`{"groups":true,"history":1,"local_source":true,"ref_count":1}`)
	}
	return json.RawMessage(`{"groups":true,"history":1,"ref_count":1}`)
}
