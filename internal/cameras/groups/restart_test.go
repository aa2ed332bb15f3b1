package groups

import (
	"testing"

	"github.com/framedb/framedb/internal/memory/groupstore"
)

// Older agents record no stays, so the frames that they left on a cluster have none.
func TestSourceMovedBackKeepsOrderAfterUpgrade(t *testing.T) {
	t.Parallel()
	a := newFixture(t, "cam-1")
	fx := a.addCluster("c2", "t1", 1)
	a.join(recorder("cam-1")).Close(false)
	a.put("cam-1", span(1, 10)...)
	fx.moveSourceHere("cam-1")
	fx.put("cam-1", span(11, 20)...)
	a.must(a.rdb.Del(t.Context(), "framedb:stays:cam-1").Err())
	a.moveSourceHere("cam-1")
	a.put("cam-1", span(21, 30)...)
	late := a.join(recorder("cam-1"))
	defer late.Close(false)
	a.expectNoReports(a.want(late, span(1, 30)...))
}

// The former cluster's owner starts after the move, and a writer has not heard of the move yet.
func TestSourceMoveSurvivesOwnerRestart(t *testing.T) {
	t.Parallel()
	a := newFixture(t, "cam-1")
	fx := a.addCluster("c2", "t1", 1)
	a.join(recorder("cam-1")).Close(false)
	fx.moveSourceHere("cam-1")
	if sources := new(SourceTracker).Read(a.state.View(), a.cluster.Name()); !sources.has("cam-1") {
		t.Fatalf("the former cluster has given up the source: %v", sources)
	}
	a.runKeeper()
	a.write("cam-1", 1, 1)
	late := a.join(recorder("cam-1"))
	defer late.Close(false)
	a.await(late.self.Group, "it is announced", func(s groupstore.GroupSource) bool { return s.Waiting == 1 })
	fx.put("cam-1", 2)
	a.expectNoReports(a.want(late, 1, 2))
}
