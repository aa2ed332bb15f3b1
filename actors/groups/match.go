package groups

import (
	"fmt"
	"path"
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

// matches reports whether any of the names or patterns matches the source.
func matches(patterns []string, source wire.SourceID) bool {
	for _, p := range patterns {
		if p == string(source) {
			return true
		}
		if ok, _ := path.Match(p, string(source)); ok {
			return true
		}
	}
	return false
}

// found is a consumer's sources, resolved against the current mappings.
type found struct {
	sources map[wire.ClusterName][]wire.SourceID
	tags    map[wire.SourceID]wire.NodeTag
	notes   []string
}

// find resolves the sources of a consumer and makes v watch the rows that it reads. A
// source keeps the node tag before[source] as long as it has a mapping on that tag,
// because reading from two tags would duplicate its frames.
//
// Errors, returned along with the usable sources: ErrNotFound (a name without a mapping),
// ErrConflict (a source that cannot have groups).
func find(v *state.View, node wire.NodeName, in *wire.Consume, before map[wire.SourceID]wire.NodeTag) (f found, first error) {
	f = found{sources: map[wire.ClusterName][]wire.SourceID{}, tags: map[wire.SourceID]wire.NodeTag{}}
	choose := func(source wire.SourceID) (*wire.Mapping, error) {
		if m, ok := v.Mapping(source, before[source]); ok {
			return m, nil
		}
		return nearest(v, node, in.NodeTag, source)
	}
	for _, name := range in.Sources {
		if wire.IsPattern(name) {
			f.pattern(v, name, choose)
			continue
		}
		m, err := choose(wire.SourceID(name))
		if err == nil {
			err = usable(v, m)
		}
		if err == nil {
			f.add(m)
		} else if first == nil {
			first = wire.InField("sources", err)
		}
	}
	return f, first
}

// usable returns an error if the mapping or its cluster does not allow consumer groups.
func usable(v *state.View, m *wire.Mapping) error {
	if !wire.HasGroups(m.Metadata) {
		return wire.Errorf(wire.CodeConflict, "source %q has no consumer groups: framedb source metadata %s --node-tag %s --groups", m.Source, m.Source, m.NodeTag)
	}
	if cluster, exists := v.Cluster(m.Cluster); exists {
		return cluster.CheckGroups()
	}
	return nil
}

func (f *found) add(m *wire.Mapping) {
	if f.tags[m.Source] == "" {
		f.tags[m.Source] = m.NodeTag
		f.sources[m.Cluster] = append(f.sources[m.Cluster], m.Source)
	}
}

// pageOfSources is how many sources are looked at in one step.
const pageOfSources = 1000

func (f *found) pattern(v *state.View, pattern string, choose func(wire.SourceID) (*wire.Mapping, error)) {
	prefix := pattern[:strings.IndexAny(pattern, `*?[`)]
	matched, refused, why := 0, 0, error(nil)
	for after := wire.SourceID(""); ; {
		page := v.SourcesAfter(prefix, after, pageOfSources)
		for _, source := range page {
			after = source
			if ok, _ := path.Match(pattern, string(source)); !ok {
				continue
			}
			m, err := choose(source)
			if err != nil {
				continue // not on this tag
			}
			if err := usable(v, m); err != nil {
				refused, why = refused+1, err
				continue
			}
			matched++
			f.add(m)
		}
		if len(page) < pageOfSources {
			break
		}
	}
	if refused > 0 {
		f.notes = append(f.notes, fmt.Sprintf("%d sources that match %s are skipped; for example, %v", refused, pattern, why))
	}
	if matched == 0 {
		f.notes = append(f.notes, fmt.Sprintf("no source matches %s yet", pattern))
	}
}

// nearest returns the source's mapping on tag. If tag is empty, it returns a mapping on
// one of this node's tags, or else the source's first mapping.
func nearest(v *state.View, node wire.NodeName, tag wire.NodeTag, source wire.SourceID) (*wire.Mapping, error) {
	list := v.MappingsOf(source)
	if len(list) == 0 {
		return nil, wire.Errorf(wire.CodeNotFound, "source %q has no mapping: framedb source map %s --groups", source, source)
	}
	if tag != "" {
		for _, m := range list {
			if m.NodeTag == tag {
				return m, nil
			}
		}
		return nil, wire.InField("node_tag", wire.Errorf(wire.CodeNotFound, "source %q has no mapping on node tag %q", source, tag))
	}
	if self, ok := v.Node(node); ok {
		for _, m := range list {
			if self.Carries(m.NodeTag) {
				return m, nil
			}
		}
	}
	return list[0], nil
}
