package routing

import (
	"slices"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

// Change is a change of a mapping. Its payload is built from the latest state when it is
// sent.
type Change struct {
	Source  wire.SourceID
	NodeTag wire.NodeTag
	Command wire.RoutingCommand
}

// key identifies a mapping. Changes with the same key stay in order.
type key struct {
	source wire.SourceID
	tag    wire.NodeTag
}

func (c Change) key() key { return key{c.Source, c.NodeTag} }

// merge combines two consecutive unsent changes into one with the same effect.
func merge(first, second Change) Change {
	merged := second
	switch {
	case second.Command == wire.CommandRemove:
	case first.Command == wire.CommandAdd:
		merged.Command = wire.CommandAdd
	case first.Command == wire.CommandMetaUpdate && second.Command == wire.CommandMetaUpdate:
	default:
		merged.Command = wire.CommandUpdate
	}
	return merged
}

// changeOf converts a change of a mapping row, and returns the old and new cluster. ok is
// false if the change is irrelevant to writers.
func changeOf(row state.Change) (c Change, clusters []wire.ClusterName, ok bool) {
	before, _ := row.Before.(*wire.Mapping)
	after, _ := row.After.(*wire.Mapping)
	switch {
	case before == nil && after == nil:
		return c, nil, false
	case before == nil:
		return Change{after.Source, after.NodeTag, wire.CommandAdd}, []wire.ClusterName{after.Cluster}, true
	case after == nil:
		return Change{before.Source, before.NodeTag, wire.CommandRemove}, []wire.ClusterName{before.Cluster}, true
	case before.Cluster != after.Cluster:
		return Change{after.Source, after.NodeTag, wire.CommandUpdate}, []wire.ClusterName{before.Cluster, after.Cluster}, true
	}
	c = Change{after.Source, after.NodeTag, wire.CommandMetaUpdate}
	return c, []wire.ClusterName{after.Cluster}, string(before.Metadata) != string(after.Metadata)
}

// listeners appends to clusters the other clusters that the source writes to. The source's
// writers may be subscribed on any of them.
func listeners(v *state.View, s wire.SourceID, clusters []wire.ClusterName) []wire.ClusterName {
	for _, m := range v.MappingsOf(s) {
		if !slices.Contains(clusters, m.Cluster) {
			clusters = append(clusters, m.Cluster)
		}
	}
	return clusters
}
