package raftstore

import (
	"maps"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/framedb/framedb/client/wire"
)

// heartbeatFailureDelay is the longest time a leader needs to notice that heartbeats fail: one
// timeout for the connection and one for the message.
const heartbeatFailureDelay = 2 * transportTimeout

// maxSilence is how long heartbeats may miss an agent that gossip sees before it is reported. By then,
// gossip has noticed the death of an agent.
const maxSilence = 20 * time.Second

// Unreached returns the agents that gossip sees but this leader's heartbeats do not reach, and for how
// long that has been so. The result is empty on a follower.
func (s *Store) Unreached() map[wire.NodeName]time.Duration {
	if !s.isLeader() {
		return nil
	}
	return s.heartbeats.silentFor(maxSilence)
}

// heartbeats tracks which servers the leader's heartbeats fail to reach. Gossip may see an agent
// whose Raft port is unreachable, and miss one whose port works.
type heartbeats struct {
	failureDelay time.Duration // heartbeatFailureDelay
	gossipSees   func(wire.NodeName) bool

	mu     sync.Mutex
	names  map[wire.NodeName]bool      // guarded by mu
	silent map[wire.NodeName]time.Time // guarded by mu: since when they fail although gossip sees the agent
	since  time.Time                   // guarded by mu: when this node began to lead
}

func newHeartbeats(failureDelay time.Duration, gossipSees func(wire.NodeName) bool) *heartbeats {
	return &heartbeats{
		failureDelay: failureDelay, gossipSees: gossipSees,
		names: map[wire.NodeName]bool{}, silent: map[wire.NodeName]time.Time{},
	}
}

func (h *heartbeats) set(name wire.NodeName, failing bool) {
	isSilent := failing && h.gossipSees(name)

	h.mu.Lock()
	defer h.mu.Unlock()
	if failing {
		h.names[name] = true
	} else {
		delete(h.names, name)
	}

	if !isSilent {
		delete(h.silent, name)
	} else if h.silent[name].IsZero() {
		h.silent[name] = time.Now()
	}
}

func (h *heartbeats) silentFor(limit time.Duration) map[wire.NodeName]time.Duration {
	h.mu.Lock()
	silent := maps.Clone(h.silent)
	h.mu.Unlock()

	above := map[wire.NodeName]time.Duration{}
	for name, since := range silent {
		if silence := time.Since(since); silence > limit && h.gossipSees(name) {
			above[name] = silence
		}
	}
	return above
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
	clear(h.silent)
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
