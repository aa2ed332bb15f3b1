package control

import (
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/maxmemory"
	"github.com/framedb/framedb/raftstore/state"
)

// withDefaultMaxMemory sets the default max_memory of a new cluster. The cluster gets no limit if any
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
	spec.MaxMemory, spec.MaxMemoryDefault = maxmemory.Default(&spec, nodes), true
	return spec
}
