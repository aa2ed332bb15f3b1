package doctor

import (
	"bytes"
	"os"
	"slices"
	"strconv"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy/process"
)

// memoryFacts holds the local kernel's memory settings.
type memoryFacts struct {
	err        error
	overcommit int   // vm.overcommit_memory
	total      int64 // physical memory in bytes
}

const overcommitFile = "/proc/sys/vm/overcommit_memory"

func inspectMemory() *memoryFacts {
	m := memoryFacts{total: process.MachineMemory()}
	text, err := os.ReadFile(overcommitFile)
	if err == nil {
		m.overcommit, err = strconv.Atoi(string(bytes.TrimSpace(text)))
	}
	m.err = err
	return &m
}

// alwaysOvercommit is the vm.overcommit_memory with which a fork never fails for
// want of memory.
const alwaysOvercommit = 1

// memory checks that Redis can fork, which it does for a full sync of a replica and to
// rewrite its append-only file.
func (r *report) memory(f *facts) {
	m := f.memory
	switch {
	case m == nil:
		r.unknown(CheckMemory, "run framedb doctor on that node", "the memory settings can only be checked on node %s", f.status.Node)
		return
	case m.err != nil:
		r.unknown(CheckMemory, "read "+overcommitFile+" yourself: it should be 1", "%s", m.err)
		return
	}
	for _, c := range f.status.Clusters {
		if f.runsHere(&c) && m.mayNotFork(&c.ClusterSpec) {
			r.problem(CheckMemory, "sysctl -w vm.overcommit_memory=1, and write the setting into a file of /etc/sysctl.d",
				"vm.overcommit_memory is %d: Redis of cluster %s may fail to fork, so that it cannot sync replicas or rewrite its append-only file", m.overcommit, c.Name)
			return // the remedy is the same for all clusters
		}
	}
	if r.clean(CheckMemory) {
		r.ok(CheckMemory, "Redis can fork, with vm.overcommit_memory %d, and every cluster has a memory limit", m.overcommit)
	}
}

// runsHere reports whether the responding agent's node carries the cluster's tag.
func (f *facts) runsHere(c *wire.Cluster) bool {
	return slices.ContainsFunc(f.status.Members, func(m wire.Member) bool {
		return m.Name == f.status.Node && slices.Contains(m.Tags, c.NodeTag)
	})
}

// mayNotFork reports whether a fork could fail. In mode 0 the kernel refuses obvious
// overcommits, such as copying a process that uses half of the memory. In mode 2 it counts
// every writable page.
func (m *memoryFacts) mayNotFork(c *wire.ClusterSpec) bool {
	if m.overcommit == alwaysOvercommit || c.Replicas < 2 && !c.Backup {
		return false
	}
	return m.overcommit != 0 || c.MaxMemory == 0 || c.MaxMemory > m.total/2
}
