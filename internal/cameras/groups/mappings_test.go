package groups

import (
	"crypto/rand"
	"fmt"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/raftstore/state"
)

func recorder(sources ...string) wire.Consume {
	return wire.Consume{Sources: sources, Group: "g", KeepLast: 100}
}

// remap maps a source to the fixture's cluster, as the API does.
func (fx *fixture) remap(source wire.SourceID) {
	fx.request(state.CreateMapping{Source: source, NodeTag: "t1", Cluster: fx.cluster.Name(), Metadata: []byte(withGroups)})
}

// loseFrames makes the consumer's group find that frames of cam-1 are gone.
func (fx *fixture) loseFrames(c *Consumer, numbers ...int) {
	fx.t.Helper()
	fx.put("cam-1", numbers...)
	for _, n := range numbers {
		fx.must(fx.rdb.Del(fx.t.Context(), frame("cam-1", n).Count()).Err())
	}
	fx.await(c.self.Group, "the loss is noticed", func(s groupstore.GroupSource) bool {
		_, err := c.Take(fx.t.Context(), Want{Frames: 1})
		return err == nil && s.Waiting == 0
	})
}

// expectNoReports fails the test if a frame reports anything.
func (fx *fixture) expectNoReports(f wire.ConsumedFrame) {
	fx.t.Helper()
	if f.Dropped != 0 || f.Restarted {
		fx.t.Errorf("got %+v", f)
	}
}

func TestGroupGetsSourceMappedWithoutConsumer(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	fx.join(recorder("cam-*")).Close(false)
	fx.remap("cam-1")
	fx.put("cam-1", span(1, 20)...)
	fx.runKeeper()
	fx.mapSource("cam-2", withGroups) // without the API's help
	fx.awaitKeys("framedb:groups:cam-2", 1)
	fx.put("cam-2", span(21, 40)...)
	for source, numbers := range map[string][]int{"cam-1": span(1, 20), "cam-2": span(21, 40)} {
		c := fx.join(recorder(source))
		fx.expectNoReports(fx.want(c, numbers...))
		c.Close(false)
	}
}

func TestGroupGetsFramesSpooledForEmptiedCluster(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	fx.join(recorder("cam-*")).Close(false)
	fx.newReconciler()()
	fx.must(fx.rdb.FlushAll(t.Context()).Err())
	fx.ingest("cam-1", span(1, 20)...)
	c := fx.join(recorder("cam-*"))
	defer c.Close(false)
	if f := fx.want(c, 1); f.Dropped != 0 || !f.Restarted {
		t.Errorf("got %+v", f)
	}
	fx.expectNoReports(fx.want(c, span(2, 20)...))
}

func TestUnusedSubscriptionEnds(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1", "cam-2")
	fx.join(recorder("cam-1", "cam-2")).Close(false)
	defer fx.join(recorder("cam-2")).Close(false)
	reconcile := fx.newReconciler()
	reconcile()
	fx.put("cam-1", span(1, 9)...)
	reconcile()
	fx.awaitKeys("ref__cam-1*", 9)
	fx.must(fx.rdb.HIncrBy(t.Context(), "framedb:subscriptions:g", "ends cam-1", -600_000).Err())
	reconcile()
	fx.put("cam-1", 10, 11)
	if waiting := fx.rdb.Keys(t.Context(), "ref__cam-1*").Val(); len(waiting) != 1 {
		t.Fatalf("%d frames are kept, want only the history", len(waiting))
	}
	reconcile()
	fx.awaitRecord("[cam-2] [c1]")
	fx.must(clusterpool.Groups(fx.cluster).SetHistory(t.Context(), "cam-1", 0)) // as if it was unmapped for a while
	fx.put("cam-1", 12)
	rejoined := fx.join(recorder("cam-1"))
	defer rejoined.Close(false)
	fx.put("cam-1", 13)
	if f := fx.want(rejoined, 13); f.Dropped != 12 {
		t.Errorf("the returning consumer got %+v", f)
	}
}

func TestGroupReadsSourceFromOnlyOneOfTwoClusters(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	fx.do(state.RegisterNode{Node: wire.Node{Name: "n2", Tags: []wire.NodeTag{"t2"}}})
	remote := fx.addCluster("c2", "t2", 1)
	fx.do(state.CreateMapping{Source: "cam-1", NodeTag: "t2", Metadata: []byte(withGroups)})
	in := recorder("cam-*")
	in.Consumer = rand.Text()
	first, _, err := fx.hub("n2").Open(t.Context(), in)
	fx.must(err)
	second := fx.join(in)
	defer second.Close(false)
	first.Close(false)
	fx.put("cam-1", 1)
	remote.put("cam-1", 2)
	if keys := fx.rdb.Keys(t.Context(), "framedb:waiting:g:*").Val(); len(keys) > 0 {
		t.Fatalf("the group also reads the second copy: %q", keys)
	}
	fx.want(second, 2)
}

// Each case changes where cam-1 is mapped, and writes frames 1 to 40 on the way.
func TestFramesStayInOrderAcrossRemapping(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	unmap := func(fx *fixture) { fx.request(state.RemoveMapping{Source: "cam-1", NodeTag: "t1"}) }
	for name, steps := range map[string]func(a, fx *fixture, subscribed func(*fixture)){
		"move and move back": func(a, fx *fixture, _ func(*fixture)) {
			for i, on := range []*fixture{a, fx, a, fx} {
				on.moveSourceHere("cam-1")
				on.put("cam-1", span(10*i+1, 10*i+10)...)
			}
		},
		"a writer follows late": func(a, fx *fixture, subscribed func(*fixture)) {
			fx.moveSourceHere("cam-1")
			subscribed(fx)
			a.put("cam-1", span(1, 30)...)
			fx.put("cam-1", span(31, 40)...)
		},
		"unmap": func(a, _ *fixture, _ func(*fixture)) {
			a.put("cam-1", span(1, 40)...)
			unmap(a)
		},
		"map again": func(a, fx *fixture, subscribed func(*fixture)) {
			a.put("cam-1", span(1, 20)...)
			unmap(a)
			fx.remap("cam-1")
			subscribed(fx)
			fx.put("cam-1", span(21, 40)...)
		},
		"empty a cluster": func(a, fx *fixture, subscribed func(*fixture)) {
			a.put("cam-1", span(1, 20)...)
			a.request(state.ReassignInstance{NodeTag: "t1", Cluster: "c1"})
			subscribed(fx)
			fx.put("cam-1", span(21, 40)...)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := newFixture(t, "cam-1")
			fx := a.addCluster("c2", "t1", 1)
			a.join(recorder("cam-1")).Close(false)
			private := a.join(wire.Consume{Sources: []string{"cam-*"}, KeepLast: 100})
			defer private.Close(false)
			steps(a, fx, func(on *fixture) {
				on.await(private.self.Group, "it follows", func(s groupstore.GroupSource) bool { return s.Owner != "" })
			})
			a.expectNoReports(a.want(private, span(1, 40)...))
			late := a.join(recorder("cam-1"))
			defer late.Close(false)
			a.expectNoReports(a.want(late, span(1, 40)...))
		})
	}
}

func TestRemovedClusterIsReported(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	for _, movedBefore := range []bool{false, true} {
		a := newFixture(t, "cam-1")
		fx := a.addCluster("c2", "t1", 1)
		a.join(recorder("cam-1")).Close(false)
		private := a.join(wire.Consume{Sources: []string{"cam-1"}, KeepLast: 100})
		defer private.Close(false)
		a.put("cam-1", 1, 2)
		if movedBefore {
			fx.moveSourceHere("cam-1")
		}
		a.request(state.RemoveCluster{Name: "c1"})
		a.do(state.PurgeCluster{Name: "c1"})
		testkit.Until(t, "the consumer has left the cluster", func() error {
			if memberships := private.memberships.List(); len(memberships) != 1 || memberships[0].Cluster() != fx.cluster {
				return fmt.Errorf("it has %d memberships", len(memberships))
			}
			return nil
		})
		testkit.Until(t, "the consumer has noted the restart", func() error {
			return fx.rdb.HGet(t.Context(), "framedb:group:"+string(private.self.Group), "xcam-1").Err()
		})
		fx.put("cam-1", 3, 4)
		late := a.join(recorder("cam-1"))
		defer late.Close(false)
		for _, c := range []*Consumer{private, late} {
			if f := fx.want(c, 3); !f.Restarted {
				t.Errorf("moved before: %v: group %s got %+v", movedBefore, c.self.Group, f)
			}
			fx.expectNoReports(fx.want(c, 4))
		}
	}
}

func TestDropCountFollowsMovedSource(t *testing.T) {
	t.Parallel()
	a := newFixture(t, "cam-1")
	fx := a.addCluster("c2", "t1", 1)
	c := a.join(wire.Consume{Sources: []string{"cam-1"}, KeepLast: 100})
	defer c.Close(false)
	a.loseFrames(c, 1, 2)
	fx.moveSourceHere("cam-1")
	fx.put("cam-1", 3)
	if f := fx.want(c, 3); f.Dropped != 2 {
		t.Errorf("got %+v", f)
	}
	a.moveSourceHere("cam-1")
	a.put("cam-1", 4)
	a.expectNoReports(a.want(c, 4))
}

func TestReturningGroupCountsMissedFramesAcrossMove(t *testing.T) {
	t.Parallel()
	a := newFixture(t, "cam-1")
	fx := a.addCluster("c2", "t1", 1)
	a.runKeeper()
	a.join(recorder("cam-1")).Close(false)
	a.awaitRecord("[cam-1] [c1]")
	a.put("cam-1", 1, 2)
	a.must(a.rdb.ZIncrBy(t.Context(), "framedb:ends", -600_000, "g").Err())
	a.event(wire.GroupEnded)
	a.awaitRecord("none")
	a.put("cam-1", 3)
	fx.moveSourceHere("cam-1")
	fx.put("cam-1", 4, 5)
	c := fx.join(recorder("cam-1"))
	defer c.Close(false)
	fx.put("cam-1", 6)
	if f := fx.want(c, 6); f.Dropped != 5 || !f.Restarted {
		t.Errorf("got %+v", f)
	}
}

// A frame on the former cluster goes first even after the new one has begun to deliver.
func TestLateFrameOnFormerClusterIsDeliveredFirst(t *testing.T) {
	t.Parallel()
	a := newFixture(t, "cam-1")
	fx := a.addCluster("c2", "t1", 1)
	c := a.join(recorder("cam-1"))
	defer c.Close(false)
	fx.moveSourceHere("cam-1")
	fx.put("cam-1", 1)
	fx.want(c, 1)
	fx.put("cam-1", span(21, 40)...)
	a.put("cam-1", span(2, 20)...)
	fx.await("g", "it is held back again", func(s groupstore.GroupSource) bool { return !s.Moved.IsZero() })
	fx.want(c, span(2, 40)...)
}
