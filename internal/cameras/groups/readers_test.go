package groups

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/raftstore/state"
)

// newStageFixture returns a fixture of data format 5, with a consumer of the stage d, which reads cam-1.
func newStageFixture(t *testing.T, keepLast int) (*fixture, *Consumer) {
	fx := newFixture(t, "cam-1")
	return fx, fx.joinUntilEnd(wire.Consume{Sources: []string{"cam-*"}, Group: "d", KeepLast: keepLast, Forward: true})
}

func (fx *fixture) joinUntilEnd(in wire.Consume) *Consumer {
	c := fx.join(in)
	fx.t.Cleanup(func() { c.Close(false) })
	return c
}

// joinReaders joins the stage e behind d, and the group g behind e.
func (fx *fixture) joinReaders() (e, g *Consumer) {
	e = fx.joinUntilEnd(wire.Consume{Sources: []string{"d.*"}, Group: "e", KeepLast: 100, Forward: true})
	return e, fx.joinUntilEnd(recorder("e.*"))
}

// moveToOtherTag unmaps cam-1, and maps it to a new cluster on another node tag.
func (fx *fixture) moveToOtherTag() *fixture {
	remote := fx.addCluster("c2", "t2", 1)
	fx.request(state.RemoveMapping{Source: "cam-1", NodeTag: "t1"})
	fx.request(state.CreateMapping{Source: "cam-1", NodeTag: "t2", Metadata: []byte(withGroups)})
	return remote
}

// wantPassed takes frames one by one, and forwards them if the consumer is a stage. Each is given as its
// number, followed by its reports.
func (fx *fixture) wantPassed(c *Consumer, want ...string) {
	fx.t.Helper()
	var got []string
	for range want {
		taken, err := c.Take(fx.t.Context(), Want{Frames: 1, Wait: time.Minute})
		fx.must(err)
		if len(taken.List) == 0 {
			break
		}
		f := taken.List[0].ConsumedFrame
		taken.Release()

		got = append(got, withReports(f))
		if c.spec.Forward {
			fx.must(c.forward(fx.t.Context(), &wire.Forward{ID: f.ID}, nil))
		} else {
			fx.must(c.End(fx.t.Context(), []string{f.ID}, nil))
		}
	}

	if !slices.Equal(got, want) {
		fx.t.Fatalf("group %s got %q, want %q", c.self.Group, got, want)
	}
}

func withReports(f wire.ConsumedFrame) string {
	key, _, _ := wire.ParseDataKey(f.Key)
	text := fmt.Sprint(key.Number)
	if f.Dropped > 0 {
		text += fmt.Sprint(" dropped ", f.Dropped)
	}
	if f.DroppedBefore > 0 {
		text += fmt.Sprint(" before ", f.DroppedBefore)
	}
	if f.Restarted {
		text += " restarted"
	}
	return text
}

func TestReadersFollowAStageToAnotherTag(t *testing.T) {
	t.Parallel()
	fx, d := newStageFixture(t, 100)
	e, g := fx.joinReaders()
	fx.put("cam-1", 1, 2)

	fx.moveToOtherTag().put("cam-1", 3, 4)
	fx.newReconciler()()
	for _, c := range []*Consumer{d, e, g} {
		fx.wantPassed(c, "1", "2", "3", "4")
	}
}

// No Keeper runs, so only the stages can subscribe their readers on the former clusters.
func TestReadersThatJoinAfterMovesGetTheBacklogInOrder(t *testing.T) {
	t.Parallel()
	fx, d := newStageFixture(t, 100)
	second := fx.addCluster("c2", "t1", 1)
	fx.put("cam-1", 1)
	second.moveSourceHere("cam-1")
	second.put("cam-1", 2)
	fx.moveSourceHere("cam-1")
	fx.put("cam-1", 3)

	e, g := fx.joinReaders()
	for _, c := range []*Consumer{d, e, g} {
		fx.wantPassed(c, "1", "2", "3")
	}
}

func TestReadersKeepTheOrderWhenAnEarlierStageChangesBetweenMoves(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	for name, returns := range map[string]bool{"Replaced": true, "Removed": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fx, d := newStageFixture(t, 100)
			e, g := fx.joinReaders()
			second := fx.addCluster("c2", "t1", 1)
			second.moveSourceHere("cam-1")
			second.put("cam-1", 1)
			fx.moveSourceHere("cam-1")
			fx.put("cam-1", 2)
			fx.wantPassed(d, "1", "2")

			d.Close(false)
			fx.request(state.RemoveGroup{Name: "d"})
			if returns {
				fx.request(state.CreateGroup{CreateGroup: wire.CreateGroup{Name: "d", Sources: []string{"cam-*"}, KeepLast: 100, Forward: true}})
			}
			second.moveSourceHere("cam-1")

			fx.wantPassed(e, "1", "2")
			fx.wantPassed(g, "1", "2")
		})
	}
}

// A forwarded frame finds its place by its parent's stays, so theirs must have the same indexes.
func TestPrepareMoveGivesAChainOneStay(t *testing.T) {
	t.Parallel()
	fx, _ := newStageFixture(t, 100)
	fx.joinReaders()
	second := fx.addCluster("c2", "t1", 1)
	fx.must(fx.PrepareMove(t.Context(), "cam-1", "t1", "c2"))

	var stays []uint64
	for group, source := range map[wire.GroupName]wire.SourceID{"d": "cam-1", "e": "d.cam-1"} {
		list, err := clusterpool.Groups(second.cluster).Backlogs(t.Context(), group, []wire.SourceID{source})
		fx.must(err)
		stays = append(stays, list[0].LastStay)
	}
	if stays[0] == 0 || stays[0] != stays[1] {
		t.Errorf("got the stays %v, want the same for the origin and its stage", stays)
	}
}

func TestReaderThatJoinsAfterAMoveSeesNoRestart(t *testing.T) {
	t.Parallel()
	fx, d := newStageFixture(t, 100)
	remote := fx.moveToOtherTag()
	g := fx.joinUntilEnd(recorder("d.*"))

	reconcile := fx.newReconciler()
	reconcile() // retires the stage
	reconcile() // retires its reader
	if left := fx.state.View().Handovers("g"); len(left) > 0 {
		t.Fatalf("got the handover %+v, want none", left[0])
	}

	remote.put("cam-1", 1)
	fx.wantPassed(d, "1")
	fx.wantPassed(g, "1")
}

func TestGapFollowsAMoveThroughStages(t *testing.T) {
	t.Parallel()
	for name, rounds := range map[string]int{"ByTheConsumer": 0, "ByTheOwner": 2} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fx, d := newStageFixture(t, 1)
			fx.request(state.CreateGroup{CreateGroup: wire.CreateGroup{Name: "e", Sources: []string{"d.*"}, KeepLast: 100, Forward: true}})
			fx.put("cam-1", 1, 2, 3)
			fx.want(d, 3)

			remote, reconcile := fx.moveToOtherTag(), fx.newReconciler()
			for range rounds {
				reconcile()
			}

			remote.put("cam-1", 4, 5)
			fx.wantPassed(d, "5 dropped 1")
			e, g := fx.joinReaders()
			fx.wantPassed(e, "5 before 3")
			fx.wantPassed(g, "5 before 3")
		})
	}
}
