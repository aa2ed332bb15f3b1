package keeper

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/framewrite"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/memory/redismaster"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/raftstore/state"
)

// newLane returns a frame as ingestion passes it to StoreOnce.
func newLane(source wire.SourceID, announce bool, ttl time.Duration, n int) frames.Lane {
	f := frame(source, n)
	one := frames.LaneFrame{
		Seq: frames.LaneSeq{N: uint64(n)}, Frame: f.String(), TTL: ttl, Announce: announce,
		Pairs: []frames.Pair{{Key: f.Count(), Value: []byte("1")}, {Key: f.Data("8x8"), Value: []byte("data")}},
	}
	copy(one.Token[:], fmt.Sprint(n, source))

	return frames.Lane{ID: string(source), Frames: []frames.LaneFrame{one}}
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

// Announcing begins with one PEXPIRETIME for each frame, so these count the attempts.
func TestKeeperSkipsAnnouncedFrames(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	for _, source := range []wire.SourceID{"cam-1", "cam-2"} { // with a history that drops nothing
		fx.do(state.CreateMapping{Source: source, NodeTag: "t1", Metadata: []byte(`{"groups":true,"ref_count":1,"history":1000}`)})
	}
	fx.runKeeper()
	c := fx.join("~own", "cam-2")
	fx.write("cam-2", 1)
	fx.want(c, 1) // the Keeper follows both sources
	fx.leave(c)
	fx.awaitNoGroups() // releasing the group's frames would count as well
	for _, source := range []wire.SourceID{"cam-1", "cam-2"} {
		testkit.Until(t, "the Keeper has set the history", testkit.Holds(func() bool {
			return fx.rdb.HGet(t.Context(), groupstore.GroupsKey(source), "").Val() == "1000"
		}))
	}

	const batches = 20
	before := fx.calls("pexpiretime")
	for n := 2; n < 2+batches; n++ {
		ttl := time.Duration(n%2) * time.Hour
		fx.storeOnce(newLane("cam-1", true, ttl, n), newLane("cam-2", false, ttl, n)) // cam-2 is left to the Keeper
	}
	last := frame("cam-2", 1+batches).Count()
	polls := 0
	testkit.Until(t, "the Keeper announces the last frame", testkit.Holds(func() bool {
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
	c := fx.join("~own", "cam-1")
	count := func(n int) { fx.must(fx.rdb.Set(t.Context(), frame("cam-1", n).Count(), 1, 0).Err()) }
	data := func(n int) {
		f := frame("cam-1", n)
		fx.must(fx.rdb.Set(t.Context(), f.Data("8x8"), "data "+f.String(), 0).Err())
	}
	count(1) // only the Keeper's scan sees this one
	fx.runKeeper()
	fx.write("cam-1", 2)
	fx.want(c, 2)
	count(3)
	fx.write("cam-1", 4)
	fx.want(c, 4)
	data(1)
	data(3)
	fx.want(c, 1, 3)
}

// Frames that were written while notifications were disabled are still found.
func TestAssemblerFindsFramesAfterDisabledNotifications(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	fx.runKeeper()
	c := fx.join("~own", "cam-1")
	fx.write("cam-1", 1)
	fx.want(c, 1)
	if err := fx.rdb.ConfigSet(t.Context(), "notify-keyspace-events", "").Err(); err != nil {
		t.Fatal(err)
	}
	fx.write("cam-1", 2)
	fx.want(c, 2)
}

// The owner announces the frames that were restored or written while it was down.
func TestKeeperSubscribesBeforeItAnnounces(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	fx.request(permanentGroup("cam-*"))
	fx.reconcile(fx.newReconciler(false), fx.state.View())
	fx.must(fx.rdb.FlushAll(t.Context()).Err())
	fx.write("cam-1", 1, 2, 3, 4, 5, 6, 7, 8, 9)
	fx.runKeeper()
	testkit.Until(t, "all are announced", testkit.Holds(func() bool {
		return fx.rdb.LLen(t.Context(), groupstore.WaitingKey("g", "cam-1")).Val() == 9
	}))
	c := fx.join("g")
	if first, second := fx.want(c, 1), fx.want(c, 2, 3, 4, 5, 6, 7, 8, 9); !first.Restarted || second.Restarted {
		t.Errorf("got %+v, then %+v", first, second)
	}
}

func TestKeeperRestoresSubscriptions(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	fx.request(permanentGroup("cam-*"))
	owner := fx.newReconciler(false)
	fx.reconcile(owner, fx.state.View())
	fx.must(fx.rdb.FlushAll(t.Context()).Err())
	fx.put("cam-1", 1, 2, 3)
	fx.reconcile(owner, fx.state.View())
	if g, _ := fx.state.View().Group("g"); len(g.Patterns) != 1 || !slices.Equal(g.Clusters, []wire.ClusterName{"c1"}) {
		t.Fatalf("got the record %+v, want its pattern and the cluster c1", g)
	}

	c := fx.join("g")
	if f := fx.want(c, 3); f.Dropped != 2 || !f.Restarted {
		t.Errorf("got %+v", f)
	}
}

func TestGroupsEndAfterTheLastSourceIsUnmapped(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	c := fx.join("~own", "cam-1")
	fx.put("cam-1", 1, 2, 3)
	fx.do(state.RemoveMapping{Source: "cam-1", NodeTag: "t1"})
	fx.leave(c)
	fx.runKeeper()
	fx.awaitNoGroups()
}
