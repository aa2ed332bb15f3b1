package state

import (
	"cmp"
	"encoding/binary"
	"iter"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/wire"
)

// Group is the record of a named consumer group: what it wants. Its queues are in Redis.
type Group struct {
	Name      wire.GroupName `json:"group"`
	Permanent bool           `json:"permanent,omitempty"`
	KeepLast  int            `json:"keep_last"`
	Spread    bool           `json:"spread,omitempty"`
	// Revised is the index at which a consumer last replaced the settings; see JoinGroup.Replace.
	// Until then Redis decides them, and from then on the record does. It is of data format 5.
	Revised uint64 `json:"revised,omitempty"`
	// NodeTag is the NodeTag of the permanent patterns.
	NodeTag wire.NodeTag `json:"node_tag,omitempty"`
	// Forward is set for a stage. Each copy that its patterns select has a stage's mapping, unless
	// Skipped has a reason for the source. Both fields are of data format 4.
	Forward bool                     `json:"forward,omitempty"`
	Skipped map[wire.SourceID]string `json:"skipped,omitempty"`
	// Patterns is sorted by Index.
	Patterns []Pattern `json:"patterns"`
	// Clusters lists where the group is known to exist in Redis. If one of these lacks the
	// group, it has lost its data.
	Clusters []wire.ClusterName `json:"clusters,omitempty"`

	CreateIndex uint64 `json:"create_index"`
	ModifyIndex uint64 `json:"modify_index"`
}

// Pattern is a source's name or a pattern that a group asks for.
type Pattern struct {
	Sources string `json:"sources"`
	// Index is the log index at which the pattern was recorded.
	Index uint64 `json:"index"`
	// Permanent is set if the pattern was declared, and not just asked for by a consumer.
	Permanent bool `json:"permanent,omitempty"`
	// NodeTag is the copy that was asked for, if any.
	NodeTag wire.NodeTag `json:"node_tag,omitempty"`
	// Near holds the node tags of the first consumer's agent, whose copies are preferred.
	Near []wire.NodeTag `json:"near,omitempty"`
	// Last is the first consumer's wire.Consume.Last.
	Last int `json:"last,omitempty"`
}

// Handover records that a source which a group reads has left a cluster. While Cluster is
// set, frames may still wait there. Afterwards the row is a report, which stays until the
// source's next subscription has taken it over.
type Handover struct {
	Group   wire.GroupName   `json:"group"`
	Source  wire.SourceID    `json:"source_id"`
	Cluster wire.ClusterName `json:"cluster,omitempty"`
	NodeTag wire.NodeTag     `json:"node_tag"`
	// Index is the log index at which the source left, or at which the report was made.
	Index uint64 `json:"index"`
	// Dropped counts the drops that no frame has reported. Restarted says that an unknown
	// number of frames is gone; while Cluster is set, it says that this is reported already.
	Dropped   int64 `json:"dropped,omitempty"`
	Restarted bool  `json:"restarted,omitempty"`
	// DroppedBefore is like Dropped, for earlier stages. It is of data format 5.
	DroppedBefore int64 `json:"dropped_before,omitempty"`
}

func handoverKey(h *Handover) []byte {
	k := key(string(h.Group), string(h.Source), string(h.Cluster))
	if h.Cluster == "" {
		k = binary.BigEndian.AppendUint64(k, h.Index)
	}
	return k
}

// handoverClusterKey omits reports from the index.
func handoverClusterKey(h *Handover) []byte {
	if h.Cluster == "" {
		return nil
	}
	return key(string(h.Cluster), string(h.Group), string(h.Source))
}

// Group returns the record of a named group.
func (v *View) Group(name wire.GroupName) (*Group, bool) {
	return findOne[Group](v, tableGroups, byID, string(name))
}

// Groups returns the records of all groups by name.
func (v *View) Groups() []*Group { return findAll[Group](v, tableGroups, byID) }

// HasGroups reports whether any group is recorded.
func (v *View) HasGroups() bool {
	for range rows[Group](v, tableGroups, byID) {
		return true
	}
	return false
}

// Handovers returns the handovers of a group by source. A source's reports come first, the
// oldest at the front.
func (v *View) Handovers(g wire.GroupName) []*Handover {
	return findAll[Handover](v, tableHandovers, byID, string(g))
}

// HandoversOf returns the Handovers of one source.
func (v *View) HandoversOf(g wire.GroupName, s wire.SourceID) []*Handover {
	return findAll[Handover](v, tableHandovers, byID, string(g), string(s))
}

// SourcesMatching yields the mapped sources that have a name or match a pattern, in order.
// It watches all mappings.
func (v *View) SourcesMatching(pattern string) iter.Seq[wire.SourceID] {
	v.TableIndex(wire.TableMappings)
	prefix, wildcard := pattern, strings.IndexAny(pattern, `*?[`)
	if wildcard >= 0 {
		prefix = pattern[:wildcard]
	}
	return func(yield func(wire.SourceID) bool) {
		var last wire.SourceID
		for m := range v.mappings().from(wire.SourceID(prefix)) {
			if !strings.HasPrefix(string(m.Source), prefix) || wildcard < 0 && string(m.Source) != prefix {
				return
			}
			if m.Source != last && m.Source.Matches(pattern) && !yield(m.Source) {
				return
			}
			last = m.Source
		}
	}
}

// HandoversOn returns the handovers whose frames may wait on a cluster.
func (v *View) HandoversOn(c wire.ClusterName) []*Handover {
	return findAll[Handover](v, tableHandovers, byCluster, string(c))
}

// GroupedMappings returns the mappings of a source that have consumer groups, by tag.
func (v *View) GroupedMappings(s wire.SourceID) []*wire.Mapping {
	return slices.DeleteFunc(v.MappingsOf(s), func(m *wire.Mapping) bool { return !wire.HasGroups(m.Metadata) })
}

// Copy is a copy of a source that a group reads, with the pattern that selects it.
type Copy struct {
	*wire.Mapping
	Pattern *Pattern
}

// Copies selects what the group reads among the GroupedMappings of one source. That is
// each copy that a pattern asks for by its node tag, or else one copy, which the oldest
// matching pattern selects.
func (g *Group) Copies(mappings []*wire.Mapping) (copies []Copy) {
	if len(mappings) > 0 && g.Skipped[mappings[0].Source] != "" {
		return nil
	}
	return g.selected(mappings)
}

// selected is Copies without regard to Skipped.
func (g *Group) selected(mappings []*wire.Mapping) (copies []Copy) {
	if len(mappings) == 0 {
		return nil
	}
	var oldest *Pattern
	for i := range g.Patterns {
		p := &g.Patterns[i]
		if !mappings[0].Matches(p.Sources) {
			continue
		}
		if p.NodeTag == "" {
			oldest = cmp.Or(oldest, p)
		}
		for _, m := range mappings {
			if m.NodeTag == p.NodeTag && !slices.ContainsFunc(copies, func(c Copy) bool { return c.Mapping == m }) {
				copies = append(copies, Copy{m, p})
			}
		}
	}
	if copies == nil && oldest != nil {
		copies = []Copy{{oldest.choose(mappings), oldest}}
	}
	return copies
}

// choose prefers the mappings that are older than the pattern: one that is near, or else
// the first. Among later ones it takes the oldest, so no new mapping displaces its choice.
func (p *Pattern) choose(mappings []*wire.Mapping) *wire.Mapping {
	rank := func(m *wire.Mapping) uint64 {
		switch {
		case m.CreateIndex > p.Index:
			return m.CreateIndex
		case slices.Contains(p.Near, m.NodeTag):
			return 0
		}
		return 1
	}
	return slices.MinFunc(mappings, func(a, b *wire.Mapping) int { return cmp.Compare(rank(a), rank(b)) })
}

// Has reports whether the group has recorded a name or pattern with that node tag.
func (g *Group) Has(sources string, tag wire.NodeTag) bool {
	return slices.ContainsFunc(g.Patterns, func(p Pattern) bool { return p.Sources == sources && p.NodeTag == tag })
}

// Record describes the group for the API.
func (g *Group) Record() wire.GroupRecord {
	r := wire.GroupRecord{
		Name: g.Name, Permanent: g.Permanent, KeepLast: g.KeepLast, Spread: g.Spread, NodeTag: g.NodeTag,
		Forward: g.Forward, Skipped: g.Skipped,
		CreateIndex: g.CreateIndex, ModifyIndex: g.ModifyIndex,
	}
	for _, p := range g.Patterns {
		if p.Permanent == g.Permanent {
			r.Sources = append(r.Sources, p.Sources)
		}
	}
	slices.Sort(r.Sources)
	r.Sources = slices.Compact(r.Sources)
	return r
}
