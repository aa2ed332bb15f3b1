package keeper

import (
	"testing"

	"github.com/framedb/framedb/actors/groups/internal/plan"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/clusterpool"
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
			remote := fx.addCluster("c2", "t2", 1)
			fx.do(state.CreateMapping{Source: "cam-1", NodeTag: "t2", Metadata: []byte(withGroups)})
			fx.create(100, "cam-1")
			reconcile, before := remote.newLateReconciler(), fx.state.View()
			fx.request(change)
			reconcile(before)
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
	fx.create(100, "cam-1")
	fx.request(state.RemoveMapping{Source: "cam-1", NodeTag: "t1"})
	reconcile, unmapped := fx.newLateReconciler(), fx.state.View()
	fx.request(state.CreateMapping{Source: "cam-1", NodeTag: "t1", Metadata: []byte(withGroups)})
	fx.put("cam-1", 1)
	reconcile(unmapped)
	if n := fx.rdb.LLen(t.Context(), "framedb:waiting::cam-1").Val(); n != 1 {
		t.Errorf("the history has %d frames, want 1", n)
	}
}

func TestOldPlanDoesNotCloseNewerSubscription(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	fx.addCluster("c2", "t2", 1)
	fx.do(state.CreateMapping{Source: "cam-1", NodeTag: "t2", Metadata: []byte(withGroups)})
	fx.create(100, "cam-1")
	fx.request(state.RemoveMapping{Source: "cam-1", NodeTag: "t1"})
	fx.request(state.CreateMapping{Source: "cam-1", NodeTag: "t1", Metadata: []byte(withGroups)})
	closing := plan.Sources(fx.state.View(), "cam-1")["c1"]
	fx.request(state.RemoveMapping{Source: "cam-1", NodeTag: "t2"})
	fx.must(clusterpool.Groups(fx.cluster).Subscribe(t.Context(), closing))
	fx.put("cam-1", 1)
	if n := fx.rdb.LLen(t.Context(), "framedb:waiting:g:cam-1").Val(); n != 1 {
		t.Errorf("%d frames wait for the group, want 1", n)
	}
}

func TestReconcilerWithOldViewDoesNotRestoreARemovedReader(t *testing.T) {
	t.Parallel()
	fx, _ := newStageFixture(t, 100)
	fx.put("cam-1", 1)
	fx.moveToOtherTag()
	fx.create(100, "d.*")
	reconcile, before := fx.newLateReconciler(), fx.state.View()

	fx.do(state.RemoveGroup{Name: "g"})
	reconcile(before)
	if fx.rdb.Exists(t.Context(), "framedb:group:g").Val() != 0 {
		t.Error("the former cluster has the removed group")
	}
}
