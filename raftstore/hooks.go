package raftstore

import (
	"time"

	"github.com/hashicorp/raft"

	"github.com/framedb/framedb/client/wire"
)

// hooks let tests intercept a Store's network, disk and clock. Zero values select the real ones.
type hooks struct {
	// transport wraps Raft's transport.
	transport func(*raft.NetworkTransport) fullTransport
	// fsm wraps the state machine.
	fsm func(raft.BatchingFSM) raft.BatchingFSM
	// call wraps an RPC to the leader. It may drop or duplicate it.
	call func(method string, reply any, call func(reply any) error) error
	// write wraps each write to the log.
	write func(func() error) error
	// now returns the timestamp for a command.
	now func() time.Time
	// failureDelay overrides heartbeatFailureDelay.
	failureDelay time.Duration
	// voterCheck overrides voterCheckTimeout.
	voterCheck time.Duration
	// split overrides defaultSplitTiming.
	split splitTiming
	// hash overrides hashName.
	hash func(wire.NodeName) uint64
}

func (h *hooks) fill() {
	if h.transport == nil {
		h.transport = func(t *raft.NetworkTransport) fullTransport { return t }
	}
	if h.fsm == nil {
		h.fsm = func(f raft.BatchingFSM) raft.BatchingFSM { return f }
	}
	if h.call == nil {
		h.call = func(_ string, reply any, call func(reply any) error) error { return call(reply) }
	}
	if h.now == nil {
		h.now = time.Now
	}
	if h.split == (splitTiming{}) {
		h.split = defaultSplitTiming()
	}
	if h.hash == nil {
		h.hash = hashName
	}
	if h.voterCheck == 0 {
		h.voterCheck = voterCheckTimeout
	}
	if h.failureDelay == 0 {
		h.failureDelay = heartbeatFailureDelay
	}
}
