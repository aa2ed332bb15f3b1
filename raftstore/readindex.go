package raftstore

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/framedb/framedb/raftstore/peer"
)

// confirmTimeout limits how long a leader waits for a majority. A leader that is cut off
// for that long has stepped down.
const confirmTimeout = heartbeatTimeout

// reads finds the index that a linearizable read must wait for. Reads that arrive during
// one round share the next.
//
// It queries the voters directly. Raft's VerifyLeader also counts replies that were
// already in flight, and those prove nothing after a leadership transfer or a pause of
// this process.
type reads struct {
	store   *Store
	roundMu sync.Mutex // held during a round
	ctx     context.Context
	cancel  context.CancelFunc
	working sync.WaitGroup // waits for RPCs to voters; Add requires mu

	mu       sync.Mutex
	next     func() (uint64, error)       // guarded by mu: the next round; nil if no read is waiting
	conns    map[raft.ServerID]*peer.Conn // guarded by mu
	inFlight map[raft.ServerID]bool       // guarded by mu: voters with an RPC in flight
	closed   bool                         // guarded by mu
}

func newReads(s *Store) *reads {
	r := &reads{store: s, conns: map[raft.ServerID]*peer.Conn{}, inFlight: map[raft.ServerID]bool{}}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	return r
}

// index returns an index that covers every write acknowledged before the call. It returns
// ErrNoLeader on a follower.
func (r *reads) index() (uint64, error) {
	r.mu.Lock()
	if r.next == nil {
		r.next = sync.OnceValues(r.find)
	}
	find := r.next
	r.mu.Unlock()
	return find()
}

// find runs one round. The commit index covers whatever any node has applied. The barrier
// covers the commits of earlier leaders, and the majority's confirmation rules out a later
// leader.
func (r *reads) find() (uint64, error) {
	r.roundMu.Lock()
	defer r.roundMu.Unlock()
	r.mu.Lock()
	r.next = nil
	r.mu.Unlock()
	s := r.store
	if !s.isLeader() {
		return 0, noLeader("this agent is no longer the leader")
	}
	if err := s.membership.mayLead(); err != nil {
		return 0, err
	}
	term := s.raft.CurrentTerm()
	if s.caughtUp.Load() != term {
		if err := s.await(s.raft.Barrier(enqueueTimeout)); err != nil {
			return 0, s.failure(err, false) // a barrier changes nothing
		}
		if s.raft.CurrentTerm() != term {
			return 0, noLeader("this agent is no longer the leader")
		}
		s.caughtUp.Store(term)
	}
	if !s.isLeader() {
		return 0, noLeader("this agent is no longer the leader")
	}
	index, err := s.lastCommand(s.raft.CommitIndex())
	if err != nil {
		return 0, err
	}
	return index, r.confirm(term)
}

// lastCommand returns the index that View has once it includes all commands up to index.
// The two differ because View skips Raft's internal entries.
func (s *Store) lastCommand(index uint64) (uint64, error) {
	applied := s.View().Index()
	for ; index > applied; index-- {
		var l raft.Log
		switch err := s.logs.GetLog(index, &l); {
		case errors.Is(err, raft.ErrLogNotFound): // compacted, so View includes it
			return s.View().Index(), nil
		case err != nil:
			return 0, fmt.Errorf("look for the last command: %w", err)
		case l.Type == raft.LogCommand:
			return index, nil
		}
	}
	return applied, nil
}

// confirm asks the voters for their term. It returns ErrNoLeader unless a majority is
// still in the given term, in which this node was the leader.
func (r *reads) confirm(term uint64) error {
	voters := r.store.voters()
	missing, waiting := len(voters)/2+1, 0
	answers := make(chan bool, len(voters))
	for _, v := range voters {
		switch {
		case v.ID == raft.ServerID(r.store.cfg.Node):
			missing--
		case r.begin(v.ID):
			waiting++
			go func() {
				defer r.done(v.ID)
				answers <- r.isInTerm(v, term)
			}()
		}
	}
	for ; missing > 0; waiting-- {
		if waiting == 0 {
			return noLeader("no majority confirms this agent as the leader")
		}
		if <-answers {
			missing--
		}
	}
	return nil
}

// begin registers an RPC to a voter. It returns false if one is in flight or reads is
// closed.
func (r *reads) begin(id raft.ServerID) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed || r.inFlight[id] {
		return false
	}
	r.inFlight[id] = true
	r.working.Add(1)
	return true
}

func (r *reads) done(id raft.ServerID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.inFlight, id)
	r.working.Done()
}

// isInTerm reports whether a voter is in the given term. That is false if it has voted for a
// later leader or lost its data.
func (r *reads) isInTerm(v raft.Server, term uint64) bool {
	ctx, cancel := context.WithTimeout(r.ctx, confirmTimeout)
	defer cancel()
	conn, err := r.connect(ctx, v)
	if err != nil {
		return false
	}
	var reply TermReply
	if err := conn.Call(ctx, "Term", struct{}{}, &reply); err != nil {
		conn.Close()
		return false
	}
	return reply.Term == term
}

// connect returns the connection to a voter. Calls for one voter must not overlap.
func (r *reads) connect(ctx context.Context, v raft.Server) (*peer.Conn, error) {
	r.mu.Lock()
	conn := r.conns[v.ID]
	r.mu.Unlock()
	if conn != nil && !conn.Broken() {
		return conn, nil
	}
	address, err := r.store.directory.ServerAddr(v.ID)
	if err != nil {
		address = v.Address
	}
	name, addr := peer.SplitAddress(address)
	conn, err = r.store.port.Connect(ctx, name, addr)
	if err != nil {
		return nil, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.conns[v.ID] = conn
	return conn, nil
}

// close aborts the RPCs in flight and prevents new ones.
func (r *reads) close() {
	r.mu.Lock()
	r.closed = true
	r.mu.Unlock()
	r.cancel()
	r.working.Wait()
	for _, conn := range r.conns {
		conn.Close()
	}
}

// TermReply is the term that an agent is in.
type TermReply struct{ Term uint64 }

// Term returns this agent's current term.
func (r *rpcService) Term(_ struct{}, reply *TermReply) error {
	reply.Term = r.s.raft.CurrentTerm()
	return nil
}
