package agent

import (
	"errors"
	"io/fs"
	"math"
	"os"
	"regexp"
	"strconv"
	"testing"

	"github.com/framedb/framedb/actors/ingest"
	"github.com/framedb/framedb/agent/config"
)

const mib = 1 << 20

func TestSharedMemoryAndHeapFitMemoryLimit(t *testing.T) {
	for _, c := range []struct {
		name   string
		wanted int64
		limits memoryBounds
		want   int64
	}{
		{"no limit", 1024 * mib, memoryBounds{math.MaxInt64, math.MaxInt64}, 1024 * mib},
		{"the base manifest", 1024 * mib, memoryBounds{1024 * mib, 900 * mib}, 0},
		{"the production manifest", 1024 * mib, memoryBounds{2048 * mib, 1800 * mib}, 124 * mib},
		{"a larger limit", 1024 * mib, memoryBounds{4096 * mib, 1800 * mib}, 1024 * mib},
		{"less is wanted", 100 * mib, memoryBounds{4096 * mib, 1800 * mib}, 100 * mib},
		{"a heap without limit", 1024 * mib, memoryBounds{1024 * mib, math.MaxInt64}, 256 * mib},
		{"a heap that may take more than there is", 1024 * mib, memoryBounds{1024 * mib, 2048 * mib}, 0},
		{"none is wanted", 0, memoryBounds{math.MaxInt64, math.MaxInt64}, 0},
	} {
		if got := sharedMemoryLimit(c.wanted, c.limits); got != c.want {
			t.Errorf("%s: %d MiB, want %d", c.name, got/mib, c.want/mib)
		}
	}
}

func TestCgroupMemoryLimitIsRead(t *testing.T) {
	const v1Unlimited = "9223372036854771712\n"
	for _, c := range []struct {
		name, groups string
		files        map[string]string
		want         int64
	}{
		{"a container, version 2", "0::/\n", map[string]string{"/sys/fs/cgroup/memory.max": "1073741824\n"}, 1024 * mib},
		{"a group below one with a limit", "0::/a/b\n", map[string]string{
			"/sys/fs/cgroup/a/b/memory.max": "max\n", "/sys/fs/cgroup/a/memory.max": "1048576\n",
		}, mib},
		{"a container, version 1", "5:cpu:/x\n4:memory:/kubepods/pod1\n0::/\n", map[string]string{
			"/sys/fs/cgroup/memory/memory.limit_in_bytes": "1073741824\n",
		}, 1024 * mib},
		{"version 1 without a limit", "4:memory:/a\n", map[string]string{"/sys/fs/cgroup/memory/a/memory.limit_in_bytes": v1Unlimited}, math.MaxInt64},
		{"no cgroups", "", nil, math.MaxInt64},
		{"something else", "x\n0::\n", nil, math.MaxInt64},
	} {
		read := func(path string) ([]byte, error) {
			if text, ok := c.files[path]; ok {
				return []byte(text), nil
			}
			return nil, errors.Join(fs.ErrNotExist)
		}
		if got := cgroupLimit(c.groups, read); got != c.want {
			t.Errorf("%s: %d, want %d", c.name, got, c.want)
		}
	}
}

func TestManifestsReserveMemoryBeyondHeap(t *testing.T) {
	limits := regexp.MustCompile(`(?s)name: GOMEMLIMIT\s+value: (\d+)MiB.*limits:\s+memory: (\d+)Gi`)
	for _, file := range []string{"base/agent/daemonset.yaml", "overlays/production/agent.yaml"} {
		text, err := os.ReadFile("../deploy/kustomize/" + file)
		found := limits.FindStringSubmatch(string(text))
		if found == nil {
			t.Fatalf("%s has no memory limits: %v", file, err)
		}
		heap, _ := strconv.ParseInt(found[1], 10, 64)
		process, _ := strconv.ParseInt(found[2], 10, 64)
		m := memoryBounds{process: process << 30, heap: heap * mib}
		shared := sharedMemoryLimit(config.DefaultSharedMemory, m)
		if spare := m.process - m.heap - shared - ingest.DefaultMemoryBytes; shared == 0 || spare < 64*mib {
			t.Errorf("%s leaves %d MiB of shared memory and %d MiB to spare", file, shared/mib, spare/mib)
		}
	}
}
