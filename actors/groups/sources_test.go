package groups

import (
	"errors"
	"fmt"
	"testing"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/testkit/polltest"
	"github.com/framedb/framedb/raftstore/state"
)

// arrive moves a source to the bed's cluster, as the API does.
func (b *fixture) arrive(source wire.SourceID) {
	b.must(b.PrepareMove(b.t.Context(), source, "t1", b.cluster.Name()))
	b.request(state.ReassignSource{Source: source, NodeTag: "t1", Cluster: b.cluster.Name()})
}

func TestGroupsMoveWithTheirSource(t *testing.T) {
	t.Parallel()
	b := newFixture(t, "cam-1")
	second, third := b.another("c2", "t1", 1), b.another("c3", "t1", 1)
	b.keep()
	in := wire.Consume{Sources: []string{"cam-1"}, KeepLast: 100}
	live := b.join(in)
	defer live.Close(false)
	in.Group = "away"
	b.join(in).Close(false)
	b.put("cam-1", span(1, 9)...)
	second.arrive("cam-1")
	b.write("cam-1", 1, 10) // an old writer that has not heard of the move
	b.await("away", "it is announced", func(s frames.GroupSource) bool { return s.Waiting == 10 })
	second.put("cam-1", span(11, 20)...)
	b.want(live, span(1, 20)...)
	third.arrive("cam-1")
	third.put("cam-1", span(21, 30)...)
	b.want(live, span(21, 30)...)
	back := b.join(in)
	defer back.Close(false)
	b.want(back, span(1, 30)...)
}

func TestMoveThatChangesGroupIsRefused(t *testing.T) {
	t.Parallel()
	b := newFixture(t, "cam-1")
	b.another("c2", "t1", 1).mapSource("cam-2", withGroups)
	defer b.join(wire.Consume{Sources: []string{"cam-1"}, Group: "g", KeepLast: 3000}).Close(false)
	defer b.join(wire.Consume{Sources: []string{"cam-2"}, Group: "g"}).Close(false)
	if err := b.PrepareMove(t.Context(), "cam-1", "t1", "c2"); !errors.Is(err, wire.ErrConflict) {
		t.Errorf("got %v", err)
	}
}

func TestConsumerStaysWithOneCopy(t *testing.T) {
	t.Parallel()
	b := newFixture(t)
	b.do(state.RegisterNode{Node: wire.Node{Name: "n2", Tags: []wire.NodeTag{"t2"}}})
	far := b.another("c2", "t2", 1)
	b.do(state.CreateMapping{Source: "cam-1", NodeTag: "t2", Metadata: []byte(withGroups)})
	c := b.join(wire.Consume{Sources: []string{"cam-*"}, Group: "g"})
	defer c.Close(false)
	b.mapSource("cam-1", withGroups) // a second copy, on the consumer's own node
	b.mapSource("cam-2", withGroups)
	b.await("g", "only the new source joins here", func(s frames.GroupSource) bool { return s.Source == "cam-2" })
	far.put("cam-1", 1)
	b.want(c, 1)
}

// A source writes before the consumer has learnt of it, and another one is unmapped.
func TestNewSourceFirstFramesAreAccountedFor(t *testing.T) {
	t.Parallel()
	b := newFixture(t, "gone")
	c := b.join(wire.Consume{Sources: []string{"gone", "cam-*"}, KeepLast: 100})
	defer c.Close(false)
	b.do(state.RemoveMapping{Source: "gone", NodeTag: "t1"})
	b.put("cam-1", 1, 2, 3)
	b.mapSource("cam-1", withGroups)
	if f := b.want(c, 3); f.Dropped != 2 {
		t.Errorf("got %+v", f)
	}
}

func TestGroupsEndAfterTheLastSourceIsUnmapped(t *testing.T) {
	t.Parallel()
	b := newFixture(t, "cam-1")
	c := b.join(wire.Consume{Sources: []string{"cam-1"}, KeepLast: 100})
	b.put("cam-1", 1, 2, 3)
	b.do(state.RemoveMapping{Source: "cam-1", NodeTag: "t1"})
	c.Close(false)
	b.keep()
	b.awaitKeys("framedb:group:*", 0)
}

func TestUnmappedSourceLeavesGroupsWhenDrained(t *testing.T) {
	t.Parallel()
	b := newFixture(t, "cam-1")
	c := b.join(wire.Consume{Sources: []string{"cam-1"}, Group: "g", KeepLast: 100})
	defer c.Close(false)
	b.put("cam-1", 1, 2)
	b.do(state.RemoveMapping{Source: "cam-1", NodeTag: "t1"})
	take := b.sourceReconciler()
	take()
	b.want(c, 1, 2)
	polltest.Until(t, "the consumer leaves the cluster", func() error {
		if take(); len(c.all()) > 0 {
			return errors.New("it has a seat")
		}
		return nil
	})
	b.awaitKeys("*cam-1*", 0)
}

func TestGroupHistoryHoldsSeveralFrames(t *testing.T) {
	t.Parallel()
	b := newFixture(t)
	b.mapSource("cam-1", `{"groups":true,"ref_count":1,"history":5}`)
	b.keep()
	b.awaitKeys(frames.GroupsKey("cam-1"), 1)
	b.put("cam-1", span(1, 9)...)
	b.awaitKeys("ref__*", 5)
	c := b.join(wire.Consume{Sources: []string{"cam-1"}, KeepLast: 10, Last: 3})
	defer c.Close(false)
	b.want(c, 7, 8, 9)
	b.do(state.UpdateMetadata{Source: "cam-1", NodeTag: "t1", Metadata: []byte(withGroups)})
	b.awaitKeys("ref__*", 1)
}

// Groups are enabled for a source with a reader that counts down by itself. Frames that were
// written with the former count stay for that reader.
func TestEnablingGroupsTakesNothingFromOldReaders(t *testing.T) {
	t.Parallel()
	b := newFixture(t)
	b.mapSource("cam-1", `{"ref_count":1}`)
	b.keep()
	b.write("cam-1", 1, 1, 2)
	b.do(state.UpdateMetadata{Source: "cam-1", NodeTag: "t1", Metadata: []byte(`{"groups":true,"ref_count":2}`)})
	b.write("cam-1", 1, 3)
	b.write("cam-1", 2, 4, 5)
	polltest.Until(t, "all are announced", func() error {
		if s, err := b.cluster.SourceStates(t.Context()); len(s) != 1 || s[0].ByAgent != 5 {
			return fmt.Errorf("%+v, %v", s, err)
		}
		return nil
	})
	for n := 1; n <= 4; n++ {
		if count := b.rdb.Get(t.Context(), frame("cam-1", n).Count()).Val(); count != "1" {
			t.Errorf("frame %d has the count %q", n, count)
		}
	}
}
