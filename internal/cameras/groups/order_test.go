package groups

import (
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/test/testkit"
)

// wantNumber takes and keeps a frame of any source, and returns its ID.
func (fx *fixture) wantNumber(c *Consumer, want uint64) string {
	fx.t.Helper()
	got, err := c.Take(fx.t.Context(), Want{Frames: 1, Wait: time.Minute})
	fx.must(err)
	defer got.Release()

	if len(got.List) != 1 {
		fx.t.Fatalf("got no frame, want %d", want)
	}
	if key, _, _ := wire.ParseDataKey(got.List[0].Key); key.Number != want {
		fx.t.Fatalf("got frame %d, want %d", key.Number, want)
	}
	return got.List[0].ID
}

// overtakenWorker returns a worker of the pool d with the ID of frame 1, and a reader. Another worker has
// forwarded frame 2 and is gone.
func (fx *fixture) overtakenWorker() (slow *Consumer, id string, next *Consumer) {
	in := wire.Consume{Sources: []string{"cam-1"}, Group: "d", KeepLast: 10, Spread: true, Forward: true}
	slow, fast := fx.join(in), fx.join(in)
	defer fast.Close(false)
	next = fx.join(recorder("d.*"))
	fx.t.Cleanup(func() {
		slow.Close(false)
		next.Close(false)
	})

	fx.put("cam-1", 1, 2)
	id = fx.wantNumber(slow, 1)
	fx.must(fast.forward(fx.t.Context(), withMask(fx.wantNumber(fast, 2)), nil))
	return slow, id, next
}

// No Keeper runs, so frame 2 waits however long the test takes.
func TestPoolKeepsItsOrderAcrossAMove(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	slow, id, next := fx.overtakenWorker()
	second := fx.addCluster("c2", "t1", 1)
	second.moveSourceHere("cam-1")
	fx.newReconciler()()
	second.put("cam-1", 3)

	fx.must(slow.forward(t.Context(), withMask(id), nil))
	fx.must(slow.forward(t.Context(), withMask(fx.wantNumber(slow, 3)), nil))
	for n := range uint64(3) {
		fx.must(next.End(t.Context(), []string{fx.wantNumber(next, n+1)}, nil))
	}
}

func TestKeeperEndsTheWaitForAnOlderFrame(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	fx := newFixture(t, "cam-1")
	slow, id, next := fx.overtakenWorker()
	fx.runKeeper()
	fx.wantNumber(next, 2)

	fx.must(slow.forward(t.Context(), withMask(id), nil))
	fx.wantNumber(next, 1)
	fx.await("d", "the late frame is counted", func(s groupstore.GroupSource) bool { return s.OutOfOrder == 1 })
}
