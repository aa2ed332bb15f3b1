// Package maxmemory derives the default max_memory of a cluster from the memory of its nodes.
package maxmemory

import "github.com/framedb/framedb/client/wire"

// minimum is the smallest valid max_memory.
const minimum = 1 << 20

// Default returns a quarter of the smallest node's memory, divided among the members on one node. If
// unread frames pile up, Redis then refuses writes before the machine runs out of memory. The nodes
// are those that may run the cluster, and there must be one.
func Default(spec *wire.ClusterSpec, nodes []*wire.Node) int64 {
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

	return max(smallest/4/together, minimum)
}
