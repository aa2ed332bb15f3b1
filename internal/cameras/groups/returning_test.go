package groups

import (
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/raftstore/state"
)

// newExpiredGroup returns two clusters. The group g has expired on the first, after cam-1 was unmapped there.
func newExpiredGroup(t *testing.T) (a, other *fixture) {
	a = newFixture(t, "cam-1", "cam-2")
	other = a.addCluster("c2", "t2", 1)
	a.runKeeper()
	a.join(recorder("cam-*")).Close(false)
	a.awaitRecord("[cam-*] [c1]")
	a.put("cam-1", 1, 2)
	a.request(state.RemoveMapping{Source: "cam-1", NodeTag: "t1"})
	a.must(a.rdb.ZIncrBy(t.Context(), "framedb:ends", -600_000, "g").Err())
	a.awaitRecord("none")
	for _, name := range []wire.ClusterName{"c1", "c2"} {
		a.do(state.ReportCluster{Name: name, Status: wire.ClusterStatus{Phase: wire.PhaseReady, Master: wire.FrameDBID(name) + "-redis-node-0"}})
	}
	return a, other
}

func TestReturningGroupReportsRestartOfSourceThatWasUnmapped(t *testing.T) {
	t.Parallel()
	a, other := newExpiredGroup(t)
	c := a.join(recorder("cam-*"))
	defer c.Close(false)
	testkit.Until(t, "the store has a report", testkit.Holds(func() bool { return len(a.state.View().HandoversOf("g", "cam-1")) == 1 }))
	a.request(state.CreateMapping{Source: "cam-1", NodeTag: "t2", Metadata: []byte(withGroups)})
	other.put("cam-1", 3, 4)
	if f := other.want(c, 3); !f.Restarted {
		t.Errorf("got %+v, want a restart", f)
	}
	other.expectNoReports(other.want(c, 4))
}

func TestReturningGroupCountsFramesOfSourceThatComesBackToItsCluster(t *testing.T) {
	t.Parallel()
	a, _ := newExpiredGroup(t)
	c := a.join(recorder("cam-*"))
	defer c.Close(false)
	testkit.Until(t, "the store has a report", testkit.Holds(func() bool { return len(a.state.View().HandoversOf("g", "cam-1")) == 1 }))
	if !c.reportUnmapped(a.state.View()) { // unlike the consumer's own call, it has certainly ended
		t.Fatal("the report has failed")
	}
	a.request(state.CreateMapping{Source: "cam-1", NodeTag: "t1", Metadata: []byte(withGroups)})
	a.put("cam-1", 3)
	if f := a.want(c, 3); !f.Restarted || f.Dropped != 2 {
		t.Errorf("got %+v, want a restart and two drops", f)
	}
}
