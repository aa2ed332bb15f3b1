package agent

import (
	"fmt"
	"slices"

	"github.com/framedb/framedb/agent/internal/config"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/findings"
	"github.com/framedb/framedb/internal/fleet/maxmemory"
	"github.com/framedb/framedb/raftstore/state"
)

// memoryNoise is the fraction of its memory, as a divisor, by which a node may differ between two boots.
const memoryNoise = 64

// followingMaxMemory returns the new default max_memory of the clusters on a node whose memory differs
// from the registered one. Pods do not follow, because they have limits of their own, and would restart.
func followingMaxMemory(v *state.View, self *wire.Node) map[wire.ClusterName]int64 {
	before, registered := v.Node(self.Name)
	if !registered || before.Memory == 0 || self.Memory == 0 || self.Driver == config.KubernetesDriver {
		return nil
	}

	growth := self.Memory - before.Memory
	if max(growth, -growth) < before.Memory/memoryNoise {
		return nil
	}

	limits := map[wire.ClusterName]int64{}
	for _, c := range v.Clusters() {
		members := membersOn(c, self.Name)
		if !c.MaxMemoryDefault || members == 0 {
			continue
		}

		// Redis evicts down to a lower limit at once, and nobody counts those frames. Only a kill is worse.
		if growth < 0 && c.MaxMemoryPolicy != "noeviction" && c.MaxMemory <= self.Memory/2/members {
			continue
		}

		// More memory must not lower a limit, though the tag may have got a smaller node meanwhile.
		limit := maxmemory.Default(&c.ClusterSpec, possibleNodes(v, c, self))
		if (growth > 0) == (limit > c.MaxMemory) {
			limits[c.Name] = limit
		}
	}
	return limits
}

// possibleNodes returns self, and the other nodes of known memory that may run the cluster.
func possibleNodes(v *state.View, c *wire.Cluster, self *wire.Node) []*wire.Node {
	nodes := []*wire.Node{self}
	for _, n := range v.NodesWithTag(c.NodeTag) {
		if c.Node == "" && n.Name != self.Name && n.Memory > 0 {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// membersOn returns how many members of a cluster run as processes on a node.
func membersOn(c *wire.Cluster, node wire.NodeName) int64 {
	switch {
	case c.AcrossNodes && slices.Contains(c.Placement, node):
		return 1
	case !c.AcrossNodes && c.Status.Owner == node:
		return int64(c.Replicas)
	}
	return 0
}

// maxMemoryFindings reports the clusters whose members would be killed before they are full.
func maxMemoryFindings(v *state.View, node wire.NodeName) (list []wire.Finding) {
	self, registered := v.Node(node)
	if !registered || self.Memory == 0 || self.Driver == config.KubernetesDriver {
		return nil
	}

	for _, c := range v.Clusters() {
		// The agent, ffmpeg and the databases need some of the memory too.
		members := membersOn(c, node)
		if members == 0 || c.MaxMemory <= self.Memory/10*9/members {
			continue
		}

		fitting := maxmemory.Default(&c.ClusterSpec, []*wire.Node{self})
		list = append(list, wire.Finding{Grade: wire.GradeWarning, Check: findings.Memory, Node: node, Cluster: c.Name,
			What: fmt.Sprintf("cluster %s has %s with a max_memory of %d MiB on node %s, which has %d MiB: Redis would be killed before it is full",
				c.Name, findings.Count(int(members), "member"), c.MaxMemory>>20, node, self.Memory>>20),
			Remedy:  "Lower max_memory, or give the node or its container more memory.",
			Command: fmt.Sprintf("framedb cluster update %s --max-memory %dMiB", c.Name, fitting>>20)})
	}
	return list
}
