package frames_test

import (
	"context"
	"fmt"
	"maps"
	"strconv"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

// clock is a fake clock. It also advances on every reading.
type clock struct{ at time.Time }

func (c *clock) now() time.Time {
	c.at = c.at.Add(time.Microsecond)
	return c.at
}

func (c *clock) advance(d time.Duration) { c.at = c.at.Add(d) }

func newSweeper(c *frames.Cluster, cfg frames.SweepConfig) (*frames.Sweeper, *clock) {
	at := &clock{at: time.Unix(1e9, 0)}
	cfg.Now, cfg.Pause = at.now, time.Nanosecond
	return frames.NewSweeper(c, cfg), at
}

func mustSweep(t testing.TB, s *frames.Sweeper, rules map[wire.SourceID]frames.SourceRule) frames.Swept {
	t.Helper()
	swept, err := s.Round(t.Context(), rules)
	if err != nil {
		t.Fatalf("Round: %v", err)
	}
	return swept
}

func TestSweepDeletesOrphansAfterGracePeriod(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	putFrame(t, c, 1, "1", "8x8", "4x4")  // alive
	putFrame(t, c, 2, "0", "8x8", "4x4")  // an old client counted it down and died
	putFrame(t, c, 3, "5")                // evicted data
	putFrame(t, c, 4, "many")             // not an integer, so it is left alone
	putFrame(t, c, 5, "-1")               // DECR of a missing key
	put(t, c, key(6).Data("8x8"), "data") // its count is gone
	putFrame(t, c, 7, "0", "8x8")         // will change within the grace time
	foreign := []string{"ref__a", "x__1__8x8", "ref__a__b?1?1__1", "a__b?1?1__1__8x8", "cam?x?1__1__8x8", "cam?1?1__01__8x8",
		"cam?1?1__1__../8", "framedb:decr", "ref__cam?1?y__7", "cam?1?1__1__", "frame:cam001:00001"}
	for _, name := range foreign {
		put(t, c, name, "0")
	}
	rdb.RPush(t.Context(), "list?1?1__1__8x8", "x")
	rdb.HSet(t.Context(), "ref__hash?1?1__1", "x", "x")

	s, at := newSweeper(c, frames.SweepConfig{})
	first := mustSweep(t, s, nil)
	if n := first.Suspects; first.Unlinked != 0 || len(first.Found) != 0 || n[frames.LeftData] != 1 || n[frames.LeftCount] != 1 || n[frames.LeftSpent] != 3 {
		t.Errorf("the first round: %+v", first)
	}
	at.advance(frames.DefaultGrace - time.Second)
	if early := mustSweep(t, s, nil); early.Unlinked != 0 {
		t.Errorf("too early: %+v", early)
	}
	rdb.Decr(t.Context(), key(7).Count())
	at.advance(time.Second)
	last := mustSweep(t, s, nil)
	if want := map[frames.Leftover]int64{frames.LeftData: 1, frames.LeftCount: 1, frames.LeftSpent: 2}; last.Unlinked != 6 || !maps.Equal(last.Found, want) || last.Suspects[frames.LeftSpent] != 1 {
		t.Errorf("the last round: %+v", last)
	}
	wantKeys(t, rdb, 3, key(1).Count(), key(1).Data("8x8"), key(1).Data("4x4"))
	wantKeys(t, rdb, 0, key(2).Count(), key(2).Data("8x8"), key(2).Data("4x4"), key(3).Count(), key(5).Count(), key(6).Data("8x8"))
	wantKeys(t, rdb, 3, key(4).Count(), key(7).Count(), key(7).Data("8x8"))
	wantKeys(t, rdb, int64(len(foreign)+2), append(foreign, "list?1?1__1__8x8", "ref__hash?1?1__1")...)
	// The sweep has recorded the sizes that it found.
	wantResults(t, mustDecrement(t, c, "t", drop(1, 1)), wire.Decremented{Key: key(1).Count(), Deleted: 2})
}

func TestSweepDryRunOnlyReports(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	putFrame(t, c, 1, "0", "8x8")
	putFrame(t, c, 2, "1", "8x8")
	putFrame(t, c, 3, "1", "8x8")
	s, at := newSweeper(c, frames.SweepConfig{DryRun: true})
	rules := map[wire.SourceID]frames.SourceRule{source: {Keep: frames.Retention{Frames: 2}}}
	mustSweep(t, s, rules)
	at.advance(time.Hour)
	got := mustSweep(t, s, rules)
	if got.Found[frames.LeftSpent] != 1 || got.Unlinked != 0 || got.Sources[source].Retired != 1 {
		t.Errorf("got %+v", got)
	}
	wantKeys(t, rdb, 6, key(1).Count(), key(1).Data("8x8"), key(2).Count(), key(2).Data("8x8"), key(3).Count(), key(3).Data("8x8"))
}

func TestSweepKeepsKeysSeenOnlyOnce(t *testing.T) {
	t.Parallel()
	cluster := redistest.StartCluster(t, 1)
	c := open(t, frames.Config{}, cluster.Members("c1"))
	putFrame(t, c, 1, "0", "8x8")
	s, _ := newSweeper(c, frames.SweepConfig{Grace: time.Nanosecond})
	for round, want := range []int64{0, 2, 0} {
		if got := mustSweep(t, s, nil); got.Unlinked != want {
			t.Errorf("round %d: %+v", round, got)
		}
	}
}

// The sweep keeps a frame that was rewritten, has an unknown size, or whose key changed
// type.
func TestSweepKeepsRewrittenFrames(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	put(t, c, key(1).Data("8x8"), "data")
	putFrame(t, c, 2, "3")
	putFrame(t, c, 3, "0", "8x8")
	s, at := newSweeper(c, frames.SweepConfig{})
	mustSweep(t, s, nil)
	putFrame(t, c, 1, "2", "8x8")
	put(t, c, key(2).Data("odd"), "data")
	rdb.Del(t.Context(), key(3).Count())
	rdb.LPush(t.Context(), key(3).Count(), "0")
	at.advance(time.Hour)
	if got := mustSweep(t, s, nil); got.Unlinked != 0 || got.Found[frames.LeftCount] != 0 || got.Found[frames.LeftData] != 0 {
		t.Errorf("got %+v", got)
	}
	wantKeys(t, rdb, 6, key(1).Count(), key(1).Data("8x8"), key(2).Count(), key(2).Data("odd"), key(3).Count(), key(3).Data("8x8"))
}

// A scan may reach a count before the data key that reveals its size.
func TestSweepKeepsCountOfUnknownSize(t *testing.T) {
	t.Parallel()
	cluster := redistest.StartCluster(t, 1)
	c := open(t, frames.Config{}, cluster.Members("c1"))
	var fill []frames.Pair
	for n := range 2000 {
		fill = append(fill, frames.Pair{Key: fmt.Sprint("fill", n)})
	}
	if err := c.Put(t.Context(), fill, frames.PutOptions{}); err != nil {
		t.Fatal(err)
	}
	frame := func(i int) wire.FrameKey { return wire.NewFrameKey(wire.SourceID(fmt.Sprint("cam-", i)), 1, 1, 1) }
	for i := range 20 {
		put(t, c, frame(i).Count(), "1")
	}
	s, at := newSweeper(c, frames.SweepConfig{})
	if got := mustSweep(t, s, nil); got.Suspects[frames.LeftCount] != 20 {
		t.Errorf("got %+v", got)
	}
	for i := range 20 {
		put(t, c, frame(i).Data("odd"), "data")
	}
	at.advance(time.Hour)
	if got := mustSweep(t, s, nil); len(got.Found) != 0 || got.Unlinked != 0 {
		t.Errorf("got %+v", got)
	}
}

// The first round knows no sizes, and may reach a frame's data after its count.
func TestSweepFirstRoundWaitsForLaterData(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	var all []any
	for n := range 1000 { // some of them in another step than their data
		k := wire.NewFrameKey(wire.SourceID(fmt.Sprint("cam-", n)), 1, 1, 1)
		all = append(all, k.Count(), "1", k.Data("8x8"), "data")
	}
	if err := rdb.MSet(t.Context(), all...).Err(); err != nil {
		t.Fatal(err)
	}
	s, _ := newSweeper(c, frames.SweepConfig{DryRun: true})
	if got := mustSweep(t, s, nil); got.Suspects[frames.LeftCount] != 0 {
		t.Errorf("all are whole, and the round says %+v", got)
	}
}

func TestSweepToleratesConcurrentSweeperAndWriter(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	rdb, c := single(t)
	for n := range 3000 {
		putFrame(t, c, n, strconv.Itoa(n%2), "8x8", "4x4") // half of them spent
	}
	ctx, stop := context.WithCancel(t.Context())
	wrote := make(chan int)
	go func() {
		n := 3000
		for ; ctx.Err() == nil; n++ {
			pairs := []frames.Pair{{Key: key(n).Count(), Value: []byte("1")}, {Key: key(n).Data("8x8"), Value: []byte("x")}}
			if err := c.Put(context.Background(), pairs, frames.PutOptions{}); err != nil {
				t.Error(err)
			}
		}
		wrote <- n
	}()
	ended := make(chan int64)
	for range 2 {
		go func() {
			s, at := newSweeper(c, frames.SweepConfig{})
			n := int64(0)
			for range 3 {
				got, err := s.Round(context.Background(), nil)
				if err != nil {
					t.Error(err)
				}
				n += got.Unlinked
				at.advance(time.Hour)
			}
			ended <- n
		}()
	}
	both := <-ended + <-ended
	stop()
	n := <-wrote
	if both != 1500*3 {
		t.Errorf("%d keys were unlinked, want %d", both, 1500*3)
	}
	if left, want := rdb.DBSize(t.Context()).Val(), int64(1500*3+(n-3000)*2+1); left != want {
		t.Errorf("%d keys are left, want %d", left, want)
	}
}

func TestRetentionDeletesOldestFrames(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	rdb, c := single(t)
	sized := func(source wire.SourceID, restarts, n uint64, bytes int) {
		k := wire.NewFrameKey(source, 1, restarts, n)
		put(t, c, k.Count(), "9", k.Data("8x8"), string(make([]byte, bytes)), k.Data("4x4"), string(make([]byte, bytes)))
	}
	left := func(source wire.SourceID) int {
		return len(rdb.Keys(t.Context(), "ref__"+string(source)+"[?]*").Val())
	}
	for n := range uint64(300) {
		sized("age", 1, n, 1)
		sized("frames", 1+n/200, n%200, 1) // a writer that was restarted
		sized("bytes", 1, n, 500)
		sized("none", 1, n, 1)
	}
	rules := map[wire.SourceID]frames.SourceRule{
		"age":    {Keep: frames.Retention{Age: time.Minute}},
		"frames": {Keep: frames.Retention{Frames: 250}},
		"bytes":  {Keep: frames.Retention{Bytes: 100_500}},
		"none":   {Sizes: []string{"8x8"}},
		"empty":  {Keep: frames.Retention{Frames: 1}},
	}
	s, at := newSweeper(c, frames.SweepConfig{})
	got := mustSweep(t, s, rules).Sources
	if want := (frames.Kept{Frames: 250, Bytes: 500, Retired: 50, RetiredBytes: 100}); got["frames"] != want {
		t.Errorf("by frames: %+v", got["frames"])
	}
	if want := (frames.Kept{Frames: 100, Bytes: 100_000, Retired: 200, RetiredBytes: 200_000}); got["bytes"] != want {
		t.Errorf("by bytes: %+v", got["bytes"])
	}
	wantKeys(t, rdb, 0, wire.NewFrameKey("frames", 1, 1, 49).Count(), wire.NewFrameKey("frames", 1, 1, 49).Data("4x4"), wire.NewFrameKey("bytes", 1, 1, 199).Data("8x8"))
	wantKeys(t, rdb, 3, wire.NewFrameKey("frames", 1, 1, 50).Count(), wire.NewFrameKey("bytes", 1, 1, 200).Count(), wire.NewFrameKey("frames", 1, 2, 99).Data("8x8"))
	at.advance(50 * time.Second)
	for n := range uint64(10) {
		sized("age", 1, 1000+n, 1)
		sized("frames", 0, n, 1) // a writer whose counter went back: these are the newest
	}
	got = mustSweep(t, s, rules).Sources
	if got["age"].Retired != 0 || got["frames"].Retired != 10 {
		t.Errorf("the second round: %+v", got)
	}
	wantKeys(t, rdb, 1, wire.NewFrameKey("frames", 1, 0, 0).Count())
	at.advance(10 * time.Second)
	if got = mustSweep(t, s, rules).Sources; got["age"] != (frames.Kept{Frames: 10, Bytes: 20, Retired: 300, RetiredBytes: 600}) {
		t.Errorf("by age: %+v", got["age"])
	}
	if left("age") != 10 || left("frames") != 250 || left("bytes") != 100 || left("none") != 300 {
		t.Errorf("left are %d, %d, %d, %d", left("age"), left("frames"), left("bytes"), left("none"))
	}
}

// A sweep that loses its master restarts or fails, but deletes no live frame.
func TestSweepKeepsLiveFramesAfterMasterLoss(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	_, proxy, members := proxied(t)
	c := open(t, frames.Config{}, members)
	for n := range 2000 {
		putFrame(t, c, n, "1", "8x8")
	}
	s, at := newSweeper(c, frames.SweepConfig{})
	for i := range 4 {
		proxy.LoseReplies([]string{"SCAN", "MGET"}[i%2], 1)
		if got := mustSweep(t, s, nil); got.Unlinked != 0 || got.Keys < 4000 || got.Keys > 4100 {
			t.Errorf("round %d: %+v", i, got)
		}
		at.advance(time.Hour)
	}
	if proxy.Lost() < 4 {
		t.Errorf("%d answers were lost: the test is none", proxy.Lost())
	}
}

// The master dies after a replica has received only the earlier changes to a lease.
func TestFailoverKeepsLeaseAndCountsConsistent(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	cluster := redistest.StartCluster(t, 3)
	c := open(t, frames.Config{}, cluster.Members("c1"))
	for n := range 50 {
		putFrame(t, c, n, "10", "8x8")
	}
	for n := range 25 {
		mustTake(t, c, fmt.Sprint("t", n), "l", true, use(n, 2))
	}
	was := cluster.Master()
	must(t, c.Put(t.Context(), []frames.Pair{{Key: "fence"}}, frames.PutOptions{Replicas: 2, ReplicaTimeout: time.Minute}))
	taken := make(chan error, 1)
	go func() {
		for n := 25; n < 50; n++ {
			u := frames.Take{Lease: "l", For: time.Hour, Uses: []frames.Use{use(n, 2)}, Add: true}
			if _, err := c.TakeLease(context.Background(), wire.RequestID(fmt.Sprint("t", n)), u); err != nil {
				taken <- err
				return
			}
		}
		taken <- nil
	}()
	was.Kill()
	if err := <-taken; err != nil {
		t.Fatal(err)
	}

	// Sentinel closes a server's connections each time that it configures it, also after a promotion.
	rdb := redis.NewClient(&redis.Options{Addr: cluster.Master().Addr(), Password: redistest.Password, Protocol: 2})
	defer rdb.Close()
	must(t, rdb.ZAddXX(t.Context(), "framedb:leases", redis.Z{Score: 1, Member: "l"}).Err())
	for {
		back, err := c.LapseLease(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if back.Lease == "" {
			break
		}
	}
	for n := range 50 {
		wantCount(t, rdb, n, "10") // every added reference was released
	}
	for n := range 25 { // and the tokens are still known
		got := mustTake(t, c, fmt.Sprint("t", n), "l", true, use(n, 2))
		if got[0].Count != 12 {
			t.Errorf("the answer to take %d is %+v", n, got)
		}
		wantCount(t, rdb, n, "10")
	}
}

func TestSweepWorksOnFullRedis(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	orphan := key(1).Data("8x8")
	put(t, c, orphan, "data")
	if err := rdb.ConfigSet(t.Context(), "maxmemory", "1").Err(); err != nil {
		t.Fatal(err)
	}
	s, clock := newSweeper(c, frames.SweepConfig{})
	mustSweep(t, s, nil)
	clock.advance(2 * frames.DefaultGrace)
	mustSweep(t, s, nil)
	if n, err := rdb.Exists(t.Context(), orphan).Result(); n != 0 || err != nil {
		t.Errorf("%d orphans are left, %v", n, err)
	}
}
