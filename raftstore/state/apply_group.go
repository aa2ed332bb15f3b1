package state

import (
	"cmp"
	"slices"

	"github.com/framedb/framedb/client/wire"
)

// maxPatterns bounds the patterns that consumers add to one group.
const maxPatterns = 10_000

// editGroup returns a copy of a group's record that may be modified, or a new record.
func (t *tx) editGroup(name wire.GroupName) (g *Group, existed bool) {
	old, ok := t.Group(name)
	if !ok {
		return &Group{Name: name, CreateIndex: t.index}, false
	}
	row := *old
	row.Patterns, row.Clusters = slices.Clone(old.Patterns), slices.Clone(old.Clusters)
	return &row, true
}

// putGroup stores a record whose patterns or settings may have changed.
func (t *tx) putGroup(g *Group) {
	t.stageChanged(g)
	t.readerChanged(g)
	t.insertGroup(g)
}

func (t *tx) insertGroup(g *Group) {
	g.ModifyIndex = t.index
	t.insert(tableGroups, g)
}

func (t *tx) deleteGroup(g *Group) {
	t.stageChanged(g)
	for _, h := range t.Handovers(g.Name) {
		t.remove(tableHandovers, h)
	}
	t.remove(tableGroups, g)
}

func (c CreateGroup) apply(t *tx) (any, error) {
	g, _ := t.editGroup(c.Name)
	if g.Permanent {
		return nil, wire.InField("group", wire.Errorf(wire.CodeAlreadyExists, "group %q exists already: change it with framedb group update", c.Name))
	}
	g.Permanent, g.KeepLast, g.Spread, g.Forward = true, c.KeepLast, c.Spread, c.Forward
	g.declare(c.Sources, c.NodeTag, t.index)
	return t.putDeclared(g), nil
}

func (c UpdateGroup) apply(t *tx) (any, error) {
	g, _ := t.editGroup(c.Name)
	if !g.Permanent {
		return nil, wire.Errorf(wire.CodeNotFound, "no permanent group is named %q: framedb group create %s SOURCE...", c.Name, c.Name)
	}
	g.KeepLast, g.Spread = *cmp.Or(c.KeepLast, &g.KeepLast), *cmp.Or(c.Spread, &g.Spread)
	g.Forward = *cmp.Or(c.Forward, &g.Forward)
	if c.Sources == nil {
		c.Sources = g.Record().Sources
	}
	g.declare(c.Sources, *cmp.Or(c.NodeTag, &g.NodeTag), t.index)
	return t.putDeclared(g), nil
}

// putDeclared stores a permanent group, and returns its record with the sources that it skips.
func (t *tx) putDeclared(g *Group) wire.GroupRecord {
	t.putGroup(g)
	t.settleStages()
	g, _ = t.Group(g.Name)
	return g.Record()
}

// declare replaces the permanent patterns. Patterns that the group has keep their index,
// and with it their copies.
func (g *Group) declare(sources []string, tag wire.NodeTag, index uint64) {
	g.NodeTag = tag
	for _, s := range sources {
		if !g.Has(s, tag) {
			g.Patterns = append(g.Patterns, Pattern{Sources: s, NodeTag: tag, Index: index})
		}
	}
	declared := func(p Pattern) bool { return p.NodeTag == tag && slices.Contains(sources, p.Sources) }
	g.Patterns = slices.DeleteFunc(g.Patterns, func(p Pattern) bool {
		return !declared(p) && (p.Permanent || tag != "" && p.NodeTag != tag)
	})
	for i, p := range g.Patterns {
		g.Patterns[i].Permanent = declared(p)
	}
}

func (c RemoveGroup) apply(t *tx) (any, error) {
	g, ok := t.Group(c.Name)
	if !ok {
		return nil, wire.Errorf(wire.CodeNotFound, "group %q is unknown", c.Name)
	}
	if c.ModifyIndex != 0 && c.ModifyIndex != g.ModifyIndex {
		return nil, wire.Errorf(wire.CodeConflict, "group %q has changed since index %d", c.Name, c.ModifyIndex)
	}
	t.deleteGroup(g)
	return wire.RemovedGroup{Name: c.Name}, nil
}

func (c JoinGroup) apply(t *tx) (any, error) {
	g, existed := t.editGroup(c.Name)
	if c.Replace && !g.Permanent {
		g.KeepLast, g.Spread, g.Revised = c.KeepLast, c.Spread, t.index
		g.Forward = g.Forward || c.Forward
	}
	if err := g.CheckForward(c.Forward); existed && err != nil {
		return nil, err
	}
	g.Forward = c.Forward
	if !existed || (c.Accepted && !g.Permanent && g.Revised == 0) {
		g.KeepLast, g.Spread = c.KeepLast, c.Spread
	}
	for _, source := range c.GiveUp {
		t.giveUp(g, source)
	}
	tag := cmp.Or(g.NodeTag, c.NodeTag)
	for _, s := range c.Sources {
		if !g.Has(s, tag) {
			g.Patterns = append(g.Patterns, Pattern{Sources: s, Index: t.index, NodeTag: tag, Near: c.Near, Last: c.Last})
		}
	}
	if len(g.Patterns) > maxPatterns {
		return nil, wire.InField("sources", wire.Errorf(wire.CodeTooLarge, "group %q would have more than %d names and patterns: use wildcards", c.Name, maxPatterns))
	}
	t.putGroup(g)
	return nil, nil
}

// giveUp removes the consumers' patterns that select a source. Its handovers go too, because a stage
// would keep its mapping for their frames.
func (t *tx) giveUp(g *Group, source wire.SourceID) {
	g.Patterns = slices.DeleteFunc(g.Patterns, func(p Pattern) bool { return !p.Permanent && t.Selects(p.Sources, source) })
	for _, h := range t.HandoversOf(g.Name, source) {
		t.remove(tableHandovers, h)
	}
}

func (c ReportGroups) apply(t *tx) (any, error) {
	cluster, err := t.openCluster(c.Cluster)
	if err != nil {
		return nil, nil // the removal has settled everything
	}
	for _, r := range c.Reports {
		switch r.Kind {
		case GroupStarted, GroupEnded:
			t.placeGroup(r.Group, c.Cluster, r.Kind == GroupStarted)
		case SourceAbandoned:
			t.abandon(r.Group, r.Source)
		case SourceRetired:
			if h, ok := findOne[Handover](t.View, tableHandovers, byCluster, string(c.Cluster), string(r.Group), string(r.Source)); ok && h.Index == r.Index {
				t.endHandover(h, r)
			} else if _, recorded := t.Group(r.Group); recorded && r.Index == 0 {
				t.leaveReport(Handover{Group: r.Group, Source: r.Source, NodeTag: cluster.NodeTag, Dropped: r.Dropped, Restarted: r.Restarted})
			}
		case ReportPassed:
			for _, h := range findAll[Handover](t.View, tableHandovers, byID, string(r.Group), string(r.Source), "") {
				if h.Index == r.Index {
					t.remove(tableHandovers, h)
				}
			}
		}
	}
	return nil, nil
}

// placeGroup records whether a group exists on a cluster.
func (t *tx) placeGroup(name wire.GroupName, cluster wire.ClusterName, exists bool) {
	g, ok := t.editGroup(name)
	if !ok || slices.Contains(g.Clusters, cluster) == exists {
		return
	}
	g.Clusters = slices.DeleteFunc(g.Clusters, func(c wire.ClusterName) bool { return c == cluster })
	if exists {
		g.Clusters = append(g.Clusters, cluster)
	}
	t.insertGroup(g)
}

func (t *tx) abandon(name wire.GroupName, source wire.SourceID) {
	g, _ := t.editGroup(name)
	before := len(g.Patterns)
	g.Patterns = slices.DeleteFunc(g.Patterns, func(p Pattern) bool { return !p.Permanent && t.Selects(p.Sources, source) })
	switch len(g.Patterns) {
	case before:
	case 0:
		t.deleteGroup(g)
	default:
		t.putGroup(g)
	}
}

// handOver maintains the handovers before old is replaced with m. Either may be nil.
// Without recorded groups it writes nothing, as in the agents that know none.
func (t *tx) handOver(old, m *wire.Mapping) {
	hadGroups, hasGroups := old != nil && wire.HasGroups(old.Metadata), m != nil && wire.HasGroups(m.Metadata)
	if hadGroups == hasGroups && (!hadGroups || old.Cluster == m.Cluster) {
		return
	}
	changed := cmp.Or(old, m)
	before := t.GroupedMappings(changed.Source)
	after := slices.DeleteFunc(slices.Clone(before), func(other *wire.Mapping) bool { return other.NodeTag == changed.NodeTag })
	if hasGroups {
		after = append(after, m)
		slices.SortFunc(after, func(a, b *wire.Mapping) int { return cmp.Compare(a.NodeTag, b.NodeTag) })
	}
	for _, g := range t.Groups() {
		if hadGroups && slices.ContainsFunc(g.Copies(before), func(c Copy) bool { return c.NodeTag == old.NodeTag }) {
			t.insert(tableHandovers, &Handover{Group: g.Name, Source: old.Source, Cluster: old.Cluster, NodeTag: old.NodeTag, Index: t.index})
		}
		for _, c := range g.Copies(after) { // a handover stays if the source is back, but the group reads another copy
			if earlier, ok := findOne[Handover](t.View, tableHandovers, byCluster, string(c.Cluster), string(g.Name), string(c.Source)); ok {
				t.remove(tableHandovers, earlier)
			}
		}
	}
}

func (t *tx) endHandover(h *Handover, r GroupReport) {
	t.remove(tableHandovers, h)
	t.leaveReport(Handover{Group: h.Group, Source: h.Source, NodeTag: h.NodeTag, Dropped: r.Dropped, DroppedBefore: r.DroppedBefore, Restarted: r.Restarted && !h.Restarted})
}

// leaveReport stores what the source's next subscription has to report, if there is anything.
func (t *tx) leaveReport(h Handover) {
	t.sourceChanged(h.Source)
	if h.Index = t.index; h.Dropped > 0 || h.DroppedBefore > 0 || h.Restarted {
		t.insert(tableHandovers, &h)
	}
}

// loseGroupsOn records that the queues on a cluster are destroyed. Its sources must have
// left it.
func (t *tx) loseGroupsOn(cluster wire.ClusterName) {
	for t.settleStages(); len(t.HandoversOn(cluster)) > 0; t.settleStages() { // a drained stage's source leaves, too
		for _, h := range t.HandoversOn(cluster) {
			t.endHandover(h, GroupReport{Restarted: true})
		}
	}
	for _, g := range t.Groups() {
		t.placeGroup(g.Name, cluster, false)
	}
}
