package keeper

import (
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/groupstore"
	"github.com/framedb/framedb/internal/testkit/polltest"
	"github.com/framedb/framedb/raftstore/state"
)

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

// The owner announces the frames that were restored or written while it was down.
func TestKeeperSubscribesBeforeItAnnounces(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	fx.create(100, "cam-*")
	fx.newReconciler()()
	fx.must(fx.rdb.FlushAll(t.Context()).Err())
	fx.write("cam-1", 1, span(1, 9)...)
	fx.runKeeper()
	fx.await("g", "all are announced", func(s groupstore.GroupSource) bool { return s.Waiting == 9 })
	c := fx.join(recorder("cam-*"))
	defer c.Close(false)
	if first, second := fx.want(c, 1), fx.want(c, span(2, 9)...); !first.Restarted || second.Restarted {
		t.Errorf("got %+v, then %+v", first, second)
	}
}

func TestKeeperRestoresSubscriptions(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	fx.create(100, "cam-*")
	reconcile := fx.newReconciler()
	reconcile()
	fx.must(fx.rdb.FlushAll(t.Context()).Err())
	fx.put("cam-1", 1, 2, 3)
	reconcile()
	fx.awaitRecord("[cam-*] [c1]")
	c := fx.join(recorder("cam-*"))
	defer c.Close(false)
	if f := fx.want(c, 3); f.Dropped != 2 || !f.Restarted {
		t.Errorf("got %+v", f)
	}
}

func TestGroupsEndAfterTheLastSourceIsUnmapped(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	c := fx.join(wire.Consume{Sources: []string{"cam-1"}, KeepLast: 100})
	fx.put("cam-1", 1, 2, 3)
	fx.do(state.RemoveMapping{Source: "cam-1", NodeTag: "t1"})
	c.Close(false)
	fx.runKeeper()
	fx.awaitKeys("framedb:group:*", 0)
}
