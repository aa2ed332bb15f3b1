package raftstore

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/hashicorp/raft"
)

func TestLeadershipIsTransferred(t *testing.T) {
	t.Parallel()
	f := founded(t, 3)
	// An election may come between, on a loaded machine.
	for _, to := range []wire.NodeName{"n2", "n3", "n3", "n1"} {
		through := f.store("n2")
		f.waitFor(fmt.Sprint(to, " leads when it is told to"), func() bool {
			return through.TransferLeadership(f.ctx, to) == nil && through.Status().Leader == to
		})
	}
	f.waitFor("another one leads when anybody is told to", func() bool {
		former := f.leader()
		return f.store("n3").TransferLeadership(f.ctx, "") == nil && f.leader() != former
	})
	f.waitFor("an unknown target is refused", func() bool {
		err := f.store("n3").TransferLeadership(f.ctx, "nobody")
		return errors.Is(err, wire.ErrInvalidArgument) && field(err) == "to"
	})
	single := founded(t, 1)
	if err := single.store("n1").TransferLeadership(f.ctx, ""); !errors.Is(err, wire.ErrConflict) {
		t.Errorf("of the only voter: %v", err)
	}
}

func TestForgetRemovesAgent(t *testing.T) {
	t.Parallel()
	f := founded(t, 3)
	f.startAll("n4")
	f.ready("n4")
	s := f.store("n2")
	f.waitFor("an agent that is alive is kept", func() bool { return errors.Is(s.Forget(f.ctx, "n4"), wire.ErrConflict) })
	f.kill("n4")
	for range 2 {
		f.waitFor("an agent that is dead is forgotten", func() bool { return s.Forget(f.ctx, "n4") == nil })
	}
	f.waitFor("it is gone", func() bool { _, ok := s.server("n4"); return !ok })
	leader := f.leader()
	f.waitFor("a leader forgets itself", func() bool { return f.store(leader).Forget(f.ctx, leader) == nil })
	f.expectNever("it joined again", 10*fastMembership().Interval, func() bool {
		for _, name := range names(3) {
			if _, in := f.store(name).server(leader); name != leader && f.store(name).isLeader() && in {
				return true
			}
		}
		return false
	})
	f.stop(leader)
	f.start(leader)
	f.ready(leader)
	f.check("a")
}

// With one of three voters dead, neither of the others can be removed.
func TestForgettingKeepsAMajority(t *testing.T) {
	t.Parallel()
	f := founded(t, 3)
	f.kill("n3")
	f.waitFor("it is refused", func() bool {
		return errors.Is(f.store("n2").Forget(f.ctx, "n2"), wire.ErrConflict)
	})
	f.write("n2", "b")
	f.check("a", "b")
}

// A stopping leader transfers leadership, so that a rolling restart needs no election
// timeout.
func TestStoppingLeaderTransfersLeadership(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 3)
	var transferred atomic.Bool
	f.change = func(c *Config) {
		c.Expect = 3
		c.hooks.transport = func(t *raft.NetworkTransport) fullTransport { return transferSpy{t, &transferred} }
	}
	f.startAll(names(3)...)
	f.ready(names(3)...)
	// On a busy machine, leadership may move before the stop, so this is retried.
	f.waitFor("a follower is asked to take over", func() bool {
		leader := f.leader()
		others := without(names(3), leader)
		f.stop(leader)
		f.waitFor("another one leads", func() bool { return f.store(others[0]).isLeader() || f.store(others[1]).isLeader() })
		if v := f.voters(); len(v) != 3 {
			t.Errorf("a stop took a vote away: %v", v)
		}
		f.start(leader)
		f.ready(leader)
		f.waitForVoters(names(3)...)
		return transferred.Load()
	})
}

// transferSpy records that a follower accepted a leadership transfer.
type transferSpy struct {
	*raft.NetworkTransport
	accepted *atomic.Bool
}

func (s transferSpy) TimeoutNow(id raft.ServerID, to raft.ServerAddress, args *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse) error {
	err := s.NetworkTransport.TimeoutNow(id, to, args, resp)
	s.accepted.Store(err == nil)
	return err
}

func TestStatusNamesAllServers(t *testing.T) {
	t.Parallel()
	f := founded(t, 3)
	f.kill("n3")
	f.check("a")
	s := f.store("n2")
	var st wire.RaftStatus
	f.waitFor("there is a leader, and n3 is seen dead", func() bool {
		st = s.RaftStatus()
		return st.Leader != "" && len(st.Servers) == 3 && !st.Servers[2].Alive
	})
	want := []wire.RaftServer{
		{Name: "n1", Address: f.store("n1").Addr(), Voter: true, Leader: st.Leader == "n1", Alive: true},
		{Name: "n2", Address: s.Addr(), Voter: true, Leader: st.Leader == "n2", Alive: true},
	}
	if !slices.Equal(st.Servers[:2], want) || st.Node != "n2" || st.Leader == "" || st.Term == 0 || st.Index == 0 {
		t.Errorf("status is %+v", st)
	}
}

func TestFailedTransferNamesCause(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 3)
	var full atomic.Bool
	f.change = func(c *Config) {
		c.Expect = 3
		if c.Node == "n3" {
			c.hooks.write = failWhile(&full)
		}
	}
	f.startAll(names(3)...)
	f.ready(names(3)...)
	failsWith := func(cause string) {
		t.Helper()
		f.waitFor(cause, func() bool {
			err := f.store("n2").TransferLeadership(f.ctx, "n3")
			return errors.Is(err, wire.ErrConflict) && strings.Contains(err.Error(), cause)
		})
	}
	f.makeLeader("n1")
	full.Store(true)
	f.waitFor("a write succeeds without n3", func() bool {
		_, err := f.store("n1").Propose(f.ctx, "r1", create("a"))
		return err == nil
	})
	failsWith("the disk of agent n3 is full")
	f.kill("n3")
	failsWith("agent n3 is unreachable")
}
