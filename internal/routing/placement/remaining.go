package placement

import (
	"slices"
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/raftstore/state"
)

// Handover returns the RemainingWork of a node.
func (p *Planner) Handover(v *state.View, n *wire.Node) string {
	st := wire.Status{Driver: n.Driver, Members: p.members()}
	for _, c := range v.Clusters() {
		st.Clusters = append(st.Clusters, *c)
	}
	return RemainingWork(&st, n.Name)
}

// RemainingWork describes the work that a draining node still has to hand over. It returns "" if
// no other node could take any of it.
func RemainingWork(st *wire.Status, name wire.NodeName) string {
	// others reports whether another live node that is not draining satisfies match.
	others := func(match func(*wire.Member) bool) bool {
		return slices.ContainsFunc(st.Members, func(m wire.Member) bool {
			return m.Name != name && m.Alive && !m.Draining && match(&m)
		})
	}
	var parts []string
	var me wire.Member
	if i := slices.IndexFunc(st.Members, func(m wire.Member) bool { return m.Name == name }); i >= 0 {
		me = st.Members[i]
	}
	if me.Leader && others(func(m *wire.Member) bool { return m.Voter }) {
		parts = append(parts, "the leadership")
	}
	hasPermanent := slices.ContainsFunc(st.Members, func(m wire.Member) bool { return !m.Ephemeral && !m.Deleted && !m.Cordoned })
	if me.Voter && others(func(m *wire.Member) bool { return !m.Voter && (!m.Ephemeral || !hasPermanent) }) {
		parts = append(parts, "a vote")
	}
	movable := 0
	for _, c := range st.Clusters {
		if StaysOnNode(&c, IsNodeBound(st.Driver)) {
			continue
		}
		if c.Status.Owner == name && others(func(m *wire.Member) bool { return slices.Contains(m.Tags, c.NodeTag) }) {
			movable++
		}
	}
	if movable > 0 {
		parts = append(parts, findings.Count(movable, "cluster")+" that another agent can manage")
	}
	for _, c := range st.Clusters {
		spare := others(func(m *wire.Member) bool {
			return slices.Contains(m.Tags, c.NodeTag) && !slices.Contains(c.Placement, m.Name)
		})
		successor := others(func(m *wire.Member) bool { return slices.Contains(c.Placement, m.Name) })
		_, master, hasMaster := c.Status.Master.SplitMember()
		switch {
		case slices.Contains(c.Placement, name) && spare:
			parts = append(parts, "a member of cluster "+string(c.Name))
		case successor && hasMaster && master < len(c.Placement) && c.Placement[master] == name:
			parts = append(parts, "the master of cluster "+string(c.Name))
		}
	}
	return strings.Join(parts, " and ")
}
