package control

import (
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

// withDefaultMaxMemory sets the default max_memory of a new cluster: a quarter of its smallest node's
// memory, divided among the members on one node. If unread frames pile up, Redis then
// refuses writes before the machine runs out of memory. The cluster gets no limit if any
// agent has not registered its memory, because that agent may not know MaxMemoryDefault.
func withDefaultMaxMemory(v *state.View, spec wire.ClusterSpec) wire.ClusterSpec {
	spec.MaxMemoryDefault = false
	if spec.MaxMemory != 0 {
		return spec
	}
	for _, n := range v.Nodes() {
		if n.Memory == 0 {
			return spec
		}
	}
	nodes := v.NodesWithTag(spec.NodeTag)
	if node, found := v.Node(spec.Node); found {
		nodes = []*wire.Node{node}
	}
	if len(nodes) == 0 {
		return spec
	}
	smallest := nodes[0].Memory
	for _, n := range nodes {
		smallest = min(smallest, n.Memory)
	}
	together := int64(spec.Replicas) // processes are all on the owner's node
	if n := int64(len(nodes)); spec.AcrossNodes {
		together = 1
	} else if nodes[0].Driver == "kubernetes" {
		together = (together + n - 1) / n // pods are spread
	}
	spec.MaxMemory, spec.MaxMemoryDefault = max(smallest/4/together, minMaxMemory), true
	return spec
}

// minMaxMemory is the smallest valid max_memory.
const minMaxMemory = 1 << 20
