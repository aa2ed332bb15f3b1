package placement

import (
	"fmt"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

func TestPodMustLeaveOnlyIfAnEvictionWouldEmptyIt(t *testing.T) {
	s := newSite(t, 1)
	check := func(spec wire.ClusterSpec, node wire.NodeName, want bool) {
		t.Helper()
		spec.NodeTag = "site"
		if got := PodMustLeave(s.View(), &wire.Cluster{ClusterSpec: spec}, node); got != want {
			t.Errorf("got %v, want %v", got, want)
		}
	}
	single := wire.ClusterSpec{Replicas: 1}

	s.do(state.DrainNode{Name: "n1", Draining: true})
	check(single, "n1", true)
	check(single, "n2", false)
	check(wire.ClusterSpec{Replicas: 2}, "n1", false)
	check(wire.ClusterSpec{Replicas: 1, Backup: true}, "n1", false)
	check(wire.ClusterSpec{Replicas: 1, Node: "n1"}, "n1", false)

	s.do(state.DrainNode{Name: "n2", Draining: true})
	s.do(state.DrainNode{Name: "n3", Draining: true})
	check(single, "n1", false)
}

func TestEvictionEmptiesClustersWithoutAnotherCopy(t *testing.T) {
	st := &wire.Status{Driver: "kubernetes", Members: []wire.Member{{Name: "n1"}, {Name: "n2", Tags: []wire.NodeTag{"wide"}}}}
	var instances []wire.Resolved
	add := func(name wire.ClusterName, spec wire.ClusterSpec, nodes ...wire.NodeName) {
		spec.Replicas = len(nodes)
		st.Clusters = append(st.Clusters, wire.Cluster{Name: name, ClusterSpec: spec})
		for _, node := range nodes {
			instances = append(instances, wire.Resolved{Instance: wire.Instance{Cluster: name, Node: node}})
		}
	}
	add("confined", wire.ClusterSpec{NodeTag: "narrow"}, "n1", "n1", "n1")
	add("saved", wire.ClusterSpec{NodeTag: "narrow", Backup: true}, "n1")
	add("spread", wire.ClusterSpec{NodeTag: "narrow"}, "n1", "n2")
	add("budgeted", wire.ClusterSpec{NodeTag: "wide"}, "n1", "n1")
	add("pinned", wire.ClusterSpec{NodeTag: "wide", Node: "n1"}, "n1", "n1")
	add("single", wire.ClusterSpec{NodeTag: "wide"}, "n1")
	add("away", wire.ClusterSpec{NodeTag: "wide"}, "n2")

	if got, want := fmt.Sprint(EmptiedByEviction(st, instances, "n1")), "[confined pinned single]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
