package raftstore

import (
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/peer"
)

// lateHeartbeat is a network that delays one heartbeat to n3, and then fails it.
type lateHeartbeat struct {
	holdNext    atomic.Bool
	dropEntries atomic.Bool // keeps n3 behind, and so without a vote
	held        atomic.Bool
	fail        chan struct{}
}

type lateHeartbeatTransport struct {
	fullTransport
	late *lateHeartbeat
}

func (t lateHeartbeatTransport) AppendEntries(id raft.ServerID, to raft.ServerAddress, args *raft.AppendEntriesRequest, reply *raft.AppendEntriesResponse) error {
	switch {
	case id != "n3":
	case isHeartbeat(args) && t.late.holdNext.CompareAndSwap(true, false):
		t.late.held.Store(true)
		<-t.late.fail
		return errors.New("the heartbeat has timed out")
	case !isHeartbeat(args) && t.late.dropEntries.Load():
		return errors.New("the entries are lost")
	}
	return t.fullTransport.AppendEntries(id, to, args, reply)
}

// A heartbeat to a machine that is off fails only after its timeout. By then, an agent
// with an empty disk may have taken the name.
func TestHeartbeatToPredecessorDoesNotCostTheVote(t *testing.T) {
	t.Parallel()
	late := &lateHeartbeat{fail: make(chan struct{})}
	f := newFleet(t, 3)
	f.change = func(c *Config) {
		c.Expect = 3
		c.hooks.transport = func(t *raft.NetworkTransport) fullTransport { return lateHeartbeatTransport{t, late} }
	}
	f.startAll(names(3)...)
	f.ready(names(3)...)
	f.makeLeader("n1")
	leader := f.store("n1")

	func() {
		defer close(late.fail)

		late.holdNext.Store(true)
		f.waitFor("a heartbeat is held", func() bool {
			if f.store("n3").isLeader() { // a busy machine has caused an election
				f.makeLeader("n1")
			}
			return late.held.Load()
		})
		f.kill("n3")
		f.wipe("n3")
		late.dropEntries.Store(true)
		f.start("n3")
		f.waitFor("n3 is admitted, and answers heartbeats", func() bool {
			server, known := leader.server("n3")
			return known && server.Suffrage == raft.Nonvoter && f.store("n3").hasLeader()
		})
		f.expectNever("n3 votes without entries", fastMembership().DeadAfter, func() bool { return len(f.voters()) == 3 })
	}()

	late.dropEntries.Store(false)
	f.waitForVoters(names(3)...)
}

// fixedResult is a network on which each message ends with err.
type fixedResult struct {
	fullTransport
	err error
}

func (t fixedResult) AppendEntries(raft.ServerID, raft.ServerAddress, *raft.AppendEntriesRequest, *raft.AppendEntriesResponse) error {
	return t.err
}

func TestHeartbeatsKeepTheLastResult(t *testing.T) {
	t.Parallel()
	h := newHeartbeats(heartbeatFailureDelay, func(wire.NodeName) bool { return true })
	lost := errors.New("the message is lost")

	for _, step := range []struct {
		after   string
		args    raft.AppendEntriesRequest
		err     error
		failing bool
	}{
		{"lost first entries", raft.AppendEntriesRequest{Entries: []*raft.Log{{Index: 1}}}, lost, false},
		{"a lost check of the log", raft.AppendEntriesRequest{PrevLogEntry: 1}, lost, false},
		{"a lost heartbeat", raft.AppendEntriesRequest{}, lost, true},
		{"an answered heartbeat", raft.AppendEntriesRequest{}, nil, false},
	} {
		transport := heartbeatTransport{fixedResult{err: step.err}, h}
		err := transport.AppendEntries("n2", "", &step.args, &raft.AppendEntriesResponse{})

		if got := h.failing("n2"); got != step.failing || !errors.Is(err, step.err) {
			t.Errorf("after %s: got failing %t and error %v, want %t and %v", step.after, got, err, step.failing, step.err)
		}
	}
}

func TestHeartbeatsStartAnewInEachTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHeartbeats(heartbeatFailureDelay, func(wire.NodeName) bool { return true })
		want := func(after time.Duration, reaches bool, when string) {
			t.Helper()
			<-time.After(after)
			if got := h.reaches("n2"); got != reaches {
				t.Errorf("got reached %t %s, want %t", got, when, reaches)
			}
		}

		want(time.Hour, false, "before the first term")

		for range 2 {
			h.begin()
			want(heartbeatFailureDelay-time.Second, false, "while the first heartbeat may still fail")
			want(time.Second, true, "without a failure in this term")

			h.set("n2", true)
			want(0, false, "after a failure")
		}
	})
}

func TestHeartbeatsDecideOnAgentUnknownToGossip(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 1)
	f.change = func(c *Config) { c.Expect, c.hooks.failureDelay = 1, time.Hour }
	f.startAll("n1")
	f.ready("n1")
	leader := f.store("n1")

	// No real heartbeat goes to n2, and no round of the leader runs during a change.
	err := leader.membership.change(f.ctx, func() error {
		for _, failing := range []bool{false, true} {
			leader.heartbeats.set("n2", failing)
			if got := leader.reaches("n2", false); got == failing {
				t.Errorf("got alive %t while its heartbeats fail: %t, want the opposite", got, failing)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}

	if follower := newFleet(t, 3).start("n1"); follower.reaches("n2", false) {
		t.Error("got alive from an agent that sends no heartbeats, want dead")
	}
}

func TestHeartbeatsForgetRemovedAgent(t *testing.T) {
	t.Parallel()
	f := founded(t, 1)
	leader := f.store("n1")

	err := leader.membership.change(f.ctx, func() error {
		leader.membership.voterView(nil) // the term's first view clears all failures
		leader.heartbeats.set("n2", true)
		return leader.membership.remove("n2")
	})

	if got := leader.heartbeats.failing("n2"); got || err != nil {
		t.Errorf("got failing %t and error %v, want neither", got, err)
	}
}

// A leader that sends nothing must not claim that it reaches the others.
func TestHeartbeatsOfStalledLeaderFail(t *testing.T) {
	t.Parallel()
	f := founded(t, 3)
	for _, name := range names(3) {
		end := f.store(name).logs.writes.begin()
		defer end()
	}

	f.waitFor("a heartbeat fails", func() bool {
		return slices.ContainsFunc(names(3), func(name wire.NodeName) bool {
			s := f.store(name)
			s.logs.writes.since.Store(new(time.Now().Add(-stallAfter)))
			return slices.ContainsFunc(names(3), s.heartbeats.failing)
		})
	})
}

// Of the other servers, a check asks only one.
func TestConflictCheckAsksServersThatMissHeartbeats(t *testing.T) {
	t.Parallel()
	f := founded(t, 1)
	leader := f.store("n1")

	recovered := leader.membership.currentRecord()
	for _, name := range []wire.NodeName{"n2", "n3"} {
		lost := opened(t, f.ctx, Config{Node: name, Dir: t.TempDir(), Bind: "127.0.0.1:0", Expect: 1})
		recovered.Former = append(recovered.Former, lost.Deployment())
		f.gossip.set(Peer{Name: name, Addr: lost.Addr(), Alive: true})

		if err := leader.raft.AddNonvoter(raft.ServerID(name), peer.Address(name, lost.Addr()), 0, 0).Error(); err != nil {
			t.Fatal(err)
		}
	}

	f.waitFor("one check finds both", func() bool {
		m := newMembership(leader, recovered)
		defer m.cancel()

		m.findConflicts()
		return len(m.conflicts) == 2
	})
}

func TestSilenceCountsWhileGossipSeesTheAgent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dead := map[wire.NodeName]bool{"returned": true}
		h := newHeartbeats(heartbeatFailureDelay, func(name wire.NodeName) bool { return !dead[name] })

		for second := range 30 {
			dead["returned"] = second < 25
			h.set("blocked", true)
			h.set("returned", true)
			h.set("died", true)
			h.set("flapping", second != 15)
			time.Sleep(time.Second)
		}
		dead["died"] = true

		if got := h.silentFor(maxSilence); len(got) != 1 || got["blocked"] != 30*time.Second {
			t.Errorf("got %v, want only blocked, for 30 s", got)
		}
		h.begin()
		if got := h.silentFor(maxSilence); len(got) != 0 {
			t.Errorf("got %v in a new term, want nothing", got)
		}
	})
}
