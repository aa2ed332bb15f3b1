package process_test

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy/process"
)

const usedPorts = ".used-ports.json"

// leftIn lists a directory without the record of ports, which outlasts all servers.
func leftIn(dir string) ([]os.DirEntry, error) {
	entries, err := os.ReadDir(dir)
	return slices.DeleteFunc(entries, func(e os.DirEntry) bool { return strings.HasPrefix(e.Name(), usedPorts) }), err
}

func TestPortsOfRemovedMembersAreAvoided(t *testing.T) {
	fx := newFixture(t, func(c *process.Config) { c.AnyPort = false })
	used := map[int]bool{}
	create := func(name wire.ClusterName, replicas int) {
		t.Helper()
		fx.apply(name, specWithoutFailover(replicas))
		for _, m := range fx.observe(name) {
			for _, port := range []int{m.Redis.Port, m.Sentinel.Port} {
				if used[port] {
					t.Errorf("%s got the port %d, want one that no server has had", m.ID, port)
				}
				used[port] = true
			}
		}
	}

	// An agent before data format 10 leaves only what the Sentinels know.
	create("alpha", 2)
	fx.kill("alpha", fx.observe("alpha")[0].Sentinel)
	fx.apply("alpha", specWithoutFailover(2))
	fx.apply("alpha", specWithoutFailover(1))
	fx.removeFiles(usedPorts)
	fx.open()
	create("upgraded", 1)

	fx.must(fx.Remove(fx.ctx, "alpha"))
	create("at-once", 1)

	// The agent crashes in a removal, before it frees the ports.
	fx.killEverything("at-once")
	fx.removeFiles("at-once")
	fx.open()
	create("restarted", 1)
}
