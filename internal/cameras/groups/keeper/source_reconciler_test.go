package keeper

import (
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/groups/plan"
	"github.com/framedb/framedb/raftstore/state"
)

func TestReconcilerWithOldViewSparesNewCopy(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]state.Command{
		"Unmapped":   state.RemoveMapping{Source: "cam-1", NodeTag: "t1"},
		"NewNodeTag": state.UpdateGroup{Name: "g", UpdateGroup: wire.UpdateGroup{NodeTag: new(wire.NodeTag("t2"))}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fx := newFixture(t, "cam-1")
			remote := fx.addCluster("c2", "t2")
			fx.do(mapping("cam-1", "t2", "c2"))
			fx.request(permanentGroup("cam-1"))
			before := fx.state.View()
			fx.request(change)
			remote.reconcile(remote.newReconciler(false), before)
			remote.put("cam-1", 1)
			if n := remote.rdb.LLen(t.Context(), "framedb:waiting:g:cam-1").Val(); n != 1 {
				t.Errorf("%d frames wait for the group, want 1", n)
			}
		})
	}
}

func TestReconcilerWithOldViewSparesSourceThatIsBack(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	fx.request(permanentGroup("cam-1"))
	fx.request(state.RemoveMapping{Source: "cam-1", NodeTag: "t1"})
	unmapped := fx.state.View()
	fx.request(mapping("cam-1", "t1", "c1"))
	fx.put("cam-1", 1)
	fx.reconcile(fx.newReconciler(false), unmapped)
	if n := fx.rdb.LLen(t.Context(), "framedb:waiting::cam-1").Val(); n != 1 {
		t.Errorf("the history has %d frames, want 1", n)
	}
}

func TestOldPlanDoesNotCloseNewerSubscription(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	fx.addCluster("c2", "t2")
	fx.do(mapping("cam-1", "t2", "c2"))
	fx.request(permanentGroup("cam-1"))
	fx.request(state.RemoveMapping{Source: "cam-1", NodeTag: "t1"})
	fx.request(mapping("cam-1", "t1", "c1"))
	closing := plan.Sources(fx.state.View(), "cam-1")["c1"]
	fx.request(state.RemoveMapping{Source: "cam-1", NodeTag: "t2"})
	fx.must(fx.groups.Subscribe(t.Context(), closing))
	fx.put("cam-1", 1)
	if n := fx.rdb.LLen(t.Context(), "framedb:waiting:g:cam-1").Val(); n != 1 {
		t.Errorf("%d frames wait for the group, want 1", n)
	}
}

func TestReconcilerWithOldViewDoesNotRestoreARemovedReader(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	fx.request(state.JoinGroup{Name: "d", Sources: []string{"cam-*"}, KeepLast: 100, Forward: true})
	fx.put("cam-1", 1)

	fx.addCluster("c2", "t2")
	fx.request(state.RemoveMapping{Source: "cam-1", NodeTag: "t1"})
	fx.request(mapping("cam-1", "t2", "c2"))
	fx.request(permanentGroup("d.*"))
	before := fx.state.View()

	fx.do(state.RemoveGroup{Name: "g"})
	fx.reconcile(fx.newReconciler(false), before)
	if fx.rdb.Exists(t.Context(), "framedb:group:g").Val() != 0 {
		t.Error("the former cluster has the removed group")
	}
}

func TestReconcilerReportsARestartOnlyIfAReportWasLost(t *testing.T) {
	t.Parallel()
	for name, isLost := range map[string]bool{"Stored": false, "Lost": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fx := newFixture(t, "cam-1")
			fx.request(permanentGroup("cam-1"))
			fx.request(state.RemoveMapping{Source: "cam-1", NodeTag: "t1"})

			v, first := fx.state.View(), fx.newReconciler(false)
			fx.must(first.Reconcile(t.Context(), v, fx.sourcesIn(v)))
			if !isLost {
				_, err := first.subscriber.Report(t.Context())
				fx.must(err)
			}
			fx.reconcile(fx.newReconciler(false), fx.state.View())

			next := fx.addCluster("c2", "t1")
			fx.request(mapping("cam-1", "t1", "c2"))
			next.put("cam-1", 1)
			if got := next.want(next.join("g", "cam-1"), 1).Restarted; got != isLost {
				t.Errorf("the next frame has restarted: got %v, want %v", got, isLost)
			}
		})
	}
}
