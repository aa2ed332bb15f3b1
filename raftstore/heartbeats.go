package raftstore

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/framedb/framedb/client/wire"
)

// heartbeatFailureDelay is the longest time a leader needs to notice that heartbeats fail: one
// timeout for the connection and one for the message.
const heartbeatFailureDelay = 2 * transportTimeout

// heartbeats tracks which servers the leader's heartbeats fail to reach. Gossip may see an agent
// whose Raft port is unreachable, and miss one whose port works.
type heartbeats struct {
	failureDelay time.Duration // heartbeatFailureDelay

	mu    sync.Mutex
	names map[wire.NodeName]bool // guarded by mu
	since time.Time              // guarded by mu: when this node began to lead
}

func newHeartbeats(failureDelay time.Duration) *heartbeats {
	return &heartbeats{failureDelay: failureDelay, names: map[wire.NodeName]bool{}}
}

func (h *heartbeats) set(name wire.NodeName, failing bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if failing {
		h.names[name] = true
	} else {
		delete(h.names, name)
	}
}

func (h *heartbeats) failing(name wire.NodeName) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.names[name]
}

// reaches reports whether heartbeats are known to reach a server: the last one has not failed, and this
// node has led long enough to notice a failure.
func (h *heartbeats) reaches(name wire.NodeName) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return !h.names[name] && !h.since.IsZero() && time.Since(h.since) >= h.failureDelay
}

func (h *heartbeats) forget(name wire.NodeName) { h.set(name, false) }

// begin resets the tracker when this node becomes the leader.
func (h *heartbeats) begin() {
	h.mu.Lock()
	defer h.mu.Unlock()
	clear(h.names)
	h.since = time.Now()
}

// heartbeatTransport records the result of every heartbeat, so that each success corrects an earlier failure.
type heartbeatTransport struct {
	fullTransport
	heartbeats *heartbeats
}

func (t heartbeatTransport) AppendEntries(id raft.ServerID, to raft.ServerAddress, args *raft.AppendEntriesRequest, reply *raft.AppendEntriesResponse) error {
	err := t.fullTransport.AppendEntries(id, to, args, reply)
	if isHeartbeat(args) {
		t.heartbeats.set(wire.NodeName(id), err != nil)
	}
	return err
}

// isHeartbeat tells a heartbeat from replication, as Raft's transport does.
func isHeartbeat(args *raft.AppendEntriesRequest) bool {
	return args.PrevLogEntry == 0 && len(args.Entries) == 0 && args.LeaderCommitIndex == 0
}
