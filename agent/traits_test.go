package agent

import (
	"context"
	"fmt"
	"testing"

	"github.com/framedb/framedb/agent/config"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/deploy/kubernetes"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/raftstore/state"
)

// podDriver is a driver of which only the name is needed.
type podDriver struct{ deploy.Driver }

func (podDriver) Name() string { return config.KubernetesDriver }

func TestRegistrationFollowsTheNode(t *testing.T) {
	t.Parallel()
	a := newLeader(t)
	a.driver, a.lifecycle.log = podDriver{}, a.log
	a.cfg = config.Config{Driver: config.KubernetesDriver, Listen: "127.0.0.1:5000", EphemeralLabels: []string{"spot"}}

	propose := func(cmd state.Command) {
		t.Helper()
		_, err := a.store.Propose(t.Context(), "", cmd)
		agenttest.Must(t, err)
	}
	await := func(want traits) {
		t.Helper()
		testkit.Eventually(t, func() error {
			n, registered := a.store.View().Node(a.node)
			if !registered || traitsOf(n) != want || n.Draining != want.cordoned || n.Deleted {
				return fmt.Errorf("got %+v, want %+v", n, want)
			}
			return nil
		})
	}

	spot := kubernetes.NodeState{Exists: true, Labels: map[string]string{"spot": ""}}
	a.ownNode.set(spot)
	agenttest.Must(t, a.propose(t.Context(), 0))
	await(traits{ephemeral: true})

	agenttest.Must(t, followTraits(context.Background(), a))
	t.Cleanup(func() { agenttest.Must(t, a.lifecycle.stop()) })

	a.ownNode.set(kubernetes.NodeState{Exists: true, Cordoned: true, ControlPlane: true})
	await(traits{cordoned: true, controlPlane: true})
	a.ownNode.set(spot)
	await(traits{ephemeral: true})

	// The leader has taken the agent for dead.
	propose(state.MarkNodeDeleted{Name: a.node})
	await(traits{ephemeral: true})
	propose(state.RemoveNode{Name: a.node})
	await(traits{ephemeral: true})

	a.ownNode.set(kubernetes.NodeState{})
	await(traits{ephemeral: true, cordoned: true})
}

func TestAgentThatCannotReadItsNodeKeepsItsTraitsAndSaysSo(t *testing.T) {
	t.Parallel()
	a := newLeader(t)
	a.cfg.Driver = config.KubernetesDriver
	a.ownNode.setProblem(fmt.Errorf("nodes is forbidden"))

	if got, want := a.traits(&wire.Node{Ephemeral: true}), (traits{ephemeral: true}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	agenttest.Must(t, agenttest.ContainsAll(fmt.Sprint(a.traitFindings()), "cannot read its Node", "nodes is forbidden"))

	a.ownNode.set(kubernetes.NodeState{Exists: true})
	if got := a.traitFindings(); len(got) > 0 {
		t.Errorf("got %+v once it has read the node, want no finding", got)
	}
}

func TestAgentThatHasNeverReadItsNodeIsEphemeralBesideSpotNodes(t *testing.T) {
	t.Parallel()
	a := newLeader(t)
	a.cfg.Driver = config.KubernetesDriver
	if a.traits(nil).ephemeral {
		t.Error("got an ephemeral agent in a deployment without spot nodes")
	}

	spot := state.RegisterNode{Node: wire.Node{Name: "spot", Tags: []wire.NodeTag{"site"}, Ephemeral: true}}
	for _, cmd := range []state.Command{state.RecordFeatureLevel{Level: state.CloudLevel}, spot} {
		_, err := a.store.Propose(t.Context(), "", cmd)
		agenttest.Must(t, err)
	}
	if !a.traits(nil).ephemeral {
		t.Error("got a permanent agent beside a spot node")
	}
}
