package placement

import (
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

// CheckTag refuses a cluster of another tag as the store would, but with the remedy.
//
// Errors: ErrConflict, with Field "cluster".
func CheckTag(v *state.View, tag wire.NodeTag, name wire.ClusterName) error {
	c, exists := v.Cluster(name)
	if !exists || c.NodeTag == tag || c.Status.Phase == wire.PhaseRemoving {
		return nil
	}

	return wire.InField("cluster", wire.Errorf(wire.CodeConflict,
		"cluster %q is on node tag %q, not %q: choose a cluster of %[3]s from framedb cluster list, or map the source on %[2]s",
		name, c.NodeTag, tag))
}

// CheckMove refuses a move to another tag, and that of a placed source to a node that is down,
// drained or unwell. It leaves all other faults to the store.
//
// Errors: ErrConflict, with Field "cluster".
func (p *Planner) CheckMove(v *state.View, source wire.SourceID, tag wire.NodeTag, to wire.ClusterName) error {
	m, mapped := v.Mapping(source, tag)
	c, exists := v.Cluster(to)
	if !mapped || !exists || m.Stage != nil || m.Cluster == to {
		return nil
	}
	if err := CheckTag(v, tag, to); err != nil {
		return err
	}

	n, registered := v.Node(nodeOf(c))
	if !m.Placed || !registered || !StaysOnNode(c, p.nodeBound) {
		return nil
	}

	switch f := p.fleet(v); {
	case !f.alive[n.Name]:
		return wire.InField("cluster", wire.Errorf(wire.CodeConflict,
			"%s is on node %s, which does not answer: choose another cluster, or start that node first", to, n.Name))
	case n.Draining:
		return wire.InField("cluster", wire.Errorf(wire.CodeConflict,
			"%s is on node %s, which is drained: choose another cluster, or run framedb node drain %[2]s --undo", to, n.Name))
	case c.Status.Phase == wire.PhaseDegraded && !f.hasMaster(c):
		return wire.InField("cluster", wire.Errorf(wire.CodeConflict,
			"%s has no master that answers: choose another cluster, or see framedb cluster info %[1]s", to))
	case f.verdict.Unwell[to] != "":
		return wire.InField("cluster", wire.Errorf(wire.CodeConflict,
			"%s gets no sources, because %s: choose another cluster, or repair node %s first", to, f.verdict.Unwell[to], n.Name))
	}
	return nil
}
