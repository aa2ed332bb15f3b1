package agent

import (
	"fmt"
	"slices"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/cluster"
)

// A new field is used only when all registered agents support it, including those that are
// down.
func TestNewFieldsRequireAllAgents(t *testing.T) {
	member := func(name wire.NodeName, fields int) cluster.Member {
		return cluster.Member{Name: name, Meta: cluster.Meta{Fields: fields}}
	}
	for _, c := range []struct {
		name    string
		members []cluster.Member
		nodes   []*wire.Node
		want    bool
	}{
		{"alone", nil, nil, true},
		{"registered before", nil, []*wire.Node{{Name: "self"}}, true},
		{"all are new", []cluster.Member{member("b", 1)}, []*wire.Node{{Name: "self"}, {Name: "b"}}, true},
		{"newer ones, too", []cluster.Member{member("b", 2)}, []*wire.Node{{Name: "b"}}, true},
		{"one is old", []cluster.Member{member("b", 0), member("c", 1)}, []*wire.Node{{Name: "b"}, {Name: "c"}}, false},
		{"one was never seen", nil, []*wire.Node{{Name: "b"}}, false},
		{"one that is down registered its memory", nil, []*wire.Node{{Name: "b", Memory: 1}}, true},
	} {
		if got := allSupport(featureMemory, "self", c.members, c.nodes); got != c.want {
			t.Errorf("%s: %v", c.name, got)
		}
	}
	if allSupport(featureSubfolders, "self", []cluster.Member{member("b", featureMemory)}, []*wire.Node{{Name: "b", Memory: 1}}) {
		t.Error("an agent that keeps its memory is taken for one that keeps all")
	}
}

// An agent registers its node's memory, which determines a cluster's default memory limit.
func TestAgentRegistersNodeMemory(t *testing.T) {
	t.Parallel()
	p := newProc(t)
	p.startReady()
	c, err := client.New(client.Config{Addrs: []string{"http://" + p.addr}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	nodes, err := c.Nodes(t.Context())
	if err != nil || len(nodes) != 1 || nodes[0].Memory < 1<<28 {
		t.Fatalf("%+v, %v", nodes, err)
	}
	made, err := c.CreateCluster(t.Context(), wire.CreateCluster{Name: "alpha", ClusterSpec: wire.ClusterSpec{NodeTag: nodes[0].AllTags()[0], Replicas: 1, Quorum: 1}}, 0)
	if err != nil || made.MaxMemory != nodes[0].Memory/4 {
		t.Errorf("%+v, %v", made, err)
	}
}

// All agents register their memory, including those that started before they saw the
// others.
func TestAllAgentsRegisterNodeMemory(t *testing.T) {
	t.Parallel()
	s := newThreeAgents(t)
	s.startReady(0, 1, 2)
	c, err := client.New(client.Config{Addrs: []string{"http://" + s.procs[0].addr}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	eventually(t, func() error {
		nodes, err := c.Nodes(t.Context())
		if err != nil || len(nodes) != 3 || slices.ContainsFunc(nodes, func(n wire.Node) bool { return n.Memory == 0 }) {
			return fmt.Errorf("%+v, %w", nodes, err)
		}
		return nil
	})
}

// Released agents gossip these levels, so they are given as numbers.
func TestDataFormatFollowsFromTheFeatureLevel(t *testing.T) {
	for level, want := range map[int]int{0: 1, 4: 1, 5: 2, 6: 3, 7: 4, 8: 5, featureLevel + 1: 0} {
		if got := dataFormat(level); got != want {
			t.Errorf("level %d: got format %d, want %d", level, got, want)
		}
	}
}

func TestFeatureLevelWaitsForAgentsThatAreNotRegisteredYet(t *testing.T) {
	older := cluster.Member{Name: "b", Alive: true, Meta: cluster.Meta{Fields: featureStages}}
	if mayRecordLevel("self", []cluster.Member{older}, nil) {
		t.Error("the level is recorded while an older agent joins")
	}

	older.Alive = false
	if mayRecordLevel("self", []cluster.Member{older}, []*wire.Node{{Name: "b"}}) {
		t.Error("the level is recorded while an older agent is down")
	}
	if !mayRecordLevel("self", []cluster.Member{older}, nil) {
		t.Error("an agent that was removed holds up the level")
	}
}
