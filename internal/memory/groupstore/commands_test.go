package groupstore_test

import (
	"fmt"
	"testing"

	"github.com/framedb/framedb/internal/memory/groupstore"
)

// The limits are the counts of library 6. They include the commands within functions.
func TestGroupCommandsPerFrameAreBounded(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name                       string
		keep, written, take, limit int
	}{
		{"one by one", 1, 1, 1, 49},
		{"with a drop", 1, 2, 1, 75},
		{"in a batch of eight", 100, 8, 8, 336},
	} {
		rdb, cluster := single(t) // whose Sentinel cannot run commands
		m := join(t, cluster, "g", "A", c.keep)
		var done []groupstore.Mark
		n := 0
		round := func() {
			for range c.written {
				n++
				write(t, cluster, source, n)
			}
			got, err := cluster.Deliver(t.Context(), m, groupstore.Demand{Frames: c.take, Most: 64, Done: done})
			if err != nil || len(got.List) != c.take {
				t.Fatalf("got %d frames, %v", len(got.List), err)
			}
			done = nil
			for _, d := range got.List {
				done = append(done, d.Mark)
			}
		}
		round()
		round()
		rdb.ConfigResetStat(t.Context())
		round()
		stats, commands := rdb.InfoMap(t.Context(), "commandstats").Val()["Commandstats"], 0
		for _, housekeeping := range []string{"config|resetstat", "info", "ping", "hello", "auth", "role"} {
			delete(stats, "cmdstat_"+housekeeping)
		}
		for _, line := range stats {
			calls := 0
			fmt.Sscanf(line, "calls=%d", &calls)
			commands += calls
		}
		if commands == 0 || commands > c.limit {
			t.Errorf("%s: %d commands, want at most %d: %v", c.name, commands, c.limit, stats)
		}
	}
}
