package groups

import (
	"crypto/rand"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/raftstore/state"
)

func TestFormerSessionYieldsOnClusterThatItReachesLate(t *testing.T) {
	t.Parallel()
	a := newFixture(t, "cam-1")
	fx := a.addCluster("c2", "t1", 1)
	slow, stale := a.hub("n1"), a.state.View()
	slow.cfg.View = func() *state.View { return stale }
	in := wire.Consume{Consumer: rand.Text(), Sources: []string{"cam-1"}, KeepLast: 100}
	former, _, err := slow.Open(t.Context(), in)
	a.must(err)
	defer former.Close(false)
	fx.moveSourceHere("cam-1")
	in.Resumed = true
	current, _, err := a.Open(t.Context(), in)
	a.must(err)
	defer current.Close(false)

	former.joinCluster("c2")
	testkit.Until(t, "the former session ends", testkit.Holds(func() bool { return former.ctx.Err() != nil }))
	fx.put("cam-1", 1)
	fx.want(current, 1)
}

func TestFormerSessionKeepsFramesOnClusterThatNewSessionHasNotReached(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	a := newFixture(t, "cam-1")
	fx := a.addCluster("c2", "t1", 1)
	fx.mapSource("cam-2", withGroups)
	former := a.join(recorder("cam-*"))
	fx.put("cam-2", 1, 2)
	_, ids := fx.take(former, 2)
	former.applyRequest(wire.ConsumeRequest{Ack: ids[:1]})

	current := groupstore.Consumer{Group: "g", ID: former.self.ID, Session: "new"}
	_, err := clusterpool.Groups(a.cluster).JoinGroup(t.Context(), groupstore.Join{Consumer: current, KeepLast: former.spec.KeepLast, For: time.Hour, Info: []byte(`{"session":"new"}`)})
	a.must(err)
	testkit.Until(t, "the former session ends", testkit.Holds(func() bool { return former.ctx.Err() != nil }))
	former.Close(false)
	g, err := clusterpool.Groups(fx.cluster).GroupState(t.Context(), "g")
	if a.must(err); g.Sources[0].Acknowledged != 1 || g.Sources[0].Pending != 1 {
		t.Errorf("got %+v, want one frame acknowledged and one pending", g.Sources[0])
	}
}

func TestNewSessionTakesOverOnClusterThatItReachesLate(t *testing.T) {
	t.Parallel()
	a := newFixture(t, "cam-1")
	fx := a.addCluster("c2", "t1", 1)
	current := a.join(recorder("cam-*"))
	defer current.Close(false)
	former := groupstore.Consumer{Group: "g", ID: current.self.ID, Session: "old"}
	_, err := clusterpool.Groups(fx.cluster).JoinGroup(t.Context(), groupstore.Join{
		Consumer: former, KeepLast: current.spec.KeepLast, For: time.Hour, Info: []byte(`{"session":"old","opened_us":1}`),
	})
	a.must(err)

	fx.moveSourceHere("cam-1")
	fx.put("cam-1", 1)
	fx.want(current, 1)
}
