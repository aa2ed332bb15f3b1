package agent

import (
	"context"
	"strings"
	"testing"

	"github.com/framedb/framedb/agent/health"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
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

		got := health.MaxMemoryFindings(store.View(), "n1")
		isReported := len(got) == 1 && strings.HasSuffix(got[0].Command, "update set --max-memory 128MiB")
		if isReported != step.isReported || (!isReported && len(got) > 0) {
			t.Errorf("%s: got %+v, want a finding: %v", step.desc, got, step.isReported)
		}
	}
}

// namedDriver is a driver that has only its name.
type namedDriver struct {
	deploy.Driver
	name string
}

func (d namedDriver) Name() string { return d.name }

// newOwner returns the agent of a node with this memory. It owns the cluster "c", whose two members have
// a default max_memory of 2 GiB.
func newOwner(t *testing.T, memory int64, policy string) *agent {
	t.Helper()
	a := newLeader(t)
	a.driver, a.cfg.NodeTags = namedDriver{name: "process"}, []wire.NodeTag{"site"}

	spec := wire.ClusterSpec{NodeTag: "site", Replicas: 2, Quorum: 1, MaxMemory: 2 << 30, MaxMemoryDefault: true, MaxMemoryPolicy: policy}
	for _, cmd := range []state.Command{
		state.RegisterNode{Node: wire.Node{Name: a.node, Tags: a.cfg.NodeTags, Driver: "process", Memory: memory}},
		state.CreateClusters{Names: []wire.ClusterName{"c"}, Spec: spec},
		state.AssignOwner{Item: state.Item{Cluster: "c"}, Owner: a.node},
	} {
		_, err := a.store.Propose(t.Context(), "", cmd)
		agenttest.Must(t, err)
	}
	return a
}

func ownedCluster(a *agent) *wire.Cluster {
	c, _ := a.store.View().Cluster("c")
	return c
}

func TestMaxMemoryOfAnEvictingClusterShrinksOnlyToAvoidAKill(t *testing.T) {
	t.Parallel()
	a := newOwner(t, 16<<30, "allkeys-lru")

	for memory, want := range map[int64]int64{8 << 30: 0, 4 << 30: 512 << 20, 32 << 30: 4 << 30} {
		node := wire.Node{Name: a.node, Driver: "process", Memory: memory}
		if got := followingMaxMemory(a.store.View(), &node)["c"]; got != want {
			t.Errorf("with %d GiB: got a new limit of %d, want %d", memory>>30, got, want)
		}
	}
}

func TestMaxMemoryFollowsALimitWhileTheAgentRuns(t *testing.T) {
	t.Parallel()
	a := newOwner(t, 1<<20, "noeviction")
	before := ownedCluster(a)
	agenttest.Must(t, a.propose(t.Context(), 1<<50))

	// The new generation makes the owner apply the limit.
	if got := ownedCluster(a); got.MaxMemory != 1<<47 || got.Generation <= before.Generation {
		t.Fatalf("got %d at generation %d, want %d at a new one", got.MaxMemory, got.Generation, 1<<47)
	}

	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		a.followMemory(ctx)
	}()
	defer func() { <-done }()
	defer cancel()

	testkit.Until(t, "the limit follows this machine", testkit.Holds(func() bool { return ownedCluster(a).MaxMemory == a.nodeMemory()/8 }))
}

func TestMaxMemoryStaysWhereItMustNotFollow(t *testing.T) {
	t.Parallel()
	for name, shrink := range map[string]func(*testing.T, *agent) error{
		"on Kubernetes, where pods would restart": func(t *testing.T, a *agent) error {
			a.driver = namedDriver{name: "kubernetes"}
			return a.propose(t.Context(), 1<<30)
		},
		"if a user has set it meanwhile": func(t *testing.T, a *agent) error {
			node := wire.Node{Name: a.node, Driver: "process", Memory: 1 << 30}
			late := state.RegisterNode{Node: node, DefaultMaxMemory: followingMaxMemory(a.store.View(), &node)}
			_, err := a.store.Propose(t.Context(), "", state.UpdateCluster{Name: "c", UpdateCluster: wire.UpdateCluster{MaxMemory: new(int64(2<<30 + 1))}})
			agenttest.Must(t, err)

			_, err = a.store.Propose(t.Context(), "", late)
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := newOwner(t, 16<<30, "noeviction")
			agenttest.Must(t, shrink(t, a))

			if got := ownedCluster(a).MaxMemory; got < 2<<30 {
				t.Errorf("got %d, want the former limit", got)
			}
		})
	}
}

func TestMaxMemoryAboveTheNodesIsInTheStatus(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	a := agenttest.Start(t)
	a.Framedb("cluster create c --node-tag node-1 --replicas 1 --max-memory 100000GiB", 0)
	a.AwaitOutput("status", 0, "Redis would be killed before it is full")
}
