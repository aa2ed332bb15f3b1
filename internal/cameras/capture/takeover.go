package capture

import (
	"slices"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/routing/placement"
	"github.com/framedb/framedb/raftstore/state"
)

// couldBeTakenOver reports whether a leader could, unasked, give the camera of a source to another
// node than self, which runs it. It follows the steps of View.CameraNode.
func couldBeTakenOver(v *state.View, self wire.NodeName, source wire.SourceID) bool {
	row, found := v.Ingestion(source)
	if !found || row.Camera == nil || row.Camera.Node != "" {
		return false
	}

	// What has its data on this node keeps its owner.
	node, registered := v.Node(self)
	diskPins := registered && node.Driver == "process"

	if p, found := v.Persistent(row.Target); found {
		stays := p.InAgentPod() || (diskPins && p.External == nil && !p.Layout().HasCopies)
		return !stays && slices.ContainsFunc(v.Nodes(), func(n *wire.Node) bool { return n.Name != self && p.MayRunOn(n) })
	}

	mappings := v.MappingsOf(source)
	if len(mappings) == 0 {
		return false
	}
	c, found := v.Cluster(mappings[0].Cluster)
	if !found {
		return false
	}

	clusterStays := c.Node != "" || (diskPins && !c.AcrossNodes && !placement.MayBeEmptied(c, node.Ephemeral))
	return (mappings[0].Placed || !clusterStays) && anotherCarries(v, self, c.NodeTag)
}

func anotherCarries(v *state.View, self wire.NodeName, tag wire.NodeTag) bool {
	return slices.ContainsFunc(v.Nodes(), func(n *wire.Node) bool { return n.Name != self && n.Carries(tag) })
}
