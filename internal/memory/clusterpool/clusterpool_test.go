package clusterpool

import (
	"errors"
	"slices"
	"testing"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/storetest"
	"github.com/framedb/framedb/raftstore/state"
)

func TestMain(m *testing.M) { testkit.RunAndCheckLeaks(m) }

// fixture is a Pool and a store with one node.
type fixture struct {
	*Pool
	t       *testing.T
	state   *storetest.Store
	removed []wire.ClusterName
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{t: t, state: storetest.New()}
	f.Pool = New(frames.Config{}, func(name wire.ClusterName) { f.removed = append(f.removed, name) })
	t.Cleanup(f.Close)
	f.apply(state.RegisterNode{Node: wire.Node{Name: "n1", Tags: []wire.NodeTag{"t1"}}})
	return f
}

func (f *fixture) apply(cmd state.Command) *state.View {
	f.t.Helper()
	f.state.Must(f.t, cmd)
	return f.state.View()
}

func (f *fixture) create(name wire.ClusterName) *state.View {
	return f.apply(state.CreateClusters{Names: []wire.ClusterName{name}, Spec: wire.ClusterSpec{NodeTag: "t1", Replicas: 1, Quorum: 1}})
}

func (f *fixture) get(v *state.View, name wire.ClusterName) *frames.Cluster {
	f.t.Helper()
	c, err := f.Get(v, name)
	if err != nil {
		f.t.Fatal(err)
	}
	return c
}

func TestPoolFollowsNewestMembers(t *testing.T) {
	f := newFixture(t)
	old := f.create("c1")
	first := f.get(old, "c1")
	row, _ := old.Cluster("c1")
	member := wire.Instance{ID: "c1-redis-node-0", Cluster: "c1", Role: wire.RoleMaster}
	reported := f.apply(state.ReportCluster{Name: "c1", Status: row.Status, Instances: []wire.Instance{member}})
	for _, v := range []*state.View{reported, old} {
		if f.get(v, "c1") != first {
			t.Fatal("the cluster has a second client")
		}
		if got := f.clients["c1"].members; len(got) != 1 || got[0].ID != member.ID {
			t.Fatalf("after the view at index %d the members are %v", v.Index(), got)
		}
	}
}

func TestPoolOmitsTheUnstartedPodsOfANewCluster(t *testing.T) {
	f := newFixture(t)
	row, _ := f.create("c1").Cluster("c1")
	members := []wire.Instance{
		{ID: "c1-redis-node-0", Cluster: "c1", Role: wire.RoleMaster, Host: "pod-0.test", Health: wire.HealthHealthy},
		{ID: "c1-redis-node-1", Cluster: "c1", Role: wire.RoleUnknown, Host: "pod-1.test", Health: wire.HealthStopped},
	}

	// Later, the Sentinel beside a stopped Redis may be needed.
	for i, phase := range []wire.Phase{wire.PhaseCreating, wire.PhaseDegraded} {
		status := row.Status
		status.Phase = phase
		f.get(f.apply(state.ReportCluster{Name: "c1", Status: status, Instances: members}), "c1")

		if got := f.clients["c1"].members; len(got) != i+1 {
			t.Errorf("%s: got the members %v, want %d", phase, got, i+1)
		}
	}
}

func TestPoolClosesRemovedClusters(t *testing.T) {
	f := newFixture(t)
	old := f.create("c1")
	f.get(old, "c1")
	f.get(f.create("c2"), "c2")
	if _, err := f.Get(old, "c2"); !errors.Is(err, wire.ErrNotFound) || len(f.removed) > 0 {
		t.Fatalf("a view from before the cluster gives %v and closes %v", err, f.removed)
	}
	f.apply(state.RemoveCluster{Name: "c1"})
	f.apply(state.PurgeCluster{Name: "c1"})
	f.get(f.create("c3"), "c3")
	if !slices.Equal(f.removed, []wire.ClusterName{"c1"}) || len(f.clients) != 2 {
		t.Fatalf("%v are closed, and %d are open", f.removed, len(f.clients))
	}
	f.Close()
	if _, err := f.Get(f.state.View(), "c2"); !errors.Is(err, wire.ErrUnavailable) {
		t.Fatalf("after Close: %v", err)
	}
}
