package actors_test

import (
	"context"
	"maps"
	"sync"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit/storetest"
	"github.com/framedb/framedb/raftstore/state"
)

// store adds the helpers of these tests to the shared store.
type store struct{ *storetest.Store }

func newStore() *store {
	s := &store{storetest.New()}
	s.Now = time.Now
	return s
}

// must applies commands that the test needs to succeed.
func (s *store) must(t *testing.T, commands ...state.Command) {
	t.Helper()
	s.Must(t, commands...)
}

func (s *store) cluster(name wire.ClusterName) wire.Cluster {
	row, ok := s.View().Cluster(name)
	if !ok {
		return wire.Cluster{}
	}
	return *row
}

// fakeGossip is the liveness and leadership that all agents see.
type fakeGossip struct {
	mu     sync.Mutex
	alive  map[wire.NodeName]bool // guarded by mu
	answer map[wire.NodeName]bool // guarded by mu: nodes that respond to probes although considered dead
	leader wire.NodeName          // guarded by mu
	term   uint64                 // guarded by mu
}

// newFakeGossip is a ring that node-1 leads.
func newFakeGossip() *fakeGossip {
	return &fakeGossip{alive: map[wire.NodeName]bool{}, answer: map[wire.NodeName]bool{}, leader: node, term: 1}
}

func (r *fakeGossip) set(name wire.NodeName, alive bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.alive[name] = alive
}

// setResponsive sets whether an agent responds to probes.
func (r *fakeGossip) setResponsive(name wire.NodeName, answers bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.answer[name] = answers
}

func (r *fakeGossip) probe(_ context.Context, n *wire.Node) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.answer[n.Name]
}

func (r *fakeGossip) elect(name wire.NodeName) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.leader, r.term = name, r.term+1
}

func (r *fakeGossip) isLeader(name wire.NodeName) (bool, uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.leader == name, r.term
}

func (r *fakeGossip) living() map[wire.NodeName]bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.alive)
}
