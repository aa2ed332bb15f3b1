package raftstore

import (
	"errors"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/testkit/polltest"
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

// The first transfer may be served, the second fills Raft's queue, and the third waits for room.
const transfersThatBlock = 3

func TestTransfersToAHangingFollowerLeaveTheLeaderWritable(t *testing.T) {
	t.Parallel()
	f := newHangingFleet(t)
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
	f.waitFor("the transfer fails", func() bool {
		return errors.Is(f.store("n1").TransferLeadership(f.ctx, "n3"), wire.ErrConflict)
	})

	f.write("n1", "a")
	f.check("a")
}

func TestCatchUpQueuesFollowTheConfiguration(t *testing.T) {
	t.Parallel()
	s := opened(t, t.Context(), testConfig(t.TempDir()))

	wantQueues := func(change raft.IndexFuture, want int) {
		t.Helper()
		if err := s.configured(change); err != nil {
			t.Fatal(err)
		}
		polltest.Until(t, "each follower has a queue", polltest.Holds(func() bool { return len(s.catchUpQueues.all()) == want }))
	}
	wantQueues(s.raft.AddNonvoter("n2", peer.Address("n2", s.Addr()), 0, 0), 1)
	wantQueues(s.raft.RemoveServer("n2", 0, 0), 0)
}

func TestCatchUpQueuesWarnOfAnotherRaft(t *testing.T) {
	t.Parallel()
	type follower struct{ triggerDeferErrorCh int }
	type byID struct{ replState map[raft.ServerID]*follower }
	type byNumber struct{ replState map[int]*follower }

	for name, other := range map[string]any{
		"no such field": new(struct{}),
		"other keys":    &struct{ leaderState byNumber }{byNumber{replState: nil}},
		"no follower":   new(raft.Raft),
		"no channel":    &struct{ leaderState byID }{byID{replState: map[raft.ServerID]*follower{"n2": {triggerDeferErrorCh: 1}}}},
	} {
		var written strings.Builder
		queues := &catchUpQueues{log: &raftLogger{log: slog.New(slog.NewTextHandler(&written, nil))}}
		queues.update(other, raft.PeerObservation{Peer: raft.Server{ID: "n2"}})

		if len(queues.all()) > 0 || !strings.Contains(written.String(), "raft/issues/696") {
			t.Errorf("%s: got %v and %q, want no queue and a warning that names the issue", name, queues.all(), &written)
		}
	}
}
