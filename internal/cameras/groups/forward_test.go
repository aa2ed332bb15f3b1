package groups

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/raftstore/state"
)

// holdingStage starts the stage d, and returns a function that forwards frame 1 of cam-1, which it holds.
func (fx *fixture) holdingStage() (forward func()) {
	stage := fx.join(wire.Consume{Sources: []string{"cam-1"}, Group: "d", KeepLast: 10, Forward: true})
	fx.t.Cleanup(func() { stage.Close(false) })
	fx.put("cam-1", 1, 2) // the history keeps only the second
	_, ids := fx.take(stage, 1)
	return func() {
		fx.t.Helper()
		fx.must(stage.forward(fx.t.Context(), &wire.Forward{ID: ids[0]}, nil))
	}
}

// wantForwarded checks that the consumer's next frame is the one of holdingStage.
func (fx *fixture) wantForwarded(c *Consumer) {
	fx.t.Helper()
	got, err := c.Take(fx.t.Context(), Want{Frames: 1, Wait: time.Minute})
	fx.must(err)
	defer got.Release()
	if len(got.List) != 1 || got.List[0].Key != frame("d.cam-1", 1).Data("8x8") || string(got.List[0].Data) != "data "+frame("cam-1", 1).String() {
		fx.t.Fatalf("got %+v, want the forwarded frame", got.List)
	}
}

func TestForwardLeavesTheFrameToOtherGroups(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	beside := fx.join(recorder("cam-1"))
	defer beside.Close(false)
	fx.holdingStage()()
	if fx.rdb.Exists(t.Context(), frame("cam-1", 1).Data("8x8")).Val() == 0 {
		t.Fatal("the stage has taken the data from the other group")
	}
	fx.want(beside, 1, 2)
}

// No Keeper runs, so only the stage can subscribe the next group.
func TestForwardSubscribesTheNextGroupFirst(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	fx.do(state.CreateGroup{CreateGroup: wire.CreateGroup{Name: "g", Sources: []string{"d.*"}, KeepLast: 10}})
	fx.holdingStage()()
	if n := fx.rdb.LLen(t.Context(), groupstore.WaitingKey("g", "d.cam-1")).Val(); n != 1 {
		t.Errorf("%d frames wait for the next group, want 1", n)
	}
}

func TestForwardReachesTheNextGroupLongAfterAMove(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	fx := newFixture(t, "cam-1")
	forward := fx.holdingStage()
	next := fx.join(recorder("d.*"))
	defer next.Close(false)
	fx.addCluster("c2", "t1", 1).moveSourceHere("cam-1")
	fx.newReconciler()()
	forward()
	if n := fx.rdb.LLen(t.Context(), groupstore.WaitingKey("g", "d.cam-1")).Val(); n != 1 {
		t.Fatalf("%d frames wait for the next group on the former cluster, want 1", n)
	}
	fx.wantForwarded(next)
}

// Readers and decrements that name no size find it among the known sizes of the source.
func TestForwardRecordsTheSizes(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	fx.holdingStage()()
	if got, err := fx.cluster.LikelySizes(t.Context(), frame("d.cam-1", 1)); !slices.Equal(got, []string{"8x8"}) {
		t.Errorf("the known sizes are %q, %v", got, err)
	}
	if ttl := fx.rdb.PTTL(t.Context(), "framedb:sizes:d.cam-1").Val(); ttl <= 0 {
		t.Errorf("the known sizes have the TTL %v", ttl)
	}
}

func TestStageBeginsOnlyWithALeaderAndReturnsWithoutOne(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	in := wire.Consume{Consumer: "0123456789abcdef", Sources: []string{"cam-1"}, Group: "d", KeepLast: 10, Forward: true}
	fx.state.Refuse(wire.ErrNoLeader)
	if _, _, err := fx.hub("node-1").Open(t.Context(), in); !errors.Is(err, wire.ErrUnavailable) || !strings.Contains(err.Error(), "leader") {
		t.Fatalf("got %v, want an error that the client retries", err)
	}
	fx.state.Refuse(nil)
	fx.join(in).Close(false)
	fx.state.Refuse(wire.ErrNoLeader)
	next := fx.join(recorder("d.cam-1"))
	defer next.Close(false)
	fx.holdingStage()()
	fx.wantForwarded(next)
}

func TestConsumerEndsWhenItsGroupBecomesAStage(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	c := fx.join(wire.Consume{Sources: []string{"cam-1"}, Group: "d"})
	defer c.Close(false)
	fx.do(state.CreateGroup{CreateGroup: wire.CreateGroup{Name: "d", Sources: []string{"cam-1"}, KeepLast: 1, Forward: true}})
	testkit.Until(t, "the consumer ends", testkit.Holds(func() bool { return c.ctx.Err() != nil }))
}
