package groups

import (
	"crypto/rand"
	"fmt"
	"testing"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/testkit/polltest"
	"github.com/framedb/framedb/raftstore/state"
)

func recorder(sources ...string) wire.Consume {
	return wire.Consume{Sources: sources, Group: "g", KeepLast: 100}
}

// remap maps a source to the bed's cluster, as the API does.
func (b *fixture) remap(source wire.SourceID) {
	b.request(state.CreateMapping{Source: source, NodeTag: "t1", Cluster: b.cluster.Name(), Metadata: []byte(withGroups)})
}

// lose makes the consumer's group find that frames of cam-1 are gone.
func (b *fixture) lose(c *Consumer, numbers ...int) {
	b.t.Helper()
	b.put("cam-1", numbers...)
	for _, n := range numbers {
		b.must(b.rdb.Del(b.t.Context(), frame("cam-1", n).Count()).Err())
	}
	b.await(c.me.Group, "the loss is noticed", func(s frames.GroupSource) bool {
		_, err := c.Take(b.t.Context(), Want{Frames: 1})
		return err == nil && s.Waiting == 0
	})
}

// clean fails the test if a frame reports anything.
func (b *fixture) clean(f wire.ConsumedFrame) {
	b.t.Helper()
	if f.Dropped != 0 || f.Restarted {
		b.t.Errorf("got %+v", f)
	}
}

func TestGroupGetsSourceMappedWithoutConsumer(t *testing.T) {
	t.Parallel()
	b := newFixture(t)
	b.join(recorder("cam-*")).Close(false)
	b.remap("cam-1")
	b.put("cam-1", span(1, 20)...)
	b.keep()
	b.mapSource("cam-2", withGroups) // without the API's help
	b.awaitKeys("framedb:groups:cam-2", 1)
	b.put("cam-2", span(21, 40)...)
	for source, numbers := range map[string][]int{"cam-1": span(1, 20), "cam-2": span(21, 40)} {
		c := b.join(recorder(source))
		b.clean(b.want(c, numbers...))
		c.Close(false)
	}
}

func TestGroupGetsFramesSpooledForEmptiedCluster(t *testing.T) {
	t.Parallel()
	b := newFixture(t, "cam-1")
	b.join(recorder("cam-*")).Close(false)
	b.sourceReconciler()()
	b.must(b.rdb.FlushAll(t.Context()).Err())
	b.ingest("cam-1", span(1, 20)...)
	c := b.join(recorder("cam-*"))
	defer c.Close(false)
	if f := b.want(c, 1); f.Dropped != 0 || !f.Restarted {
		t.Errorf("got %+v", f)
	}
	b.clean(b.want(c, span(2, 20)...))
}

func TestUnusedSubscriptionEnds(t *testing.T) {
	t.Parallel()
	b := newFixture(t, "cam-1", "cam-2")
	b.join(recorder("cam-1", "cam-2")).Close(false)
	defer b.join(recorder("cam-2")).Close(false)
	take := b.sourceReconciler()
	take()
	b.put("cam-1", span(1, 9)...)
	take()
	b.awaitKeys("ref__cam-1*", 9)
	b.must(b.rdb.HIncrBy(t.Context(), "framedb:subscriptions:g", "ends cam-1", -600_000).Err())
	take()
	b.put("cam-1", 10, 11)
	if waiting := b.rdb.Keys(t.Context(), "ref__cam-1*").Val(); len(waiting) != 1 {
		t.Fatalf("%d frames are kept, want only the history", len(waiting))
	}
	take()
	b.awaitRecord("[cam-2] [c1]")
	b.must(b.cluster.ForgetSource(t.Context(), "cam-1")) // as if it was unmapped for a while
	b.put("cam-1", 12)
	back := b.join(recorder("cam-1"))
	defer back.Close(false)
	b.put("cam-1", 13)
	if f := b.want(back, 13); f.Dropped != 12 {
		t.Errorf("the returning consumer got %+v", f)
	}
}

func TestGroupReadsOneCopyOnTwoNodes(t *testing.T) {
	t.Parallel()
	b := newFixture(t, "cam-1")
	b.do(state.RegisterNode{Node: wire.Node{Name: "n2", Tags: []wire.NodeTag{"t2"}}})
	far := b.another("c2", "t2", 1)
	b.do(state.CreateMapping{Source: "cam-1", NodeTag: "t2", Metadata: []byte(withGroups)})
	in := recorder("cam-*")
	in.Consumer = rand.Text()
	first, _, err := b.hub("n2").Open(t.Context(), in)
	b.must(err)
	second := b.join(in)
	defer second.Close(false)
	first.Close(false)
	b.put("cam-1", 1)
	far.put("cam-1", 2)
	if keys := b.rdb.Keys(t.Context(), "framedb:waiting:g:*").Val(); len(keys) > 0 {
		t.Fatalf("the group also reads the second copy: %q", keys)
	}
	b.want(second, 2)
}

// Each case changes where cam-1 is mapped, and writes frames 1 to 40 on the way.
func TestFramesStayInOrderThroughMappings(t *testing.T) {
	t.Parallel()
	unmap := func(b *fixture) { b.request(state.RemoveMapping{Source: "cam-1", NodeTag: "t1"}) }
	for name, steps := range map[string]func(a, b *fixture, subscribed func(*fixture)){
		"move and move back": func(a, b *fixture, _ func(*fixture)) {
			for i, on := range []*fixture{a, b, a, b} {
				on.arrive("cam-1")
				on.put("cam-1", span(10*i+1, 10*i+10)...)
			}
		},
		"a writer follows late": func(a, b *fixture, subscribed func(*fixture)) {
			b.arrive("cam-1")
			subscribed(b)
			a.put("cam-1", span(1, 30)...)
			b.put("cam-1", span(31, 40)...)
		},
		"unmap": func(a, _ *fixture, _ func(*fixture)) {
			a.put("cam-1", span(1, 40)...)
			unmap(a)
		},
		"map again": func(a, b *fixture, subscribed func(*fixture)) {
			a.put("cam-1", span(1, 20)...)
			unmap(a)
			b.remap("cam-1")
			subscribed(b)
			b.put("cam-1", span(21, 40)...)
		},
		"empty a cluster": func(a, b *fixture, subscribed func(*fixture)) {
			a.put("cam-1", span(1, 20)...)
			a.request(state.ReassignInstance{NodeTag: "t1", Cluster: "c1"})
			subscribed(b)
			b.put("cam-1", span(21, 40)...)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := newFixture(t, "cam-1")
			b := a.another("c2", "t1", 1)
			a.join(recorder("cam-1")).Close(false)
			private := a.join(wire.Consume{Sources: []string{"cam-*"}, KeepLast: 100})
			defer private.Close(false)
			steps(a, b, func(on *fixture) {
				on.await(private.me.Group, "it follows", func(s frames.GroupSource) bool { return s.Owner != "" })
			})
			a.clean(a.want(private, span(1, 40)...))
			late := a.join(recorder("cam-1"))
			defer late.Close(false)
			a.clean(a.want(late, span(1, 40)...))
		})
	}
}

func TestRemovedClusterIsReported(t *testing.T) {
	t.Parallel()
	for _, movedBefore := range []bool{false, true} {
		a := newFixture(t, "cam-1")
		b := a.another("c2", "t1", 1)
		a.join(recorder("cam-1")).Close(false)
		private := a.join(wire.Consume{Sources: []string{"cam-1"}, KeepLast: 100})
		defer private.Close(false)
		a.put("cam-1", 1, 2)
		if movedBefore {
			b.arrive("cam-1")
		}
		a.request(state.RemoveCluster{Name: "c1"})
		a.do(state.PurgeCluster{Name: "c1"})
		polltest.Until(t, "the consumer has left the cluster", func() error {
			if memberships := private.all(); len(memberships) != 1 || memberships[0].to != b.cluster {
				return fmt.Errorf("it has %d seats", len(memberships))
			}
			return nil
		})
		polltest.Until(t, "the consumer has noted the restart", func() error {
			return b.rdb.HGet(t.Context(), "framedb:group:"+string(private.me.Group), "xcam-1").Err()
		})
		b.put("cam-1", 3, 4)
		late := a.join(recorder("cam-1"))
		defer late.Close(false)
		for _, c := range []*Consumer{private, late} {
			if f := b.want(c, 3); !f.Restarted {
				t.Errorf("moved before: %v: group %s got %+v", movedBefore, c.me.Group, f)
			}
			b.clean(b.want(c, 4))
		}
	}
}

func TestDropsFollowTheirSource(t *testing.T) {
	t.Parallel()
	a := newFixture(t, "cam-1")
	b := a.another("c2", "t1", 1)
	c := a.join(wire.Consume{Sources: []string{"cam-1"}, KeepLast: 100})
	defer c.Close(false)
	a.lose(c, 1, 2)
	b.arrive("cam-1")
	b.put("cam-1", 3)
	if f := b.want(c, 3); f.Dropped != 2 {
		t.Errorf("got %+v", f)
	}
	a.arrive("cam-1")
	a.put("cam-1", 4)
	a.clean(a.want(c, 4))
}

func TestReturningGroupCountsAcrossMove(t *testing.T) {
	t.Parallel()
	a := newFixture(t, "cam-1")
	b := a.another("c2", "t1", 1)
	a.keep()
	a.join(recorder("cam-1")).Close(false)
	a.awaitRecord("[cam-1] [c1]")
	a.put("cam-1", 1, 2)
	a.must(a.rdb.ZIncrBy(t.Context(), "framedb:ends", -600_000, "g").Err())
	a.event(wire.GroupEnded)
	a.awaitRecord("none")
	a.put("cam-1", 3)
	b.arrive("cam-1")
	b.put("cam-1", 4, 5)
	c := b.join(recorder("cam-1"))
	defer c.Close(false)
	b.put("cam-1", 6)
	if f := b.want(c, 6); f.Dropped != 5 || !f.Restarted {
		t.Errorf("got %+v", f)
	}
}

// A frame on the former cluster goes first even after the new one has begun to deliver.
func TestLateFrameOnFormerClusterGoesFirst(t *testing.T) {
	t.Parallel()
	a := newFixture(t, "cam-1")
	b := a.another("c2", "t1", 1)
	c := a.join(recorder("cam-1"))
	defer c.Close(false)
	b.arrive("cam-1")
	b.put("cam-1", 1)
	b.want(c, 1)
	b.put("cam-1", span(21, 40)...)
	a.put("cam-1", span(2, 20)...)
	b.await("g", "it is held back again", func(s frames.GroupSource) bool { return !s.Moved.IsZero() })
	b.want(c, span(2, 40)...)
}
