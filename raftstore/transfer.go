package raftstore

import (
	"errors"
	"maps"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/framedb/framedb/client/wire"
)

// takeOverTimeout is how long a leader waits for the answer of a transfer's target. A lower value accepts
// entries again sooner. But a late request still starts an election, which the target then loses, and
// that costs up to three election timeouts.
const takeOverTimeout = 3 * electionTimeout

var errTransferUnanswered = errors.New("no answer in time")

// handOver transfers leadership to the given voter, or to a live one if to is empty. Raft
// brings the target up to date first, and refuses all entries until the transfer has ended.
func (s *Store) handOver(to wire.NodeName) error {
	s.transferring.Lock()
	defer s.transferring.Unlock()

	// Collect the queues now, because a later term replaces them.
	queues := s.catchUpQueues.all()
	defer func() {
		for _, queue := range queues {
			queue.TryRecv()
		}
	}()

	if to == "" {
		to = s.successor()
	}
	server, ok := s.server(to)
	if !ok {
		return s.await(s.raft.LeadershipTransfer()) // Raft picks the longest log, alive or not
	}
	return s.await(s.raft.LeadershipTransferToServer(server.ID, server.Address))
}

// successor returns another voter that seems alive, or "" if there is none.
func (s *Store) successor() wire.NodeName {
	peers := s.directory.get()
	for _, v := range s.Status().Voters {
		if v != s.cfg.Node && s.membership.isAlive(v, peers) {
			return v
		}
	}
	return ""
}

// catchUpQueues holds the unexported channels in which a transfer asks Raft to bring a follower up to date.
//
// Each has room for one request, and a transfer that times out leaves its request there. The next
// transfer then blocks, even after its timeout and the end of the term. While it blocks, this node refuses
// all entries whenever it leads. So handOver makes room after each transfer.
// See https://github.com/hashicorp/raft/issues/696.
type catchUpQueues struct {
	mu     sync.Mutex
	queues map[raft.ServerID]reflect.Value // guarded by mu
}

// watchCatchUpQueues collects the queues whenever r begins to replicate to a follower.
func watchCatchUpQueues(r *raft.Raft) *catchUpQueues {
	c := &catchUpQueues{queues: map[raft.ServerID]reflect.Value{}}

	// Raft calls this filter in its main loop, which alone may read the leader's state.
	r.RegisterObserver(raft.NewObserver(nil, false, func(o *raft.Observation) bool {
		if follower, ok := o.Data.(raft.PeerObservation); ok {
			c.update(r, follower)
		}
		return false
	}))
	return c
}

func (c *catchUpQueues) update(r *raft.Raft, follower raft.PeerObservation) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if follower.Removed {
		delete(c.queues, follower.Peer.ID)
		return
	}

	c.queues[follower.Peer.ID] = catchUpQueueOf(r, follower.Peer.ID)
}

func (c *catchUpQueues) all() []reflect.Value {
	c.mu.Lock()
	defer c.mu.Unlock()

	return slices.Collect(maps.Values(c.queues))
}

// catchUpQueueOf returns the queue of a follower to which r replicates.
func catchUpQueueOf(r *raft.Raft, follower raft.ServerID) reflect.Value {
	followers := reflect.ValueOf(r).Elem().FieldByName("leaderState").FieldByName("replState")
	queue := followers.MapIndex(reflect.ValueOf(follower)).Elem().FieldByName("triggerDeferErrorCh")

	// Package reflect refuses to receive from an unexported field. NewAt lifts that restriction.
	return reflect.NewAt(queue.Type(), queue.Addr().UnsafePointer()).Elem()
}

// transferTransport limits the wait for the target of a transfer. If the target hangs, the leader
// would otherwise refuse all entries for transportTimeout.
type transferTransport struct{ fullTransport }

func (t transferTransport) TimeoutNow(id raft.ServerID, to raft.ServerAddress, args *raft.TimeoutNowRequest, reply *raft.TimeoutNowResponse) error {
	var answer raft.TimeoutNowResponse
	done := make(chan error, 1)
	go func() { done <- t.fullTransport.TimeoutNow(id, to, args, &answer) }()

	select {
	case err := <-done:
		*reply = answer
		return err
	case <-time.After(takeOverTimeout):
		return errTransferUnanswered
	}
}
