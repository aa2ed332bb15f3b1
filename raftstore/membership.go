package raftstore

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
)

const (
	// maxDoublings caps the backoff of a node that has not joined yet at four intervals.
	maxDoublings = 2
	// callTimeout limits one RPC to one agent.
	callTimeout = 2 * time.Second
	// maxParallelCalls limits how many agents are queried concurrently.
	maxParallelCalls = 32
)

// membership founds or joins a cluster. On the leader, it also manages the voters.
type membership struct {
	s       *Store
	log     *slog.Logger
	ctx     context.Context // ends when Close begins
	cancel  context.CancelFunc
	working sync.WaitGroup // waits for run, pollLeaderless and followNodes

	mu        sync.Mutex
	record    record                     // guarded by mu; a copy of the stored record
	leaving   bool                       // guarded by mu: this node called Forget on itself
	refused   error                      // guarded by mu: why the leader refuses to admit this node
	conflicts map[wire.NodeName]conflict // guarded by mu

	voterCheckMu sync.Mutex    // held while mayLead queries the other voters
	checkedTerm  atomic.Uint64 // the last term in which mayLead did so

	pollWanted   chan struct{}             // wakes pollLeaderless
	leaderlessAt atomic.Pointer[time.Time] // when most agents last had no leader

	// changing is a semaphore held during a configuration change. It also guards term and
	// seen.
	changing chan struct{}
	term     uint64 // the term to which seen applies
	seen     map[wire.NodeName]liveness

	// Used only by run:
	failures          int       // consecutive rounds without a leader or outside the configuration
	founderLostAt     time.Time // when the founder stopped answering
	lastPeers         []Peer    // the live peers at the last attempt to found
	peersChanged      time.Time // when that list last changed
	lastConflictCheck time.Time // when findConflicts last ran
}

func newMembership(s *Store, r record) *membership {
	m := &membership{
		s: s, record: r, log: s.cfg.Logger.With("component", "membership"),
		conflicts: map[wire.NodeName]conflict{}, pollWanted: make(chan struct{}, 1),
		changing: make(chan struct{}, 1),
	}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	return m
}

func (m *membership) start() {
	m.working.Go(m.run)
	m.working.Go(m.pollLeaderless)
	m.working.Go(m.followNodes)
}

// wait waits for the goroutines. Call it after end, once Raft has stopped.
func (m *membership) wait() { m.working.Wait() }

func (m *membership) run() {
	for m.ctx.Err() == nil {
		changed := m.s.cfg.Peers.Changed()
		m.round()
		select {
		case <-m.ctx.Done():
		case <-time.After(m.pause()):
		case <-m.s.reviewWanted:
		case <-changed:
			// Gossip changes come in bursts; handle each burst in one round.
			retry.Sleep(m.ctx, m.s.cfg.Membership.Interval/10)
		}
	}
}

// pause returns the delay before the next round. Jitter spreads out agents that started
// together.
func (m *membership) pause() time.Duration {
	d := m.s.cfg.Membership.Interval << min(m.failures, maxDoublings)
	return d/2 + rand.N(d)
}

func (m *membership) round() {
	if m.s.hasState() {
		m.markFounded()
	}
	switch {
	case m.s.isLeader():
		m.failures = 0
		m.setRefused(nil)
		m.adjustVoters()
	case m.settled():
		m.failures = 0
		m.setRefused(nil)
	default:
		m.failures++
		m.joinOrFound()
	}
	m.findConflicts()
}

// settled reports whether this node needs no join: it is in the configuration and knows a
// leader, or it is leaving.
func (m *membership) settled() bool {
	if m.isLeaving() {
		return true
	}
	_, ok := m.s.server(m.s.cfg.Node)
	return ok && m.s.hasLeader()
}

func (m *membership) setLeaving(leaving bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.leaving = leaving
}

func (m *membership) setRefused(err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.refused = err
}

func (m *membership) isLeaving() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.leaving
}

// joinOrFound joins the leader if it finds one, and otherwise works on founding a cluster.
func (m *membership) joinOrFound() {
	if leader, ok := m.findLeader(); ok {
		m.join(leader)
		return
	}
	switch r := m.currentRecord(); {
	case r.Cluster != "": // wait for the cluster's leader to return
	case r.Promise != nil:
		m.reconsider(*r.Promise)
	default:
		m.founderLostAt = time.Time{}
		m.tryFound()
	}
}

func (m *membership) currentRecord() record {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.record
}

// markFounded records that the founding has become a cluster.
func (m *membership) markFounded() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.record.Cluster != "" || m.record.deploymentID() == "" {
		return
	}
	if err := m.setRecordLocked(m.record.join(m.record.deploymentID())); err != nil {
		m.log.Warn("cannot store the deployment ID", "err", err)
	}
}

// setRecordLocked stores r and accepts Raft connections only from r's cluster. It returns
// once all messages from other clusters have been handled.
func (m *membership) setRecordLocked(r record) error {
	if err := m.s.logs.putRecord(r); err != nil {
		return err
	}
	m.record = r
	return m.s.port.SetCluster(m.ctx, r.deploymentID())
}

// hasState reports whether Raft has an entry or a snapshot. A term alone does not count,
// because an abandoned founding may have left it.
func (s *Store) hasState() bool { return s.raft.LastIndex() > 0 }

// server looks up a node in Raft's latest configuration.
func (s *Store) server(name wire.NodeName) (raft.Server, bool) {
	for _, server := range s.configuration().Servers {
		if server.ID == raft.ServerID(name) {
			return server, true
		}
	}
	return raft.Server{}, false
}
