package raftstore

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

// Two of three agents are declared lost and return with their data, as a majority of the
// old cluster. They acknowledge nothing, and both sides report the remedy.
func TestSupersededVotersRejectChanges(t *testing.T) {
	t.Parallel()
	f := founded(t, 3)
	original := f.change
	f.change = func(c *Config) {
		original(c)
		c.hooks.voterCheck = callTimeout // n1 must be heard on a busy machine, too
	}
	for _, name := range names(3) {
		f.kill(name)
	}
	list := []wire.RaftServer{{Name: "n1", Address: "127.0.0.1:1", Voter: true}}
	if _, err := Recover(RecoverConfig{Dir: f.config("n1").Dir, Servers: list, Lost: true}); err != nil {
		t.Fatal(err)
	}
	f.start("n1")
	f.ready("n1")
	f.write("n1", "b")

	f.startAll("n2", "n3")
	refusesAll := func() {
		t.Helper()
		f.waitFor("the lost ones say what to do", func() bool {
			notified := false
			for _, name := range []wire.NodeName{"n2", "n3"} {
				s := f.store(name)
				if res, err := s.Propose(f.ctx, "", state.RegisterNode{Node: wire.Node{Name: "x"}}); err == nil {
					t.Fatalf("%s acknowledged a change: %+v", name, res)
				}
				notified = notified || s.Problem() != nil && strings.Contains(s.Problem().Error(), "declared lost")
			}
			return notified
		})
	}
	refusesAll()
	f.waitFor("the lost ones elect a leader", func() bool { return f.store("n2").hasLeader() && f.store("n3").hasLeader() })
	refusesAll()
	f.waitFor("the recovered one names them", func() bool {
		reported := strings.Join(f.store("n1").Rivals(), "\n")
		return strings.Contains(reported, "agent n2") && strings.Contains(reported, "agent n3")
	})
	for _, name := range names(3) { // they must remember it without n1
		f.kill(name)
	}
	f.startAll("n2", "n3")
	refusesAll()
	f.start("n1")
	for _, name := range []wire.NodeName{"n2", "n3"} {
		f.kill(name)
		f.wipe(name)
	}
	f.startAll("n2", "n3")
	f.ready(names(3)...)
	f.check("a", "b")
	f.waitFor("nobody complains", func() bool {
		return f.store("n1").Problem() == nil && f.store("n2").Problem() == nil && f.store("n3").Problem() == nil
	})
}

// The lost agents have a leader before the recovered ones do. Its refusal would advise
// a survivor to give up its data.
func TestSupersededLeaderIsNotAskedForAdmission(t *testing.T) {
	t.Parallel()
	f := founded(t, 3)
	f.waitForVoters(names(3)...)
	for _, name := range names(3) {
		f.kill(name)
	}

	// n4 does not start, so n1 stays without a leader.
	list := []wire.RaftServer{{Name: "n1", Address: "127.0.0.1:1", Voter: true}, {Name: "n4", Address: "127.0.0.1:2", Voter: true}}
	if _, err := Recover(RecoverConfig{Dir: f.config("n1").Dir, Servers: list, Lost: true}); err != nil {
		t.Fatal(err)
	}

	f.startAll("n2", "n3")
	f.leader()
	survivor := f.start("n1")

	// A round looks for a leader first, and then for rivals.
	f.waitFor("n1 names both lost agents", func() bool { return len(survivor.Rivals()) == 2 })
	if err := survivor.Problem(); err != nil {
		t.Errorf("got %v, want no problem", err)
	}
}

// An agent may win an election right after the leader of another deployment has refused it.
func TestRefusalEndsWhenTheAgentLeads(t *testing.T) {
	t.Parallel()
	f := founded(t, 1)
	leader := f.store("n1")

	leader.membership.setRefused(wire.ErrConflict)
	f.waitFor("the leader has no problem", func() bool { return leader.Problem() == nil })
}

// openDuplicate opens one more agent under a name that another one has.
func (f *fleet) openDuplicate(name wire.NodeName, seen func() []Peer) *Store {
	f.t.Helper()
	cfg := f.config(name)
	cfg.Dir, cfg.Expect, cfg.Namesakes = filepath.Join(f.root, "second-"+string(name)), 0, seen
	s, err := Open(cfg)
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() { s.Close() })
	return s
}

// A second agent with a member's name is refused with the reason, whether that member is a
// follower or the leader.
func TestDuplicateAgentNameIsRefused(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 3)
	late := make(chan Peer, 1)
	seen := func() []Peer {
		select {
		case p := <-late:
			late <- p
			return []Peer{p}
		default:
			return nil
		}
	}
	f.change = func(c *Config) { c.Expect, c.Namesakes = 3, seen }
	f.startAll(names(3)...)
	f.ready(names(3)...)
	f.makeLeader("n1")
	for _, name := range names(2) {
		first := Peer{Name: name, Addr: f.store(name).Addr(), Alive: true}
		s := f.openDuplicate(name, func() []Peer {
			if name == "n1" {
				return []Peer{first}
			}
			return nil // the leader tells it
		})
		f.waitFor("the second "+string(name)+" is told", func() bool {
			err := s.Problem()
			return errors.Is(err, wire.ErrConflict) && strings.Contains(err.Error(), "two agents are named "+string(name))
		})
		if name == "n1" {
			late <- Peer{Name: name, Addr: s.Addr(), Alive: true}
			f.waitFor("the first n1 names the second", func() bool {
				return strings.Contains(strings.Join(f.store("n1").Rivals(), "\n"), s.Addr())
			})
		}
		f.waitForVoters(names(3)...)
		f.write(name, "c-"+wire.ClusterName(name))
	}
}

// Only the leader of the lost agents has met a recovered one.
func TestSupersededLeaderTellsItsFollowers(t *testing.T) {
	t.Parallel()
	f := founded(t, 3)
	f.waitFor("a leader learns it", func() bool {
		for _, name := range names(3) {
			if s := f.store(name); s.isLeader() {
				s.membership.resolveConflict(Peer{Name: "n4"}, StatusReply{Cluster: "recovered", Former: []string{s.logs.record().Cluster}})
				return true
			}
		}
		return false
	})

	for _, name := range names(3) {
		s := f.store(name)
		f.waitFor("each agent says that it was declared lost", func() bool {
			return s.tryReady(f.ctx) != nil && s.Problem() != nil && strings.Contains(s.Problem().Error(), "declared lost")
		})
	}
}
