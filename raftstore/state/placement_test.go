package state_test

import (
	"slices"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

func TestMembersArePlacedAcrossNodes(t *testing.T) {
	l := owned(t)
	spec := wire.ClusterSpec{NodeTag: "node-1", Replicas: 3, Quorum: 2, AcrossNodes: true}
	must(t, l.do(t, state.CreateClusters{Names: []wire.ClusterName{"wide"}, Spec: spec}))
	must(t, l.do(t, state.AssignOwner{Item: state.Item{Cluster: "wide"}, Owner: "n1"}))
	nodes := []wire.NodeName{"n2", "n1", "n3"}
	must(t, l.do(t, state.PlaceMembers{Name: "wide", Epoch: 1, Nodes: nodes}))
	must(t, l.do(t, state.AssignOwner{Item: state.Item{Cluster: "wide"}, Owner: "n2", Epoch: 1}))
	if left := leftovers(l, "n1"); left != "" {
		t.Errorf("the former owner is told to remove its member: %s", left)
	}
	for name, cmd := range map[string]state.Command{
		"a former owner":        state.PlaceMembers{Name: "wide", Epoch: 1, Nodes: nodes[:2]},
		"one node twice":        state.PlaceMembers{Name: "wide", Epoch: 2, Nodes: []wire.NodeName{"n1", "n2", "n1"}},
		"a cluster on one node": state.PlaceMembers{Name: "a", Epoch: 1, Nodes: nodes},
		"across_nodes off":      state.UpdateCluster{Name: "wide", UpdateCluster: wire.UpdateCluster{AcrossNodes: new(false)}},
		"two members":           state.UpdateCluster{Name: "wide", UpdateCluster: wire.UpdateCluster{Replicas: new(2), Quorum: new(1)}},
		"a quorum of all":       state.UpdateCluster{Name: "wide", UpdateCluster: wire.UpdateCluster{Quorum: new(3)}},
	} {
		if l.do(t, cmd).Err == nil {
			t.Errorf("%s is accepted", name)
		}
	}
	placed := l.View().ClustersPlacedOn("n3")
	if len(placed) != 1 || !slices.Equal(placed[0].Placement, nodes) || placed[0].DownAfter != 5000 {
		t.Fatalf("n3 has %+v", placed)
	}
	must(t, l.do(t, state.PlaceMembers{Name: "wide", Epoch: 2, Nodes: nodes[:2]}))
	if placed := l.View().ClustersPlacedOn("n3"); len(placed) != 0 {
		t.Errorf("n3 still has %+v", placed)
	}
}
