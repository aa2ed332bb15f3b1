package raftstore

import (
	"errors"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"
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
		f.waitFor("a heartbeat is held", late.held.Load)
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
