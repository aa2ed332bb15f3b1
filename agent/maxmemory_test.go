package agent

import (
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/testkit/agenttest"
	"github.com/framedb/framedb/raftstore/state"
)

func TestMaxMemoryFollowsItsNodeUnlessItWasSet(t *testing.T) {
	t.Parallel()
	store := newLeader(t).store
	propose := func(cmd state.Command) {
		t.Helper()
		_, err := store.Propose(t.Context(), "", cmd)
		agenttest.Must(t, err)
	}
	register := func(name wire.NodeName, memory int64) {
		t.Helper()
		node := wire.Node{Name: name, Tags: []wire.NodeTag{"site"}, Driver: "process", Memory: memory}
		propose(state.RegisterNode{Node: node, DefaultMaxMemory: followingMaxMemory(store.View(), &node)})
	}

	register("n1", 16<<30)
	register("n2", 16<<30)
	for name, isDefault := range map[wire.ClusterName]bool{"default": true, "set": false} {
		spec := wire.ClusterSpec{NodeTag: "site", Replicas: 2, Quorum: 1, MaxMemory: 2 << 30, MaxMemoryDefault: isDefault}
		propose(state.CreateClusters{Names: []wire.ClusterName{name}, Spec: spec})
		propose(state.AssignOwner{Item: state.Item{Cluster: name}, Owner: "n1"})
	}

	for _, step := range []struct {
		desc         string
		node         wire.NodeName
		memory, want int64
		isReported   bool
	}{
		{"another boot", "n1", 16<<30 - 4096, 2 << 30, false},
		{"a limit", "n1", 1 << 30, 128 << 20, true},
		{"a higher limit", "n1", 8 << 30, 1 << 30, false},
		{"a limit on a node without members", "n2", 1 << 30, 1 << 30, false},
		{"more memory beside a small node", "n1", 16 << 30, 1 << 30, false},
	} {
		register(step.node, step.memory)

		following, _ := store.View().Cluster("default")
		set, _ := store.View().Cluster("set")
		if following.MaxMemory != step.want || !following.MaxMemoryDefault || set.MaxMemory != 2<<30 {
			t.Errorf("%s: got %+v and %+v, want a default of %d beside the limit that was set", step.desc, following.ClusterSpec, set.ClusterSpec, step.want)
		}

		got := maxMemoryFindings(store.View(), "n1")
		isReported := len(got) == 1 && strings.HasSuffix(got[0].Command, "update set --max-memory 128MiB")
		if isReported != step.isReported || (!isReported && len(got) > 0) {
			t.Errorf("%s: got %+v, want a finding: %v", step.desc, got, step.isReported)
		}
	}
}
