package agent

import (
	"fmt"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/raftstore/state"
)

func TestMissedAgentIsAliveOnlyWhileItKeepsAnswering(t *testing.T) {
	const answers, want = "++--+++++-++--+", "......yyyyyyy.."

	var missed missedAgents
	got := ""
	for _, answer := range answers {
		missed.note(map[wire.NodeName]bool{"n": answer == '+'})
		got += map[bool]string{true: "y", false: "."}[missed.isAlive("n")]
	}

	if got != want {
		t.Errorf("got %s for the answers %s, want %s", got, answers, want)
	}
}

// After a restart, gossip knows nothing of an agent whose gossip port is blocked.
func TestMissedAgentIsAskedAlthoughGossipHasNeverSeenIt(t *testing.T) {
	t.Parallel()
	a := newLeader(t)
	for _, name := range []wire.NodeName{"n1", "unseen"} {
		_, err := a.store.Propose(t.Context(), "", state.RegisterNode{Node: wire.Node{Name: name}})
		agenttest.Must(t, err)
	}

	if got, want := fmt.Sprint(askMissed(t.Context(), a)), "map[unseen:false]"; got != want {
		t.Errorf("got the answers %s, want %s", got, want)
	}
}
