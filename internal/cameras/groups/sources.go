package groups

import (
	"maps"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/groups/keeper"
	"github.com/framedb/framedb/internal/memory/metadata"
	"github.com/framedb/framedb/raftstore/state"
)

// staleMappingWindow is how long writers may still use an outdated mapping: twice the time for
// which they cache it.
const staleMappingWindow = time.Minute

// Sources are the sources of a cluster that have consumer groups.
type Sources map[wire.SourceID]Source

// Source holds the group settings of one source.
type Source struct {
	history  int
	refCount int
	enabled  time.Time // when groups were enabled; zero if the source was never seen without them
	moved    time.Time // when it moved to another cluster; zero while it is mapped here
}

func (s Sources) has(source wire.SourceID) bool {
	_, ok := s[source]
	return ok
}

// minRefCount returns the lowest reference count that is certain to include the groups'
// reference, or 0 if all frames of the source include it. If the groups released a
// reference that is not theirs, the frame would be deleted before another program has read
// it.
func (s Sources) minRefCount(id wire.SourceID) int {
	if source := s[id]; time.Since(source.enabled) < staleMappingWindow {
		return source.refCount
	}
	return 0
}

// SourceTracker derives the Sources of one cluster from the mappings. The zero value is
// ready for concurrent use.
type SourceTracker struct {
	mu      sync.Mutex
	sources Sources                  // never modified; nil before the first Read
	plain   map[wire.SourceID]uint64 // the CreateIndex of the mappings without groups
	index   uint64                   // of the mappings when they were read
	expires time.Time                // when sources that moved away are checked again; zero if there are none
}

// Read returns the sources, which the caller must not modify. A source that moved to
// another cluster is still included until its writers have had time to follow.
func (t *SourceTracker) Read(view *state.View, cluster wire.ClusterName) Sources {
	t.mu.Lock()
	defer t.mu.Unlock()
	index, now := view.TableIndex(wire.TableMappings), time.Now()
	if t.sources != nil && index <= t.index && (t.expires.IsZero() || now.Before(t.expires)) {
		return t.sources
	}
	sources, plain := Sources{}, map[wire.SourceID]uint64{}
	for _, m := range view.MappingsTo(cluster) {
		if !wire.HasGroups(m.Metadata) {
			plain[m.Source] = m.CreateIndex
			continue
		}
		s := sourceOf(m)
		s.enabled = t.sources[m.Source].enabled
		if t.plain[m.Source] == m.CreateIndex {
			s.enabled = now
		}
		sources[m.Source] = s
	}
	t.expires = time.Time{}
	for id, s := range t.former(view, cluster) {
		if sources.has(id) || !hasGroupsOnTag(view, id, cluster) {
			continue
		}
		if s.moved.IsZero() {
			s.moved = now
		}
		if now.Sub(s.moved) < staleMappingWindow {
			sources[id], t.expires = s, now.Add(keeper.ObserveInterval)
		}
	}
	t.sources, t.plain, t.index = sources, plain, index
	return sources
}

// former returns the sources of the last Read, and those that have come and gone unseen, as
// before a restart of the agent. Nothing tells when those left, so they count as just moved.
func (t *SourceTracker) former(view *state.View, cluster wire.ClusterName) Sources {
	sources := Sources{}
	for _, h := range view.HandoversOn(cluster) {
		if m, mapped := view.Mapping(h.Source, h.NodeTag); mapped && h.Index > t.index {
			sources[h.Source] = sourceOf(m)
		}
	}
	maps.Copy(sources, t.sources)
	return sources
}

func sourceOf(m *wire.Mapping) Source {
	fields := metadata.Parse(m.Metadata)
	s := Source{history: fields.History}
	if fields.HasRefCount { // otherwise only the groups hold a reference
		s.refCount = int(fields.RefCount)
	}
	return s
}

// hasGroupsOnTag reports whether a source is mapped with groups on the node tag of a cluster.
func hasGroupsOnTag(view *state.View, source wire.SourceID, name wire.ClusterName) bool {
	cluster, exists := view.Cluster(name)
	if !exists {
		return false
	}
	m, mapped := view.Mapping(source, cluster.NodeTag)
	return mapped && wire.HasGroups(m.Metadata)
}
