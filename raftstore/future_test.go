package raftstore

import (
	"errors"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/raftstore/peer"
)

// waitForReturn runs call, which must not block for ever, and returns its error.
func waitForReturn(t *testing.T, call func() error) error {
	t.Helper()
	answer := make(chan error, 1)
	go func() { answer <- call() }()
	testkit.Until(t, "the call returns", testkit.Holds(func() bool { return len(answer) > 0 }))
	return <-answer
}

// gatedFSM waits for a channel before it applies entries.
type gatedFSM struct {
	raft.BatchingFSM
	gate *atomic.Pointer[chan struct{}] // nil lets all through
	held *atomic.Bool
}

func (f gatedFSM) ApplyBatch(logs []*raft.Log) []any {
	if gate := f.gate.Load(); gate != nil {
		f.held.Store(true)
		<-*gate
	}
	return f.BatchingFSM.ApplyBatch(logs)
}

// A committed change waits for the state machine when Raft shuts down. Raft drops it in one round of two.
func TestCloseEndsWaitForConfigurationChange(t *testing.T) {
	t.Parallel()
	for range 16 {
		gated := gatedFSM{gate: new(atomic.Pointer[chan struct{}]), held: new(atomic.Bool)}
		cfg := testConfig(t.TempDir())
		cfg.hooks.fsm = func(f raft.BatchingFSM) raft.BatchingFSM { gated.BatchingFSM = f; return gated }
		s := open(t, t.Context(), cfg)
		admit := func(name wire.NodeName) raft.IndexFuture {
			return s.raft.AddNonvoter(raft.ServerID(name), peer.Address(name, s.Addr()), 0, 0)
		}
		gated.gate.Store(&s.logs.stopping)
		admit("n2")
		testkit.Until(t, "the state machine is held", testkit.Holds(gated.held.Load))
		last := s.raft.LastIndex()
		change := admit("n3")
		testkit.Until(t, "the change is queued", testkit.Holds(func() bool { return s.raft.AppliedIndex() > last }))
		closeStore(t, s)
		if err := waitForReturn(t, func() error { return s.configured(change) }); err != nil && !errors.Is(err, wire.ErrOutcomeUnknown) {
			t.Fatal(err)
		}
	}
}

// A stopped Raft queues the request at random, and never answers it.
func TestHandOverReturnsAfterClose(t *testing.T) {
	t.Parallel()
	s := open(t, t.Context(), testConfig(t.TempDir()))
	closeStore(t, s)
	for range 64 {
		if err := waitForReturn(t, func() error { return s.handOver("") }); err == nil {
			t.Fatal("a closed store has transferred its leadership")
		}
	}
}

// See membership.promote for the reason.
func TestPromotionIsFollowedByAnEntry(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 1)
	f.startAll("n1")
	f.ready("n1")
	f.change = func(c *Config) { c.Expect = 3 } // so they join instead of founding
	f.startAll("n2", "n3")
	f.waitForVoters("n1", "n2", "n3")
	logs := f.store("n1").logs
	var previous, entry raft.Log
	for index := uint64(1); previous.Type != raft.LogConfiguration || countVoters(previous) < 2; index++ {
		previous, entry = entry, raft.Log{}
		if err := logs.GetLog(index, &entry); err != nil {
			t.Fatal(err)
		}
	}
	if entry.Type == raft.LogConfiguration {
		t.Errorf("the next change follows the promotion at %d directly", previous.Index)
	}
}

func countVoters(entry raft.Log) (voters int) {
	for _, server := range raft.DecodeConfiguration(entry.Data).Servers {
		if server.Suffrage == raft.Voter {
			voters++
		}
	}
	return voters
}
