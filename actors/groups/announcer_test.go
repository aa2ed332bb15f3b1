package groups

import (
	"fmt"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/framewrite"
	"github.com/framedb/framedb/internal/redismaster"
	"github.com/framedb/framedb/internal/testkit/polltest"
)

// newLane returns frames as ingestion passes them to StoreOnce.
func newLane(source wire.SourceID, announce bool, ttl time.Duration, numbers ...int) frames.Lane {
	l := frames.Lane{ID: string(source)}
	for _, n := range numbers {
		f := frame(source, n)
		one := frames.LaneFrame{
			Seq: frames.LaneSeq{N: uint64(n)}, Frame: f.String(), TTL: ttl, Announce: announce,
			Pairs: []frames.Pair{{Key: f.Count(), Value: []byte("1")}, {Key: f.Data("8x8"), Value: []byte("data " + f.String())}},
		}
		copy(one.Token[:], fmt.Sprint(n, source))
		l.Frames = append(l.Frames, one)
	}
	return l
}

func (fx *fixture) storeOnce(lanes ...frames.Lane) {
	fx.t.Helper()
	_, err := framewrite.StoreLanes(fx.t.Context(), (*redismaster.Client)(fx.cluster), lanes, framewrite.Options{Once: true})
	fx.must(err)
}

// calls returns how often the master has run a command, also from Lua.
func (fx *fixture) calls(command string) int {
	fx.t.Helper()
	stats, err := fx.rdb.Info(fx.t.Context(), "commandstats").Result()
	fx.must(err)
	match := regexp.MustCompile(`cmdstat_` + command + `:calls=(\d+)`).FindStringSubmatch(stats)
	if match == nil {
		return 0
	}
	n, _ := strconv.Atoi(match[1])
	return n
}

func TestStoreOnceAnnouncesWithoutKeeper(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	c := fx.join(wire.Consume{Sources: []string{"cam-1"}, KeepLast: 100})
	defer c.Close(false)
	fx.storeOnce(newLane("cam-1", true, 0, 1, 2))
	fx.storeOnce(newLane("cam-1", true, time.Hour, 2, 3)) // the first is a duplicate
	fx.must(fx.rdb.FunctionFlush(t.Context()).Err())
	fx.storeOnce(newLane("cam-1", true, 0, 4, 5))
	fx.storeOnce(newLane("cam-1", true, 0, 6))
	fx.want(c, span(1, 6)...)
	fx.awaitKeys("ref__*", 1) // the history holds the last frame
}

// A count from before the source had groups keeps all its references.
func TestStoreOnceKeepsCountsThatPredateGroups(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	c := fx.join(wire.Consume{Sources: []string{"cam-1"}, KeepLast: 100})
	defer c.Close(false)
	l := newLane("cam-1", true, 0, 1, 2, 3)
	l.Frames[0].LeastCount = 2
	fx.storeOnce(l)
	fx.want(c, 1, 2, 3)
	fx.awaitKeys("ref__*", 2)
	if count := fx.rdb.Get(t.Context(), frame("cam-1", 1).Count()).Val(); count != "1" {
		t.Errorf("the count of the older frame is %q, want 1", count)
	}
}

// Announcing begins with one PEXPIRETIME for each frame, so these count the attempts.
func TestKeeperSkipsAnnouncedFrames(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1", "cam-2")
	fx.runKeeper()
	c := fx.join(wire.Consume{Sources: []string{"cam-2"}, KeepLast: 100})
	fx.write("cam-2", 1, 1)
	fx.want(c, 1) // the Keeper follows both sources
	c.Close(false)
	fx.awaitKeys("framedb:group:*", 0)                                        // releasing the group's frames would count as well
	fx.must(fx.rdb.HSet(t.Context(), "framedb:groups:cam-1", "", 1000).Err()) // a history that drops nothing
	fx.must(fx.rdb.HSet(t.Context(), "framedb:groups:cam-2", "", 1000).Err())
	const batches = 20
	before := fx.calls("pexpiretime")
	for n := 2; n < 2+batches; n++ {
		ttl := time.Duration(n%2) * time.Hour
		fx.storeOnce(newLane("cam-1", true, ttl, n), newLane("cam-2", false, ttl, n)) // cam-2 is left to the Keeper
	}
	last := frame("cam-2", 1+batches).Count()
	polls := 0
	polltest.Until(t, "the Keeper announces the last frame", polltest.Holds(func() bool {
		polls++
		at, _ := fx.rdb.Do(t.Context(), "PEXPIRETIME", last).Int64()
		return at > 1e15
	}))
	if got := fx.calls("pexpiretime") - before - polls; got != 2*batches {
		t.Errorf("%d attempts to announce %d frames", got, 2*batches)
	}
}

func TestKeeperAnnouncesCountThatPrecedesData(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	c := fx.join(wire.Consume{Sources: []string{"cam-1"}, KeepLast: 100})
	defer c.Close(false)
	count := func(n int) { fx.must(fx.rdb.Set(t.Context(), frame("cam-1", n).Count(), 1, 0).Err()) }
	data := func(n int) {
		f := frame("cam-1", n)
		fx.must(fx.rdb.Set(t.Context(), f.Data("8x8"), "data "+f.String(), 0).Err())
	}
	count(1) // only the Keeper's scan sees this one
	fx.runKeeper()
	fx.write("cam-1", 1, 2)
	fx.want(c, 2)
	count(3)
	fx.write("cam-1", 1, 4)
	fx.want(c, 4)
	data(1)
	data(3)
	fx.want(c, 1, 3)
}

// Frames that were written while notifications were disabled are still found.
func TestAssemblerFindsFramesAfterDisabledNotifications(t *testing.T) {
	fx := newFixture(t, "cam-1")
	fx.runKeeper()
	c := fx.join(wire.Consume{Sources: []string{"cam-1"}, KeepLast: 10})
	defer c.Close(false)
	fx.write("cam-1", 1, 1)
	fx.take(c, 1)
	if err := fx.rdb.ConfigSet(t.Context(), "notify-keyspace-events", "").Err(); err != nil {
		t.Fatal(err)
	}
	fx.write("cam-1", 1, 2)
	if numbers, _ := fx.take(c, 1); numbers[0] != 2 {
		t.Errorf("got frame %d", numbers[0])
	}
}
