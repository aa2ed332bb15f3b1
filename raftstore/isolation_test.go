package raftstore

import (
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit/memnet"
	"github.com/framedb/framedb/raftstore/state"
)

// newSplitFleet starts and registers n1 to n4. Only n1 votes, so it leads on any side of a split.
func newSplitFleet(t *testing.T, more ...state.Command) (*fleet, *memnet.Network) {
	f, network := newFleet(t, 4), memnet.New()
	t.Cleanup(network.Heal)
	f.change = func(c *Config) {
		c.Expect, c.MaxVoters = 4, 1
		c.Bind, c.Network = string(c.Node)+":0", network.Host(string(c.Node))
		c.hooks.split = splitTiming{gap: time.Second, leaderless: 1100 * time.Millisecond, steady: time.Second}
	}
	f.startAll(names(4)...)
	f.ready(names(4)...)

	for _, name := range names(4) {
		more = append(more, state.RegisterNode{Node: wire.Node{Name: name}})
	}
	for _, cmd := range more {
		if _, err := f.store("n1").Propose(f.ctx, "", cmd); err != nil {
			t.Fatal(err)
		}
	}
	f.check()
	return f, network
}

// isConfirmedByOthers reports whether the answers of other agents shorten an agent's Isolation.
func (f *fleet) isConfirmedByOthers(name wire.NodeName) bool {
	staleness := f.store(name).Staleness()
	return f.store(name).isLeaderless() && f.store(name).Isolation() < staleness
}

func (f *fleet) waitForReach(want int, leaderless ...wire.NodeName) {
	f.t.Helper()
	f.waitFor("the leader notices the split", func() bool {
		reached, _ := f.store("n1").Reach()
		return reached == want
	})
	for _, name := range leaderless {
		f.waitFor(string(name)+" has no leader", f.store(name).isLeaderless)
	}
}

func TestSplitLeavesTheWorkToTheLargerSide(t *testing.T) {
	t.Parallel()
	f, network := newSplitFleet(t)

	network.Isolate("n1")
	f.waitForReach(1, "n4")
	f.waitFor("n4 goes on", func() bool { return f.isConfirmedByOthers("n4") })

	if f.store("n1").MayTakeOver("n4") {
		t.Error("the leader may take over from n4, which goes on")
	}
}

func TestSplitInHalvesLeavesTheWorkToTheLeader(t *testing.T) {
	t.Parallel()
	f, network := newSplitFleet(t)

	network.Partition([]string{"n1", "n2"}, []string{"n3", "n4"})
	f.waitForReach(2, "n3", "n4")
	f.waitFor("the leader may take over", func() bool { return f.store("n1").MayTakeOver("n4") })

	if f.store("n4").membership.mostAreLeaderless() {
		t.Error("n4 goes on, although the leader may take over")
	}
}

func TestIsolationIgnoresAgentsThatHaveALeader(t *testing.T) {
	t.Parallel()
	f, network := newSplitFleet(t)

	network.Cut("n1", "n4")
	f.waitForReach(3, "n4")
	f.waitFor("n4 finds no majority", func() bool { return !f.store("n4").membership.mostAreLeaderless() })
}

// An agent never counts for a takeover while its answer that it has no leader may keep a camera going.
func TestContactsExcludeRecentlyLeaderlessAgents(t *testing.T) {
	t.Parallel()
	timing := defaultSplitTiming()
	delays := rapid.SampledFrom([]time.Duration{0, 0, 0, 0, 100 * time.Millisecond, time.Second, 2 * time.Second, 5 * time.Second})

	rapid.Check(t, func(t *rapid.T) {
		c, now := newContacts(timing.gap), time.Unix(1000, 0)
		var heard, leaderless time.Time
		pass := func(label string) {
			now = now.Add(delays.Draw(t, label))
			if now.Sub(heard) >= timing.leaderless {
				leaderless = now
			}
			if age := now.Sub(leaderless); age < timing.steady && c.hasLasted("n", timing.steady, now) {
				t.Fatalf("the agent counts, but had no leader %v ago", age)
			}
		}

		for range 50 {
			sent := now
			pass("request")
			heard = now
			pass("reply")
			c.record("n", sent, now)
			pass("pause")
		}
	})
}
