package health

import (
	"fmt"
	"slices"

	"github.com/framedb/framedb/agent/config"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/memory/maxmemory"
	"github.com/framedb/framedb/raftstore/state"
)

// MembersOn returns how many members of a cluster run as processes on a node.
func MembersOn(c *wire.Cluster, node wire.NodeName) int64 {
	switch {
	case c.AcrossNodes:
		return int64(len(slices.DeleteFunc(slices.Clone(c.Placement), func(n wire.NodeName) bool { return n != node })))
	case c.Status.Owner == node:
		return int64(c.Replicas)
	}
	return 0
}

// MaxMemoryFindings reports the clusters whose members would be killed before they are full.
func MaxMemoryFindings(v *state.View, node wire.NodeName) (list []wire.Finding) {
	self, registered := v.Node(node)
	if !registered || self.Memory == 0 || self.Driver == config.KubernetesDriver {
		return nil
	}

	for _, c := range v.Clusters() {
		// The agent, ffmpeg and the databases need some of the memory too.
		members := MembersOn(c, node)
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

// memoryLowPercent is the share of a node's memory from which its clusters' use is reported.
const memoryLowPercent = 80

// residentDriver is a driver whose servers run on this machine.
type residentDriver interface {
	ResidentMemory() (int64, error)
}

// OvercommitFindings compares all clusters of this node together with its memory. Each default
// max_memory fits the node, but their sum need not.
func OvercommitFindings(v *state.View, node wire.NodeName, servers deploy.Driver) []wire.Finding {
	self, registered := v.Node(node)
	driver, isLocal := servers.(residentDriver)
	if !registered || !isLocal || self.Memory == 0 {
		return nil
	}
	clusters, limits := limitsOn(v, node)
	if clusters == 0 {
		return nil
	}

	var list []wire.Finding
	if clusters > 1 && limits > self.Memory {
		list = append(list, wire.Finding{Grade: wire.GradeWarning, Check: findings.Memory, Node: node, Notice: true,
			What: fmt.Sprintf("the max_memory of the members of %d clusters adds up to %d MiB on node %s, which has %d MiB",
				clusters, limits>>20, node, self.Memory>>20),
			Remedy:  "If they may fill at the same time, lower their limits, or the kernel kills a Redis.",
			Command: "framedb cluster list"})
	}

	if used, err := driver.ResidentMemory(); err == nil && used > self.Memory/100*memoryLowPercent {
		list = append(list, wire.Finding{Grade: wire.GradeWarning, Check: findings.Memory, Node: node,
			What: fmt.Sprintf("the clusters on node %s use %d MiB of its %d MiB: the kernel may soon kill a Redis",
				node, used>>20, self.Memory>>20),
			Remedy:  "Delete frames or objects and lower the clusters' max_memory, or give the node more memory.",
			Command: "framedb cluster list"})
	}
	return list
}

// limitsOn counts the clusters with processes on a node, and sums the max_memory of their members there.
func limitsOn(v *state.View, node wire.NodeName) (clusters int, limits int64) {
	for _, c := range v.Clusters() {
		if members := MembersOn(c, node); members > 0 {
			clusters++
			limits += members * c.MaxMemory
		}
	}
	return clusters, limits
}
