package frames_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/framewrite"
	"github.com/framedb/framedb/internal/test/testkit"
)

func crop(i int) string { return fmt.Sprintf("%dx8", i+1) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// learnCrops makes the first n crops the known sizes of the source.
func learnCrops(t *testing.T, rdb *redis.Client, n int) {
	var known []string
	for i := range n {
		known = append(known, crop(i))
	}
	must(t, rdb.SAdd(t.Context(), "framedb:sizes:cam-1", known).Err())
}

func dropAll(n int) (batch []wire.Decrement) {
	for i := range n {
		batch = append(batch, drop(i, 1))
	}
	return batch
}

func wantOneDeletedEach(t *testing.T, results []wire.Decremented, n int) {
	t.Helper()
	if len(results) != n {
		t.Fatalf("got %d results, want %d", len(results), n)
	}
	for _, r := range results {
		if r != (wire.Decremented{Key: r.Key, Deleted: 1}) {
			t.Fatalf("got %+v, want one deleted key", r)
		}
	}
}

func wantNoKeys(t *testing.T, rdb *redis.Client, patterns ...string) {
	t.Helper()
	for _, pattern := range patterns {
		if left := rdb.Keys(t.Context(), pattern).Val(); len(left) > 0 {
			t.Errorf("%d keys are left, such as %s", len(left), left[0])
		}
	}
}

// countCommands runs f and returns the most commands that one function call executed,
// and the total. The slow log lists a function's commands next to its FCALL.
func countCommands(t *testing.T, rdb *redis.Client, f func()) (peak, total int) {
	must(t, rdb.Do(t.Context(), "CONFIG", "SET", "slowlog-log-slower-than", 0, "slowlog-max-len", 100_000).Err())
	f()
	log, err := rdb.SlowLogGet(t.Context(), -1).Result()
	must(t, err)
	n := 0
	for _, entry := range log {
		switch strings.ToUpper(entry.Args[0]) {
		case "PING", "INFO", "PUBLISH": // sent by Sentinel
			continue
		case "SPOP", "SCAN", "SSCAN": // sent between function calls
		case "FCALL":
			n = 0
		default:
			n++
		}
		peak, total = max(peak, n), total+1
	}
	return peak, total
}

func TestDecrementDeletesUnlistedSizesWithoutBlockingRedis(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	for name, tc := range map[string]struct {
		known    int
		size     func(int) string
		recorded bool
		total    int
	}{
		"one size":          {known: 1, size: func(int) string { return crop(0) }, total: 1100},
		"eight mixed sizes": {known: 8, size: func(i int) string { return crop(i % 8) }, total: 5000},
		"one size in use":   {known: 1000, size: oneSize, total: 5000},
		"recorded crops":    {known: 1000, size: crop, recorded: true, total: 5000},
		"unrecorded crops":  {known: 1000, size: crop, total: 5000},
	} {
		t.Run(name, func(t *testing.T) {
			rdb, c := single(t)
			learnCrops(t, rdb, tc.known)
			if lane := putNumbered(t, c, 1000, tc.size); tc.recorded {
				must(t, framewrite.LearnFrames(t.Context(), master(c), lane))
			}
			var results []wire.Decremented
			peak, total := countCommands(t, rdb, func() { results = mustDecrement(t, c, "t", dropAll(1000)...) })
			t.Logf("%d commands, at most %d in one call", total, peak)
			if peak < 1000 || peak > 1700 || total > tc.total {
				t.Errorf("want at most %d commands, and 1,000 to 1,700 in the longest call", tc.total)
			}
			if tc.recorded && statistic(t, rdb, "cmdstat_scan:calls=") > 0 {
				t.Error("scanned the database for frames with recorded sizes")
			}
			wantNoKeys(t, rdb, "*\\?*", "*:deferred")
			wantOneDeletedEach(t, results, 1000)
			wantOneDeletedEach(t, mustDecrement(t, c, "t", dropAll(1000)...), 1000)
			if ttl := rdb.TTL(t.Context(), tokenKeys(t, rdb)[0]).Val(); ttl <= 0 {
				t.Errorf("the token's TTL is %v", ttl)
			}
		})
	}
}

func TestSmallDecrementDoesNotScan(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	learnCrops(t, rdb, 20)
	putNumbered(t, c, 1000, func(i int) string { return crop(i % 20) })
	wantOneDeletedEach(t, mustDecrement(t, c, "", dropAll(3)...), 3)
	if scans := statistic(t, rdb, "cmdstat_scan:calls="); scans > 0 {
		t.Errorf("%d scans, want none", scans)
	}
}

func TestPurgeSurvivesLostReplies(t *testing.T) {
	t.Parallel()
	server, proxy, members := proxied(t)
	rdb, c := server.Client(), open(t, frames.Config{}, members)
	learnCrops(t, rdb, 300)
	mustDecrement(t, c, "", drop(0, 1)) // loads the library
	for i, command := range []string{"framedb_decrement", "SPOP", "framedb_purge"} {
		must(t, framewrite.LearnFrames(t.Context(), master(c), putNumbered(t, c, 300, crop)))
		proxy.LoseReplies(command, 1)
		wantOneDeletedEach(t, mustDecrement(t, c, fmt.Sprint(i), dropAll(300)...), 300)
		wantNoKeys(t, rdb, "*\\?*", "*:deferred")
	}
	if lost := proxy.Lost(); lost != 3 {
		t.Errorf("%d replies were lost, want 3", lost)
	}
}

func TestRetryFinishesAnInterruptedPurge(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	learnCrops(t, rdb, 20)
	putNumbered(t, c, 3, crop)
	must(t, rdb.Do(t.Context(), "ACL", "SETUSER", "default", "-spop").Err())
	want := []wire.Decremented{{Key: key(0).Count()}, {Key: key(1).Count()}, {Key: key(2).Count()}}
	wantResults(t, mustDecrement(t, c, "t", dropAll(3)...), want...)
	must(t, rdb.Do(t.Context(), "ACL", "SETUSER", "default", "+spop").Err())

	// Meanwhile, one key is reused for a new frame and one for an object.
	putFrame(t, c, 1, "1", crop(1))
	rdb.HSet(t.Context(), wire.ObjectPrefix+key(2).Data(crop(2)), "version", "x")
	want[0].Deleted = 1
	wantResults(t, mustDecrement(t, c, "t", dropAll(3)...), want...)
	wantKeys(t, rdb, 3, key(1).Count(), key(1).Data(crop(1)), key(2).Data(crop(2)))
}

func TestLeasesAndQueuesPurgeOnAFullRedis(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	learnCrops(t, rdb, 20)
	putNumbered(t, c, 4, crop)
	mustTake(t, c, "", "l", false, use(2, 1), use(3, 1))
	queued, _ := json.Marshal(wire.DecrementFrames{Decrements: dropAll(2)})
	rdb.LPush(t.Context(), listQueue.Key, queued)
	must(t, rdb.ConfigSet(t.Context(), "maxmemory", "1").Err())

	results, err := c.PutBack(t.Context(), "t", "l", []wire.Decrement{drop(0, 1), drop(2, 1)})
	must(t, err)
	wantResults(t, results, wire.Decremented{Key: key(0).Count(), Missing: true}, wire.Decremented{Key: key(2).Count(), Deleted: 1})
	if back, err := c.ReleaseLease(t.Context(), "l"); err != nil || back.Deleted != 1 {
		t.Errorf("ReleaseLease: %+v, %v", back, err)
	}
	entries, err := c.Waiting(t.Context(), listQueue, 1)
	must(t, err)
	settled, err := c.Settle(t.Context(), listQueue, entries[0], nil)
	must(t, err)
	wantOneDeletedEach(t, settled.Results, 2)
	wantNoKeys(t, rdb, "*\\?*", "*:deferred")
}
