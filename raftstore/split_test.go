package raftstore

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
)

// Gossip declares an agent dead while Raft still reaches it, as happens with mismatched
// keys. The agent counts as alive, keeps its vote and cannot be forgotten until it really
// stops.
func TestHeartbeatsOverrideGossip(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	f := newFleet(t, 4)
	f.change = func(c *Config) { c.Expect, c.MaxVoters, c.hooks.failureDelay = 4, 3, 200*time.Millisecond }
	f.startAll(names(4)...)
	f.ready(names(4)...)
	f.waitForVoters("n1", "n2", "n3")
	f.makeLeader("n1")
	s := f.store("n1")
	alive := func(name wire.NodeName) bool {
		for _, server := range f.store(f.leader()).RaftStatus().Servers {
			if server.Name == name {
				return server.Alive
			}
		}
		return false
	}

	f.gossip.died("n3")
	f.waitFor("the leader calls n3 alive", func() bool { return alive("n3") })
	f.expectNever("n3 lost its vote", 10*fastMembership().DeadAfter, func() bool { return !slices.Contains(s.Status().Voters, "n3") })
	for _, through := range names(2) {
		if err := f.store(through).Forget(f.ctx, "n3"); !errors.Is(err, wire.ErrConflict) {
			t.Errorf("forget n3 through %s: %v", through, err)
		}
		if !f.store(through).Answers(f.ctx, "n3") {
			t.Errorf("n3 does not answer %s", through)
		}
	}

	f.kill("n3")
	f.waitFor("the leader calls n3 dead", func() bool { return !alive("n3") })
	f.waitForVoters("n1", "n2", "n4")
	if s.Answers(f.ctx, "n3") {
		t.Error("n3 answers though it is dead")
	}
}
