package raftstore

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/peer"
	"github.com/framedb/framedb/raftstore/state"
)

const (
	// dialTimeout limits connecting to the leader. A lower value reports a lost leader sooner;
	// a higher one tolerates a slow network.
	dialTimeout = time.Second
	// dialPause is how long a failed dial is cached. Calls fail immediately during that time.
	dialPause = 250 * time.Millisecond
	// answerTimeout limits the handling of another agent's RPC.
	answerTimeout = 30 * time.Second
)

// forward sends an encoded command to the leader. It does not retry.
func (s *Store) forward(ctx context.Context, entry []byte) (state.Result, error) {
	var reply ApplyReply
	if err := s.callLeader(ctx, "Apply", &ApplyArgs{Entry: entry}, &reply); err != nil {
		return state.Result{}, err
	}
	if err := replyError(reply.Failure); err != nil {
		return state.Result{}, err
	}
	return state.Result{Index: reply.Index, Value: reply.Value, Err: reply.Refused}, nil
}

// callLeader makes an RPC to the leader. Errors: ErrNoLeader (nothing was sent),
// ErrOutcomeUnknown (no reply arrived, or ctx ended first).
func (s *Store) callLeader(ctx context.Context, method string, args, reply any) error {
	return s.awaitRaft(ctx, func() error {
		conn, err := s.leader.connect()
		if err != nil {
			return err
		}
		err = s.cfg.hooks.call(method, reply, func(reply any) error { return conn.Call(ctx, method, args, reply) })
		if code := wire.CodeOf(err); code == wire.CodeUnavailable || code == wire.CodeInternal {
			return noLeader(err.Error())
		}
		return err
	})
}

// leaderLink is the RPC connection to the leader. A change of leader aborts pending calls,
// because the old leader may never reply.
type leaderLink struct {
	store    *Store
	observer *raft.Observer
	elected  chan raft.Observation
	working  sync.WaitGroup // waits for follow and commitNotifier.run

	dialing sync.Mutex // held while connecting; taken before mu

	mu       sync.Mutex
	to       raft.ServerAddress // guarded by mu, as are those below
	conn     *peer.Conn         // nil while there is none
	failedAt time.Time          // when the last dial failed
	failure  error
	closed   bool
}

func newLeaderLink(s *Store) *leaderLink {
	l := &leaderLink{store: s, elected: make(chan raft.Observation, 16)}
	l.observer = raft.NewObserver(l.elected, false, func(o *raft.Observation) bool {
		_, ok := o.Data.(raft.LeaderObservation)
		return ok
	})
	s.raft.RegisterObserver(l.observer)
	l.working.Go(l.follow)
	l.working.Go(func() { s.notifier.run(s.closing) })
	return l
}

// follow counts leader changes and closes the connection to a former leader.
func (l *leaderLink) follow() {
	var last raft.ServerAddress
	for range l.elected {
		leader, _ := l.store.raft.LeaderWithID()
		if leader != "" && leader != last {
			l.store.metrics.leaderChanges.Inc()
			last = leader
		}
		l.mu.Lock()
		if l.to != leader {
			l.dropLocked()
		}
		l.mu.Unlock()

		l.store.reviewVoters()
	}
}

func (l *leaderLink) dropLocked() {
	if l.conn != nil {
		l.conn.Close()
		l.conn = nil
	}
	l.to, l.failure = "", nil
}

// connect returns the connection to the current leader. Errors: ErrNoLeader.
func (l *leaderLink) connect() (*peer.Conn, error) {
	leader, _ := l.store.raft.LeaderWithID()
	if leader == "" || leader == l.store.transport.LocalAddr() {
		return nil, noLeader("there is no leader at the moment; nothing was changed")
	}
	if conn, err := l.cached(leader); conn != nil || err != nil {
		return conn, err
	}
	l.dialing.Lock()
	defer l.dialing.Unlock()
	if conn, err := l.cached(leader); conn != nil || err != nil {
		return conn, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), dialTimeout)
	defer cancel()
	name, addr := peer.SplitAddress(leader)
	conn, err := l.store.port.Connect(ctx, name, addr)
	return l.cache(leader, conn, err)
}

// cached returns the cached connection or dial error. If both are nil, the caller must
// dial.
func (l *leaderLink) cached(leader raft.ServerAddress) (*peer.Conn, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.closed:
		return nil, noLeader("the agent is stopping; nothing was changed")
	case l.to != leader:
		return nil, nil
	case l.conn != nil && !l.conn.Broken():
		return l.conn, nil
	case l.failure != nil && time.Since(l.failedAt) < dialPause:
		return nil, l.failure
	}
	return nil, nil
}

func (l *leaderLink) cache(leader raft.ServerAddress, conn *peer.Conn, err error) (*peer.Conn, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed && conn != nil {
		conn.Close()
		return nil, noLeader("the agent is stopping; nothing was changed")
	}
	l.dropLocked()
	l.to, l.conn = leader, conn
	if err != nil {
		l.failedAt, l.failure = time.Now(), noLeader(fmt.Sprintf("the leader cannot be reached: %v; nothing was changed", err))
	}
	return conn, l.failure
}

// close closes the connection and aborts its calls. Raft must have stopped.
func (l *leaderLink) close() {
	l.store.raft.DeregisterObserver(l.observer)
	close(l.elected)
	l.working.Wait()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
	l.dropLocked()
}

// rpcService holds the RPC methods that other agents call.
type rpcService struct{ s *Store }

// ApplyArgs is an encoded command to apply.
type ApplyArgs struct{ Entry []byte }

// ApplyReply holds a state.Result, or the failure that prevented one.
type ApplyReply struct {
	Index   uint64
	Value   []byte
	Refused *wire.Error
	Failure *wire.Error
}

// replyError converts a reply's error field, so that a nil pointer becomes a nil error.
func replyError(e *wire.Error) error {
	if e == nil {
		return nil
	}
	return e
}

// Apply applies a command if this node leads.
func (r *rpcService) Apply(args *ApplyArgs, reply *ApplyReply) error {
	ctx, cancel := context.WithTimeout(context.Background(), answerTimeout)
	defer cancel()
	res, err := r.s.applyHere(ctx, args.Entry)
	if err != nil {
		reply.Failure = wire.AsError(err)
		return nil
	}
	r.s.notifier.request()
	reply.Index, reply.Value, reply.Refused = res.Index, res.Value, res.Err
	return nil
}

// commitNotifier tells followers promptly that a forwarded command was committed. Raft sends the
// commit index with the next entry, or else only after 50 to 100 ms. If no entry follows
// soon, commitNotifier appends a barrier.
type commitNotifier struct {
	raft      *raft.Raft
	requested chan struct{} // capacity 1
}

// notifyPause is how long nudge waits for a regular entry. A lower value answers forwarded
// writes sooner; a higher one writes fewer barriers.
const notifyPause = time.Millisecond

func newCommitNotifier(r *raft.Raft) *commitNotifier {
	return &commitNotifier{r, make(chan struct{}, 1)}
}

func (n *commitNotifier) request() {
	select {
	case n.requested <- struct{}{}:
	default:
	}
}

// run handles requests until stop is closed.
func (n *commitNotifier) run(stop <-chan struct{}) {
	for {
		select {
		case <-n.requested:
		case <-stop:
			return
		}
		last := n.raft.LastIndex()
		select {
		case <-time.After(notifyPause):
		case <-stop:
			return
		}
		if n.raft.LastIndex() == last {
			n.raft.Barrier(enqueueTimeout)
		}
	}
}

// ReadIndexReply is the index that a read has to wait for.
type ReadIndexReply struct {
	Index   uint64
	Failure *wire.Error
	// Cluster and Superseded come from the leader's record if it was declared lost.
	Cluster    string
	Superseded string
}

// ReadIndex returns the read index if this node is the leader.
func (r *rpcService) ReadIndex(_ struct{}, reply *ReadIndexReply) error {
	ctx, cancel := context.WithTimeout(context.Background(), answerTimeout)
	defer cancel()
	index, err := r.s.readIndexHere(ctx)
	reply.Index, reply.Failure = index, wire.AsError(err)
	if record := r.s.logs.record(); record.Superseded != "" {
		reply.Cluster, reply.Superseded = record.Cluster, record.Superseded
	}
	return nil
}
