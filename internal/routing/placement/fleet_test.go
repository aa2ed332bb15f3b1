package placement

import (
	"slices"
	"testing"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
	"github.com/framedb/framedb/raftstore/state"
)

// The test plans as a round does, but gives Redis longer than a second to answer.
func TestDrainLeavesASourceUntilItsRunEnds(t *testing.T) {
	s := newSite(t, 0)
	s.addCameras("c1", 2)
	s.do(state.DrainNode{Name: "n1", Draining: true})

	members := redistest.StartCluster(t, 1).Members("c1")
	members[0].NodeTag = "site"
	s.do(state.ReportCluster{Name: "c1", Instances: members, Status: wire.ClusterStatus{Phase: wire.PhaseReady, Owner: "n1", OwnerEpoch: 1}})

	pool := clusterpool.New(frames.Config{Password: redistest.Password, RetryFor: testkit.PollTimeout}, nil)
	t.Cleanup(pool.Close)
	planner := NewPlanner("process", s.members, pool)
	c1, err := pool.Get(s.View(), "c1")
	if err != nil {
		t.Fatal(err)
	}

	expectMoves := func(update groupstore.RunUpdate, want ...wire.SourceID) {
		t.Helper()
		if _, _, err := clusterpool.Groups(c1).UpdateRunAfter(t.Context(), "c1-0", update, groupstore.Progress{}); err != nil {
			t.Fatal(err)
		}

		row, _ := s.View().Cluster("c1")
		running := planner.runsOn(t.Context(), s.View(), []*wire.Cluster{row}, testkit.PollTimeout)
		l := planner.fleet(s.View()).layout("site", running)
		moves, _ := l.vacate(l[0])

		var got []wire.SourceID
		for _, m := range moves {
			got = append(got, m.Source)
		}
		slices.Sort(got)
		if !slices.Equal(got, want) {
			t.Errorf("got moves of %v, want %v", got, want)
		}
	}
	expectMoves(groupstore.RunUpdate{ID: "run"}, "c1-1")
	expectMoves(groupstore.RunUpdate{ID: "run", Abort: true, Error: "stopped"}, "c1-0", "c1-1")
}
