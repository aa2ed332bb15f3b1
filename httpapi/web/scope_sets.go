package web

import (
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/eachnode"
	"github.com/framedb/framedb/raftstore/state"
)

// setOf returns the set of which an instance is a member, or "".
func (t *Tokens) setOf(id wire.FrameDBID) wire.FrameDBID {
	store := t.store.Load()
	if store == nil {
		return ""
	}

	v := store.View()
	if p, found := v.Persistent(id); found && p.Bodies != nil {
		return p.Bodies.Set
	}
	if c, found := v.Cluster(wire.ClusterName(id)); found && c.Node != "" {
		return prefixOf(v, c)
	}
	return ""
}

// prefixOf returns the prefix with which --each-node has created a cluster, or "". No row records the
// prefix, so the cluster's name and node must show it.
func prefixOf(v *state.View, c *wire.Cluster) wire.FrameDBID {
	for name := string(c.Name); strings.Contains(name, "-"); {
		name = name[:strings.LastIndex(name, "-")]

		// A token for an instance of that name is not meant for these clusters.
		_, isCluster := v.Cluster(wire.ClusterName(name))
		_, isPersistent := v.Persistent(wire.FrameDBID(name))
		if !isCluster && !isPersistent && eachnode.Name(wire.ClusterName(name), c.Node) == c.Name {
			return wire.FrameDBID(name)
		}
	}
	return ""
}
