package groups

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/groups/membership"
	"github.com/framedb/framedb/internal/cameras/groups/plan"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/raftstore/state"
)

type (
	target  = membership.Target
	targets = membership.Targets
)

// matcher resolves a consumer's sources from view to view. For a source that its group's
// record selects, it plans what the Keeper plans. For others it plans from the consumer's
// request, and from what it remembers of the source.
type matcher struct {
	node  wire.NodeName
	group wire.GroupName
	spec  *wire.Consume

	targets targets                // nil before the first view
	except  map[wire.SourceID]bool // see assign.Selection
	// former lists the clusters that each source has left, as long as the consumer is a member
	// there. lost holds the sources for which such a cluster was removed, until they report it.
	former   map[wire.SourceID][]wire.ClusterName
	lost     map[wire.SourceID]bool
	isMember func(wire.ClusterName) bool

	previous uint64 // the index of the view before the last

	// As of the last view:
	index, clusters uint64 // its index, and that of the table of clusters
	record          *state.Group
	handovers       []*state.Handover
}

func newMatcher(node wire.NodeName, in *wire.Consume) *matcher {
	return &matcher{node: node, group: groupOf(in), spec: in, except: map[wire.SourceID]bool{}, former: map[wire.SourceID][]wire.ClusterName{}, lost: map[wire.SourceID]bool{}}
}

// check returns notes about the consumer's patterns.
//
// Errors: ErrNotFound (a name without a mapping), ErrConflict (a source that cannot have groups).
func (m *matcher) check(v *state.View) (notes []string, first error) {
	record := recordOf(v, m.spec)
	for _, name := range m.spec.Sources {
		if !wire.IsPattern(name) {
			_, err := m.choose(v, record, wire.SourceID(name))
			waits := record != nil && slices.ContainsFunc(v.HandoversOf(m.group, wire.SourceID(name)), func(h *state.Handover) bool { return h.Cluster != "" })
			if err != nil && waits {
				notes = append(notes, fmt.Sprintf("only the frames that are waiting can be delivered: %v", err))
			} else if stage, awaited := awaitedStage(v, name); awaited {
				notes = append(notes, fmt.Sprintf("%s has no frames yet: waiting for the stage %s to read %s", name, stage.Group, stage.Origin))
			} else if err != nil && first == nil {
				first = wire.InField("sources", err)
			}
			continue
		}
		matched, refused, cause := 0, 0, error(nil)
		for source := range v.SourcesMatching(name) {
			if !v.Selects(name, source) {
				continue
			}
			if _, err := m.choose(v, record, source); err == nil {
				matched++
			} else if wire.CodeOf(err) == wire.CodeConflict { // others are not on the node tag
				refused, cause = refused+1, err
			}
		}
		if refused > 0 {
			notes = append(notes, fmt.Sprintf("%d sources that match %s are skipped; for example, %v", refused, name, cause))
		}
		if matched == 0 {
			notes = append(notes, fmt.Sprintf("no source matches %s yet", name))
		}
	}
	return notes, first
}

// awaitedStage returns the stage that would write a source which is not mapped, if its origin is.
func awaitedStage(v *state.View, name string) (wire.Stage, bool) {
	group, origin, _ := strings.Cut(name, ".")
	stage := wire.Stage{Group: wire.GroupName(group), Origin: wire.SourceID(origin)}
	if origin == "" || stage.Group.Validate() != nil || len(v.MappingsOf(wire.SourceID(name))) > 0 {
		return stage, false
	}

	origins := v.MappingsOf(stage.Origin)
	return stage, len(origins) > 0 && origins[0].Stage == nil
}

// advance updates the targets, and makes v watch what they depend on. It reports whether
// the consumer's memberships may have to change.
func (m *matcher) advance(v *state.View) (changed bool) {
	record, clusters, handovers := recordOf(v, m.spec), v.TableIndex(wire.TableClusters), v.Handovers(m.group)
	sources, known := v.SourcesChanged(m.index)
	if changed = !known || m.targets == nil || record != m.record || clusters != m.clusters; changed {
		sources = slices.AppendSeq(slices.Collect(maps.Keys(m.targets)), maps.Keys(m.former))
		for _, pattern := range m.spec.Sources {
			sources = slices.AppendSeq(sources, v.SourcesMatching(pattern))
		}
	}
	sources = slices.DeleteFunc(append(sources, plan.HandedOver(m.handovers, handovers)...), func(s wire.SourceID) bool { return !plan.Matches(m.spec.Sources, s) })
	m.previous = m.index
	m.index, m.clusters, m.record, m.handovers = v.Index(), clusters, record, handovers
	if !changed && len(sources) == 0 {
		return false
	}
	next := targets{}
	maps.Copy(next, m.targets)
	slices.Sort(sources)
	for _, source := range slices.Compact(sources) {
		if next[source] = m.resolve(v, source); next[source] == nil {
			delete(next, source) // it is added when it is mapped again
		}
	}
	m.targets = next
	return true
}

// resolve returns the target of a source, or nil if the consumer cannot read it now.
func (m *matcher) resolve(v *state.View, source wire.SourceID) *target {
	before := m.targets[source]
	c, err := m.choose(v, m.record, source)
	if delete(m.except, source); err == nil && c.Pattern != nil && !slices.ContainsFunc(m.spec.Sources, c.Matches) {
		m.except[source] = true
	}
	if m.record != nil && m.record.Skipped[source] != "" { // its queue may remain from a former route
		m.except[source] = true
	}
	if err == nil && (!slices.ContainsFunc(m.spec.Sources, c.Matches) || m.spec.Forward && c.Pattern == nil) {
		err = wire.ErrNotFound // a stage reads only what its record selects, because only that has a source to forward to
	}
	if before != nil && (err != nil || before.Cluster != c.Cluster) && !slices.Contains(m.former[source], before.Cluster) {
		m.former[source] = append(m.former[source], before.Cluster)
	}
	m.former[source] = slices.DeleteFunc(m.former[source], func(name wire.ClusterName) bool {
		joined := m.isMember(name)
		if joined && !isOpen(v, name) {
			m.lost[source] = true
		}
		return !joined || !isOpen(v, name) || err == nil && name == c.Cluster
	})
	if len(m.former[source]) == 0 {
		delete(m.former, source)
	}
	if err != nil {
		return nil
	}
	defer delete(m.lost, source)
	t := &target{Mapping: c.Mapping}
	if c.Pattern != nil {
		t.Subscription, t.Displaced = plan.Subscription(v, m.group, c), m.displaced(v, source)
	} else {
		t.Subscription = m.subscription(v, before, c.Mapping)
	}
	if before != nil && before.Mapping == t.Mapping && plan.Equal(before.Subscription, t.Subscription) && slices.Equal(before.Displaced, t.Displaced) {
		return before
	}
	return t
}

// displaced returns the group's clusters that have a copy of the source which it does not read.
func (m *matcher) displaced(v *state.View, source wire.SourceID) (clusters []wire.ClusterName) {
	if len(m.record.Clusters) == 0 || len(v.MappingsOf(source)) < 2 {
		return nil
	}
	mappings := v.GroupedMappings(source)
	copies := m.record.Copies(mappings)
	for _, other := range mappings {
		if slices.Contains(m.record.Clusters, other.Cluster) && !slices.ContainsFunc(copies, func(c state.Copy) bool { return c.Mapping == other }) {
			clusters = append(clusters, other.Cluster)
		}
	}
	return clusters
}

// subscription plans for a source that no record selects.
func (m *matcher) subscription(v *state.View, before *target, now *wire.Mapping) groupstore.Subscription {
	s := groupstore.Subscription{Group: m.group, Last: groupstore.FromStart, Since: now.ModifyIndex}
	switch {
	case m.targets == nil:
		s.Last = m.spec.Last
	case before != nil && before.Cluster == now.Cluster:
		s = before.Subscription
	case now.Stage != nil && now.CreateIndex > m.previous: // the stage has moved, and reports its own gaps
	case before != nil && before.NodeTag != now.NodeTag: // nothing tells which frames of this copy the group has had
		s.Last, s.Restart, s.Stay = 0, true, v.Index()
	}
	if s.Held = len(m.former[now.Source]) > 0; m.lost[now.Source] || leftDeadNode(v, before, now) {
		s.Reports = []groupstore.Report{{Index: v.Index(), Restarted: true}}
	}
	return s
}

// leftDeadNode reports whether a source, or the origin of a stage's source, has moved away from
// a dead node since before.
func leftDeadNode(v *state.View, before *target, now *wire.Mapping) bool {
	origin, mapped := v.Mapping(now.Origin(), now.NodeTag)
	return mapped && before != nil && origin.RestartIndex > before.ModifyIndex
}

// isOpen reports whether a cluster exists and is not being removed.
func isOpen(v *state.View, name wire.ClusterName) bool {
	cluster, exists := v.Cluster(name)
	return exists && cluster.Status.Phase != wire.PhaseRemoving
}

// choose returns the copy of a source to read. Its Pattern is nil unless the record selects
// it. Without a record, a source keeps its node tag as long as it has a mapping there.
// If that copy is unmapped, the group changes to another, and frames may be missing or repeated.
//
// Errors: ErrNotFound, ErrConflict.
func (m *matcher) choose(v *state.View, record *state.Group, source wire.SourceID) (c state.Copy, err error) {
	tag := m.spec.NodeTag
	if record != nil {
		tag = cmp.Or(record.NodeTag, tag)
		for _, c := range record.Copies(v.GroupedMappings(source)) {
			if tag == "" || c.NodeTag == tag {
				return c, checkUsable(v, c.Mapping)
			}
		}
	}
	if before := m.targets[source]; before != nil && tag == "" {
		c.Mapping, _ = v.Mapping(source, before.NodeTag)
	}
	if c.Mapping == nil {
		if c.Mapping, err = nearestMapping(v, m.node, tag, source); err != nil {
			return c, err
		}
	}
	return c, checkUsable(v, c.Mapping)
}

// formerClusters returns the clusters on which the record expects frames for the consumer,
// although their sources have left or are read elsewhere.
func (m *matcher) formerClusters() (clusters []wire.ClusterName) {
	for _, h := range m.handovers {
		onTag := m.spec.NodeTag == "" || m.spec.NodeTag == h.NodeTag || m.record.NodeTag != ""
		if h.Cluster != "" && onTag && !slices.Contains(clusters, h.Cluster) && plan.Matches(m.spec.Sources, h.Source) {
			clusters = append(clusters, h.Cluster)
		}
	}
	for _, t := range m.targets {
		clusters = append(clusters, t.Displaced...)
	}
	return clusters
}

// checkUsable returns an error if the mapping or its cluster does not allow consumer groups.
func checkUsable(v *state.View, m *wire.Mapping) error {
	if !wire.HasGroups(m.Metadata) {
		return wire.Errorf(wire.CodeConflict, "source %q has no consumer groups: framedb source metadata %s --node-tag %s --groups", m.Source, m.Source, m.NodeTag)
	}
	if cluster, exists := v.Cluster(m.Cluster); exists {
		return cluster.CheckGroups()
	}
	return nil
}

// nearestMapping returns the source's mapping on tag. If tag is empty, it returns a mapping on
// one of this node's tags, or else the source's first mapping.
func nearestMapping(v *state.View, node wire.NodeName, tag wire.NodeTag, source wire.SourceID) (*wire.Mapping, error) {
	list := v.MappingsOf(source)
	if len(list) == 0 {
		return nil, wire.Errorf(wire.CodeNotFound, "source %q has no mapping: check the name with framedb source list, or run framedb source map %s --groups", source, source)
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
