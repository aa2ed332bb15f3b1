package control

import (
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/eachnode"
	"github.com/framedb/framedb/raftstore/state"
)

// LocalHint ends the refusal of a set's name.
const LocalHint = "For objects, --local chooses this node's member, as do local=True in Python and LocalMember in Go"

// RefuseAnySet is like RefuseSet, and also refuses the prefix of the clusters that --each-node has created.
// An instance may have the name of such a prefix, so call it only for a name without an instance.
func RefuseAnySet(v *state.View, id wire.FrameDBID) error {
	if err := RefuseSet(v, id); err != nil {
		return err
	}

	members := MembersOf(v, id)
	if members == nil {
		return nil
	}

	e := wire.Errorf(wire.CodeNotFound, "%q is the prefix of a cluster on each node: name one, such as %s. %s", id, members[0].ID, LocalHint)
	e.Field = "framedb_id"
	return e
}

// MembersOf returns the buckets of a set, or else the clusters that --each-node has created with this
// prefix. It leaves out those that are being removed.
func MembersOf(v *state.View, name wire.FrameDBID) (members []wire.SetMember) {
	for _, p := range v.BucketsOf(name) {
		if p.Status.Phase != wire.PhaseRemoving {
			isAdopted := p.ID != eachnode.BucketName(name, p.Bodies.Node, "") && p.ID != eachnode.BucketName(name, p.Bodies.Node, wire.EngineTiDB)
			members = append(members, wire.SetMember{ID: p.ID, Node: p.Bodies.Node, Adopted: isAdopted})
		}
	}
	if members != nil {
		return members
	}

	// No row records the prefix of such clusters, so their names and nodes must show it.
	for _, c := range v.Clusters() {
		if c.Node != "" && c.Name == eachnode.Name(wire.ClusterName(name), c.Node) && c.Status.Phase != wire.PhaseRemoving {
			members = append(members, wire.SetMember{ID: wire.FrameDBID(c.Name), Node: c.Node})
		}
	}
	return members
}
