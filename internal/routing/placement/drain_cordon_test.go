package placement

import (
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

func TestPodLeavesACordonedNodeOnlyAfterADrain(t *testing.T) {
	s := newSite(t, 1)
	s.do(state.RegisterNode{Node: wire.Node{Name: "n1", Tags: []wire.NodeTag{"site"}, Cordoned: true}})
	single := &wire.Cluster{ClusterSpec: wire.ClusterSpec{NodeTag: "site", Replicas: 1}}

	for _, drained := range []bool{false, true} {
		s.do(state.DrainNode{Name: "n1", Draining: drained})
		if got := PodMustLeave(s.View(), single, "n1"); got != drained {
			t.Errorf("got %v, want %v", got, drained)
		}
	}
}

func TestProcessesAreNotEmptiedByEviction(t *testing.T) {
	st := &wire.Status{Driver: "process", Clusters: []wire.Cluster{{Name: "single"}}}
	instances := []wire.Resolved{{Instance: wire.Instance{Cluster: "single", Node: "n1"}}}

	if got := EmptiedByEviction(st, instances, "n1"); len(got) > 0 {
		t.Errorf("got %v, want no cluster", got)
	}
}
