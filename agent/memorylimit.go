package agent

import (
	"math"
	"os"
	"path"
	"runtime/debug"
	"strconv"
	"strings"

	"github.com/framedb/framedb/agent/config"
)

// memoryBounds holds the memory limits of this process in bytes. math.MaxInt64 means no limit.
type memoryBounds struct {
	process int64 // of the cgroup
	heap    int64 // GOMEMLIMIT
}

// heapOrHalf returns the limit of the heap, or half of the process limit without GOMEMLIMIT.
func (m memoryBounds) heapOrHalf() int64 {
	if m.heap == math.MaxInt64 {
		return m.process / 2
	}
	return m.heap
}

// sharedMemoryLimit caps wanted at half of the memory that the process may use outside its
// heap. It returns 0 if that is too little. Without GOMEMLIMIT it assumes that the heap
// takes half of the process limit.
func sharedMemoryLimit(wanted int64, m memoryBounds) int64 {
	if m.process < math.MaxInt64 {
		wanted = min(wanted, (m.process-m.heapOrHalf())/2)
	}
	if wanted < config.MinSharedMemory {
		return 0
	}
	return wanted
}

func memoryLimits() memoryBounds {
	groups, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		groups = nil
	}
	return memoryBounds{process: cgroupLimit(string(groups), os.ReadFile), heap: debug.SetMemoryLimit(-1)}
}

// cgroupLimit returns the lowest memory limit of a process's cgroups and their ancestors.
// groups is the content of /proc/<pid>/cgroup.
func cgroupLimit(groups string, read func(string) ([]byte, error)) int64 {
	limit := int64(math.MaxInt64)
	for line := range strings.Lines(groups) {
		parts := strings.SplitN(strings.TrimSpace(line), ":", 3) // number, controllers, path
		if len(parts) < 3 {
			continue
		}
		root, file := "/sys/fs/cgroup", "memory.max"
		if parts[1] == "memory" { // version 1
			root, file = "/sys/fs/cgroup/memory", "memory.limit_in_bytes"
		} else if parts[1] != "" {
			continue
		}
		// In a container the path may be the host's, while the mount starts at the container's own
		// group.
		for group := path.Join("/", parts[2]); ; group = path.Dir(group) {
			if text, err := read(path.Join(root, group, file)); err == nil {
				if n, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64); err == nil {
					limit = min(limit, n)
				}
			}
			if group == "/" {
				break
			}
		}
	}
	if limit > 1<<60 { // version 1 reports "unlimited" as a huge number
		return math.MaxInt64
	}
	return limit
}
