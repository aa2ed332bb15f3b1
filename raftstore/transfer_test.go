package raftstore

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/raftstore/peer"
)

// hangingFleet has three voters, and can make the messages to n3 hang.
type hangingFleet struct {
	*fleet
	holdsEntries  atomic.Bool // entries for n3 wait for release, while heartbeats pass
	holdsRequests atomic.Bool // requests that n3 take over wait for release, and are then lost
	cutsOff       atomic.Bool // n1's heartbeats and entries are lost
	released      chan struct{}
	release       func()
}

func newHangingFleet(t *testing.T) *hangingFleet {
	f := &hangingFleet{fleet: newFleet(t, 3), released: make(chan struct{})}
	f.release = sync.OnceFunc(func() { close(f.released) })
	t.Cleanup(f.release)

	f.change = func(c *Config) {
		c.Expect = 3
		c.hooks.transport = func(t *raft.NetworkTransport) fullTransport { return hangingTransport{t, c.Node, f} }
	}
	f.startAll(names(3)...)
	f.ready(names(3)...)
	f.waitForVoters(names(3)...)
	f.makeLeader("n1")
	return f
}

// failTransfers makes n3 fall behind, and lets transfers to it time out.
func (f *hangingFleet) failTransfers() {
	f.t.Helper()
	leader := f.store("n1")
	f.holdsEntries.Store(true)
	f.waitFor("n1 leads, and n3 lacks an entry", func() bool {
		return leader.TransferLeadership(f.ctx, "n1") == nil && leader.raft.Barrier(0).Error() == nil &&
			f.store("n3").raft.LastIndex() < leader.raft.LastIndex()
	})

	for range transfersThatBlock {
		if leader.TransferLeadership(f.ctx, "n3") == nil {
			f.t.Fatal("n3 took over without the last entry")
		}
	}
}

var errLost = errors.New("the message was lost")

type hangingTransport struct {
	*raft.NetworkTransport
	from  wire.NodeName
	fleet *hangingFleet
}

func (t hangingTransport) AppendEntries(id raft.ServerID, to raft.ServerAddress, args *raft.AppendEntriesRequest, reply *raft.AppendEntriesResponse) error {
	if t.from == "n1" && t.fleet.cutsOff.Load() {
		return errLost
	}
	if id == "n3" && !isHeartbeat(args) && t.fleet.holdsEntries.Load() {
		<-t.fleet.released
	}
	return t.NetworkTransport.AppendEntries(id, to, args, reply)
}

func (t hangingTransport) TimeoutNow(id raft.ServerID, to raft.ServerAddress, args *raft.TimeoutNowRequest, reply *raft.TimeoutNowResponse) error {
	if id == "n3" && t.fleet.holdsRequests.Load() {
		<-t.fleet.released
		return errLost
	}
	return t.NetworkTransport.TimeoutNow(id, to, args, reply)
}

// Raft may still take the first transfer's request. The second fills the queue, and the third waits for room.
const transfersThatBlock = 3

func TestTransfersToAHangingFollowerLeaveTheLeaderWritable(t *testing.T) {
	t.Parallel()
	f := newHangingFleet(t)
	f.failTransfers()

	f.write("n1", "a")
}

// Raft makes new queues for each term.
func TestTransfersInALaterTermLeaveTheLeaderWritable(t *testing.T) {
	t.Parallel()
	f := newHangingFleet(t)
	f.makeLeader("n2")
	f.makeLeader("n1")
	f.failTransfers()

	f.write("n1", "a")
}

func TestTransfersToAHangingFollowerDoNotOutliveTheTerm(t *testing.T) {
	t.Parallel()
	f := newHangingFleet(t)
	f.failTransfers()

	f.cutsOff.Store(true)
	f.waitFor("n2 leads", f.store("n2").isLeader)
	f.release()
	f.cutsOff.Store(false)
	f.makeLeader("n1")

	f.write("n1", "a")
	f.check("a")
}

func TestTransferWithoutAnAnswerLeavesTheLeaderWritable(t *testing.T) {
	t.Parallel()
	f := newHangingFleet(t)
	f.holdsRequests.Store(true)
	f.waitFor("n1 leads, and the transfer fails", func() bool {
		leader := f.store("n1")
		return leader.TransferLeadership(f.ctx, "n1") == nil && errors.Is(leader.TransferLeadership(f.ctx, "n3"), wire.ErrConflict)
	})

	f.write("n1", "a")
	f.check("a")
}

// Without the lock, a second call would take the running transfer's request out of the queue.
func TestHandOverHoldsItsLockDuringTheTransfer(t *testing.T) {
	t.Parallel()
	f := newHangingFleet(t)
	f.holdsRequests.Store(true)
	leader := f.store("n1")

	var transfers sync.WaitGroup
	defer transfers.Wait()
	f.waitFor("a transfer holds the lock", func() bool {
		if !leader.transferring.TryLock() {
			return true
		}
		leader.transferring.Unlock()

		if leader.TransferLeadership(f.ctx, "n1") == nil {
			transfers.Go(func() { _ = leader.handOver("n3") })
		}
		return false
	})
}

// slowTarget answers a request to take over after a delay.
type slowTarget struct {
	fullTransport
	delay time.Duration
	err   error
}

func (s slowTarget) TimeoutNow(id raft.ServerID, _ raft.ServerAddress, _ *raft.TimeoutNowRequest, reply *raft.TimeoutNowResponse) error {
	<-time.After(s.delay)
	reply.ID = []byte(id)
	return s.err
}

func TestTransferTransportLimitsTheWait(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		target  slowTarget
		wantID  string
		wantErr error
	}{
		"in time":  {target: slowTarget{delay: takeOverTimeout - 1}, wantID: "n2"},
		"lost":     {target: slowTarget{err: errLost}, wantID: "n2", wantErr: errLost},
		"too late": {target: slowTarget{delay: takeOverTimeout + 1}, wantErr: errTransferUnanswered},
	} {
		synctest.Test(t, func(t *testing.T) {
			var reply raft.TimeoutNowResponse
			err := transferTransport{c.target}.TimeoutNow("n2", "", new(raft.TimeoutNowRequest), &reply)
			<-time.After(transportTimeout) // a late answer must not reach reply

			if !errors.Is(err, c.wantErr) || string(reply.ID) != c.wantID {
				t.Errorf("%s: got %q and %v, want %q and %v", name, reply.ID, err, c.wantID, c.wantErr)
			}
		})
	}
}

func TestCatchUpQueuesFollowTheConfiguration(t *testing.T) {
	t.Parallel()
	s := opened(t, t.Context(), testConfig(t.TempDir()))

	wantQueues := func(change raft.IndexFuture, want int) {
		t.Helper()
		if err := s.configured(change); err != nil {
			t.Fatal(err)
		}
		testkit.Until(t, "each follower has a queue", testkit.Holds(func() bool { return len(s.catchUpQueues.all()) == want }))
	}
	wantQueues(s.raft.AddNonvoter("n2", peer.Address("n2", s.Addr()), 0, 0), 1)
	wantQueues(s.raft.RemoveServer("n2", 0, 0), 0)
}
