package groups

import (
	"errors"
	"fmt"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/raftstore/state"
)

// moveSourceHere moves a source to the fixture's cluster, as the API does.
func (fx *fixture) moveSourceHere(source wire.SourceID) {
	fx.must(fx.PrepareMove(fx.t.Context(), source, "t1", fx.cluster.Name()))
	fx.request(state.ReassignSource{Source: source, NodeTag: "t1", Cluster: fx.cluster.Name()})
}

func TestGroupsMoveWithTheirSource(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	second, third := fx.addCluster("c2", "t1", 1), fx.addCluster("c3", "t1", 1)
	fx.runKeeper()
	in := wire.Consume{Sources: []string{"cam-1"}, KeepLast: 100}
	live := fx.join(in)
	defer live.Close(false)
	in.Group = "away"
	fx.join(in).Close(false)
	fx.put("cam-1", span(1, 9)...)
	second.moveSourceHere("cam-1")
	fx.write("cam-1", 1, 10) // an old writer that has not heard of the move
	fx.await("away", "it is announced", func(s groupstore.GroupSource) bool { return s.Waiting == 10 })
	second.put("cam-1", span(11, 20)...)
	fx.want(live, span(1, 20)...)
	third.moveSourceHere("cam-1")
	third.put("cam-1", span(21, 30)...)
	fx.want(live, span(21, 30)...)
	rejoined := fx.join(in)
	defer rejoined.Close(false)
	fx.want(rejoined, span(1, 30)...)
}

func TestSourceMoveIsRefusedIfGroupChanges(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	fx.addCluster("c2", "t1", 1).mapSource("cam-2", withGroups)
	fx.state.Refuse(wire.ErrNoLeader) // with a record, the second consumer would take the group's settings
	defer fx.join(wire.Consume{Sources: []string{"cam-1"}, Group: "g", KeepLast: 3000}).Close(false)
	defer fx.join(wire.Consume{Sources: []string{"cam-2"}, Group: "g"}).Close(false)
	if err := fx.PrepareMove(t.Context(), "cam-1", "t1", "c2"); !errors.Is(err, wire.ErrConflict) {
		t.Errorf("got %v", err)
	}
}

func TestConsumerKeepsClusterWhenSourceGetsSecondMapping(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	fx.do(state.RegisterNode{Node: wire.Node{Name: "n2", Tags: []wire.NodeTag{"t2"}}})
	remote := fx.addCluster("c2", "t2", 1)
	fx.do(state.CreateMapping{Source: "cam-1", NodeTag: "t2", Metadata: []byte(withGroups)})
	c := fx.join(wire.Consume{Sources: []string{"cam-*"}, Group: "g"})
	defer c.Close(false)
	fx.mapSource("cam-1", withGroups) // a second copy, on the consumer's own node
	fx.mapSource("cam-2", withGroups)
	fx.await("g", "only the new source joins here", func(s groupstore.GroupSource) bool { return s.Source == "cam-2" })
	remote.put("cam-1", 1)
	fx.want(c, 1)
}

// A source writes before the consumer has learnt of it, and another one is unmapped.
func TestNewSourceLosesNoFrameUncounted(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "gone")
	c := fx.join(wire.Consume{Sources: []string{"gone", "cam-*"}, KeepLast: 100})
	defer c.Close(false)
	fx.do(state.RemoveMapping{Source: "gone", NodeTag: "t1"})
	fx.put("cam-1", 1, 2, 3)
	fx.mapSource("cam-1", withGroups)
	if f := fx.want(c, 3); f.Dropped != 2 {
		t.Errorf("got %+v", f)
	}
}

func TestUnmappedSourceLeavesGroupsWhenDrained(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	c := fx.join(wire.Consume{Sources: []string{"cam-1"}, Group: "g", KeepLast: 100})
	defer c.Close(false)
	fx.put("cam-1", 1, 2)
	fx.do(state.RemoveMapping{Source: "cam-1", NodeTag: "t1"})
	reconcile := fx.newReconciler()
	reconcile()
	fx.want(c, 1, 2)
	testkit.Until(t, "the consumer leaves the cluster", func() error {
		if reconcile(); len(c.memberships.List()) > 0 {
			return errors.New("it has a membership")
		}
		return nil
	})
	fx.awaitKeys("*cam-1*", 1)
	fx.awaitKeys("framedb:sizes:cam-1", 1) // it expires
}

func TestGroupHistoryHoldsSeveralFrames(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	fx.mapSource("cam-1", `{"groups":true,"ref_count":1,"history":5}`)
	fx.runKeeper()
	fx.awaitKeys(groupstore.GroupsKey("cam-1"), 1)
	fx.put("cam-1", span(1, 9)...)
	fx.awaitKeys("ref__*", 5)
	c := fx.join(wire.Consume{Sources: []string{"cam-1"}, KeepLast: 10, Last: 3})
	defer c.Close(false)
	fx.want(c, 7, 8, 9)
	fx.do(state.UpdateMetadata{Source: "cam-1", NodeTag: "t1", Metadata: []byte(withGroups)})
	fx.awaitKeys("ref__*", 1)
}

// Groups are enabled for a source with a reader that counts down by itself. Frames that were
// written with the former count stay for that reader.
func TestEnablingGroupsKeepsReferencesOfOldReaders(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	fx.mapSource("cam-1", `{"ref_count":1}`)
	fx.runKeeper()
	fx.write("cam-1", 1, 1, 2)
	fx.do(state.UpdateMetadata{Source: "cam-1", NodeTag: "t1", Metadata: []byte(`{"groups":true,"ref_count":2}`)})
	fx.write("cam-1", 1, 3)
	fx.write("cam-1", 2, 4, 5)
	testkit.Until(t, "all are announced", func() error {
		if s, err := clusterpool.Groups(fx.cluster).SourceStates(t.Context()); len(s) != 1 || s[0].ByAgent != 5 {
			return fmt.Errorf("%+v, %v", s, err)
		}
		return nil
	})
	for n := 1; n <= 4; n++ {
		if count := fx.rdb.Get(t.Context(), frame("cam-1", n).Count()).Val(); count != "1" {
			t.Errorf("frame %d has the count %q", n, count)
		}
	}
}
