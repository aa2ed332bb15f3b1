package agent

import (
	"fmt"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/cluster"
	"github.com/framedb/framedb/internal/testkit/agenttest"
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

func TestMissedAgentNamesItselfOnlyIfItMissesSeveral(t *testing.T) {
	servers := []wire.RaftServer{{Name: "a", Alive: true}, {Name: "b", Alive: true}, {Name: "c", Alive: true}}
	self := cluster.Member{Name: "a", Alive: true}

	for want, members := range map[wire.NodeName][]cluster.Member{
		"a": {self, {Name: "b"}, {Name: "c"}},
		"b": {self, {Name: "b"}},
		"c": {self, {Name: "b", Alive: true}, {Name: "c"}},
	} {
		if got := missedByGossip("a", members, servers); len(got) != 1 || got[0].Node != want {
			t.Errorf("got %+v, want one finding about %s", got, want)
		}
	}
}
