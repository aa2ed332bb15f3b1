package groups

import (
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/raftstore/state"
)

func TestGroupSettingsReachAFormerCluster(t *testing.T) {
	t.Parallel()
	keepLast := 2
	update := state.UpdateGroup{Name: "g", UpdateGroup: wire.UpdateGroup{KeepLast: &keepLast}}
	for by, change := range map[string]func(*fixture){
		"API":   func(fx *fixture) { fx.request(update) },
		"owner": func(fx *fixture) { fx.do(update); fx.newReconciler()() },
	} {
		t.Run(by, func(t *testing.T) {
			t.Parallel()
			fx := newFixture(t, "cam-1")
			fx.create(100, "cam-1")
			fx.put("cam-1", span(1, 5)...)
			fx.addCluster("c2", "t1", 1).moveSourceHere("cam-1")
			change(fx)
			g, err := clusterpool.Groups(fx.cluster).GroupState(t.Context(), "g")
			if err != nil || g.KeepLast != 2 || g.Sources[0].Waiting != 2 || g.Sources[0].Dropped != 3 {
				t.Errorf("the former cluster has %+v, %v", g, err)
			}
		})
	}
}

func TestSourceMovesBackAfterItsGroupBecamePermanent(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	fx.join(recorder("cam-1")).Close(false)
	fx.put("cam-1", 1)
	fx.addCluster("c2", "t1", 1).moveSourceHere("cam-1")
	fx.create(3, "cam-1")
	fx.moveSourceHere("cam-1")
	c := fx.join(recorder("cam-1"))
	defer c.Close(false)
	fx.want(c, 1)
}

// The stage forwards the frames of the first stay when the third has begun on the same cluster.
func TestForwardKeepsTheOrderOfASourceThatMovesBack(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	fx := newFixture(t, "cam-1")
	stage := fx.join(wire.Consume{Sources: []string{"cam-1"}, Group: "d", KeepLast: 10, Forward: true})
	defer stage.Close(false)
	next := fx.join(recorder("d.*"))
	defer next.Close(false)
	fx.put("cam-1", 1, 2)
	second := fx.addCluster("c2", "t1", 1)
	second.moveSourceHere("cam-1")
	second.put("cam-1", 3, 4)
	fx.moveSourceHere("cam-1")
	fx.put("cam-1", 5, 6)
	take := func(c *Consumer, want int) string {
		t.Helper()
		var got *Frames
		testkit.Until(t, "a frame comes", testkit.Holds(func() bool {
			var err error
			got, err = c.Take(t.Context(), Want{Frames: 1, Wait: time.Second})
			fx.must(err)
			return len(got.List) > 0
		}))
		defer got.Release()
		if string(got.List[0].Data) != "data "+frame("cam-1", want).String() {
			t.Fatalf("%s gets %s, want frame %d", c.self.Group, got.List[0].Key, want)
		}
		return got.List[0].ID
	}
	for _, numbers := range [][]int{{1}, {2, 3, 4, 5, 6}} {
		for _, n := range numbers {
			fx.must(stage.forward(t.Context(), &wire.Forward{ID: take(stage, n)}, nil))
		}
		for _, n := range numbers {
			fx.must(next.End(t.Context(), []string{take(next, n)}, nil))
		}
	}
}

func TestConsumerGivesUpADownClusterThatItsGroupHasLeft(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	f := newFleet(t, 2, 1)
	c := f[0].joinAs("a")
	defer c.Close(false)
	f[0].moveSourceHere("cam-2a")
	f[1].must(f[1].rdb.HSet(t.Context(), "framedb:group:g", "ending", 1).Err()) // Redis refuses the renewals
	testkit.Until(t, "the cluster is down, and kept for its handover", testkit.Holds(func() bool { return c.downClusters()["c2"] }))

	retired := state.GroupReport{Kind: state.SourceRetired, Group: "g", Source: "cam-2a", Index: f[0].state.View().HandoversOn("c2")[0].Index}
	f[0].do(state.ReportGroups{Cluster: "c2", Reports: []state.GroupReport{retired}})
	testkit.Until(t, "the membership ends", testkit.Holds(func() bool { return !c.hasMembership("c2") }))
}
