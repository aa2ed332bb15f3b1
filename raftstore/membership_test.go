package raftstore

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/raftstore/state"
)

// founded returns n ready agents that have created cluster "a".
func founded(t *testing.T, n int) *fleet {
	t.Helper()
	f := newFleet(t, n)
	f.startAll(names(n)...)
	f.ready(names(n)...)
	f.write("n1", "a")
	f.check("a")
	return f
}

func TestLateAgentJoins(t *testing.T) {
	t.Parallel()
	f := founded(t, 3)
	f.change = func(c *Config) { c.Expect = 0 }
	f.startAll("n4", "m5") // one of them the first by name
	f.ready("n4", "m5")
	f.write("m5", "b")
	f.check("a", "b")
	f.waitForVoters("m5", "n1", "n2", "n3", "n4")
}

// All agents restart at new addresses, which they learn from gossip.
func TestAgentsAllRestartAtNewAddresses(t *testing.T) {
	t.Parallel()
	f := founded(t, 3)
	f.write("n2", "b")
	for _, name := range names(3) {
		f.kill(name)
	}
	f.startAll(names(3)...)
	f.ready(names(3)...)
	f.write("n3", "c")
	f.check("a", "b", "c")
}

func TestAgentRestartsAtNewAddress(t *testing.T) {
	t.Parallel()
	f := founded(t, 3)
	f.stop("n3")
	f.write("n1", "b")
	f.start("n3")
	f.ready("n3")
	f.check("a", "b")
	f.waitForVoters(names(3)...)
	if st := f.store("n1").RaftStatus(); st.Servers[2].Address != f.store("n3").Addr() {
		t.Errorf("n3 is at %s, not %s", st.Servers[2].Address, f.store("n3").Addr())
	}
}

// TestWipedVoterDoesNotVote: n3 lags, n2 loses its data, n1 dies. Between n3
// and an n2 that knows nothing there is no majority that has what was
// acknowledged.
func TestWipedVoterDoesNotVote(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	f := founded(t, 3)
	f.makeLeader("n1")
	f.kill("n3")
	f.write("n1", "b") // n1 and n2 have it
	f.kill("n2")
	f.wipe("n2")
	f.kill("n1")
	f.startAll("n2", "n3")
	f.waitFor("n3 stands for election", func() bool { return f.store("n3").raft.State() == raft.Candidate })
	f.expectNever("a leader without what was acknowledged", 2*time.Second, func() bool {
		return f.store("n3").isLeader() || f.store("n2").isLeader() || f.store("n2").hasState()
	})
	f.start("n1")
	f.ready(names(3)...)
	f.check("a", "b")
	f.waitForVoters(names(3)...)
	f.write("n2", "c")
	f.check("a", "b", "c")
}

// A voter that lost its data rejoins as a non-voter.
func TestWipedVoterRejoinsAsNonVoter(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 3)
	change := f.change
	f.change = func(c *Config) {
		change(c)
		c.Membership.Stable, c.Membership.StableFew = time.Hour, time.Hour
	}
	f.startAll(names(3)...)
	f.ready(names(3)...)
	f.write("n1", "a")
	f.kill("n3")
	f.wipe("n3")
	f.start("n3")
	f.ready("n3")
	f.check("a")
	f.waitForVoters("n1", "n2")
}

// TestAbandonedBootstrapDoesNotBlockJoin: n4 was asked to found with agents
// that never came.
func TestAbandonedBootstrapDoesNotBlockJoin(t *testing.T) {
	t.Parallel()
	f := founded(t, 3)
	s := f.start("n4")
	founding := Founding{ID: "x", Voters: 3, Members: []Member{{Name: "m1", DataID: "1"}, {Name: "m2", DataID: "2"}, {Name: "n4", DataID: s.DataID()}}}
	promised := s.membership.promise(founding)
	f.ready("n4")
	if r := s.membership.currentRecord(); promised == nil && !slices.Contains(r.Abandoned, "x") || r.Promise != nil {
		t.Errorf("it has promised (%v) and remembers %+v", promised, r)
	}
	f.check("a")
}

func TestDeadVoterIsReplaced(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 3)
	change := f.change
	f.change = func(c *Config) { change(c); c.MaxVoters = 3 }
	f.startAll(names(4)...)
	f.ready(names(4)...)
	f.write("n1", "a")
	f.waitFor("three vote", func() bool { return len(f.voters()) == 3 })
	gone := f.leader()
	f.kill(gone)
	rest := without(names(4), gone)
	f.waitForVoters(rest...)
	f.write(rest[0], "b")
	f.start(gone)
	f.ready(gone)
	f.check("a", "b")
	f.waitForVoters(rest...)
}

func without(all []wire.NodeName, one wire.NodeName) []wire.NodeName {
	return slices.DeleteFunc(all, func(n wire.NodeName) bool { return n == one })
}

// The voter is replaced although gossip sees it.
func TestUnreachableVoterIsReplaced(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 3)
	change := f.change
	f.change = func(c *Config) { change(c); c.MaxVoters = 3 }
	f.startAll(names(4)...)
	f.ready(names(4)...)
	f.waitFor("three vote", func() bool { return len(f.voters()) == 3 })
	gone := without(f.voters(), f.leader())[0]
	// Refusing connections is not enough: the voter could win an election over those that it has opened.
	if err := f.store(gone).raft.Shutdown().Error(); err != nil {
		t.Fatal(err)
	}
	f.waitForVoters(without(names(4), gone)...)
}

// TestMembershipChurnLosesNothing restarts, kills and wipes one agent of
// five at a time, whichever.
func TestMembershipChurnLosesNothing(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	f := founded(t, 5)
	acknowledged := []wire.ClusterName{"a"}
	for i := range 10 {
		one := rand.IntN(5)
		name, through := names(5)[one], names(5)[(one+1)%5]
		end := []string{"stop", "kill", "wipe"}[rand.IntN(3)]
		t.Logf("%s %s, which leads: %v", end, name, f.store(name).isLeader())
		if end == "stop" {
			f.stop(name)
		} else {
			f.kill(name)
		}
		if end == "wipe" {
			f.wipe(name)
		}
		c := wire.ClusterName(fmt.Sprint("b", i))
		f.write(through, c)
		acknowledged = append(acknowledged, c)
		f.start(name)
		f.ready(name)
		f.check(acknowledged...)
		// A wiped one counts again before the next one goes.
		f.waitForVoters(names(5)...)
	}
}

func TestCaughtUpAgentsAreDetected(t *testing.T) {
	t.Parallel()
	f := founded(t, 2)
	leader := f.store(f.leader())
	f.waitFor("a follower keeps up", func() bool {
		return leader.membership.isCaughtUp(f.ctx, "n1") && leader.membership.isCaughtUp(f.ctx, "n2")
	})
	f.gossip.set(Peer{Name: "n3", Addr: opened(t, f.ctx, Config{Node: "n3", Dir: t.TempDir(), Bind: "127.0.0.1:0", Expect: 1}).Addr(), Alive: true})
	f.waitFor("gossip knows n3", func() bool { return leader.directory.get()["n3"].Addr != "" })
	for _, name := range []wire.NodeName{"n3", "nobody"} {
		if leader.membership.isCaughtUp(f.ctx, name) {
			t.Errorf("%s keeps up", name)
		}
	}
}

// A leader that has started with a blocked gossip port knows the others only from Raft's configuration.
func TestCaughtUpAgentIsDetectedWithoutGossip(t *testing.T) {
	t.Parallel()
	f := founded(t, 2)
	leader := f.store("n1") // the only voter

	f.gossip.set(Peer{Name: "n2"})
	f.waitFor("gossip has no address of n2", func() bool { return leader.directory.get()["n2"].Addr == "" })

	f.waitFor("n2 keeps up", func() bool { return leader.membership.isCaughtUp(f.ctx, "n2") })
}

func TestDrainingLeaderBecomesFollower(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 3)
	change := f.change
	f.change = func(c *Config) { change(c); c.MaxVoters = 3 }
	f.startAll(names(4)...)
	f.ready(names(4)...)
	leader := f.leader()
	s := f.store(leader)
	propose(t, f.ctx, s, "", state.RegisterNode{Node: wire.Node{Name: leader}})
	propose(t, f.ctx, s, "", state.DrainNode{Name: leader, Draining: true})
	f.waitForVoters(without(names(4), leader)...)
	if f.leader() == leader {
		t.Error("it leads still")
	}
}

func TestMembershipIsValidated(t *testing.T) {
	t.Parallel()
	for want, mutate := range map[string]func(*Config){
		"max_voters":          func(c *Config) { c.MaxVoters = 4 },
		"membership.interval": func(c *Config) { c.Membership = fastMembership(); c.Membership.Interval = 0 },
		"expect":              func(c *Config) { c.Expect = -1 },
	} {
		cfg := testConfig(t.TempDir())
		mutate(&cfg)
		if _, err := Open(cfg); !errors.Is(err, wire.ErrInvalidArgument) || field(err) != want {
			t.Errorf("%s: %v", want, err)
		}
	}
}
