package raftstore

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/framedb/framedb/client/wire"
)

// splitTiming holds the times that keep the two sides of a split from doing the same work.
// DESIGN.md explains why they are safe.
type splitTiming struct {
	// gap is the longest pause between acknowledged heartbeats of an agent that counts as reached.
	gap time.Duration
	// leaderless is the silence after which an agent says that it has no leader. It exceeds gap.
	leaderless time.Duration
	// steady is how long an agent must have been reached before it counts for a takeover. It
	// exceeds the Isolation at which cameras stop.
	steady time.Duration
}

func defaultSplitTiming() splitTiming {
	return splitTiming{gap: 3 * time.Second, leaderless: 4 * time.Second, steady: 12 * time.Second}
}

// Reach returns how many of the registered agents this leader's heartbeats reach, itself included.
// Agents whose nodes are deleted do not count.
// It reports all as reached on a follower, and until the heartbeats have had time to arrive.
func (s *Store) Reach() (reached, registered int) {
	nodes := s.countedNodes()
	if !s.isLeader() || time.Since(s.contacts.termBegan(s.raft.CurrentTerm())) < s.contacts.gap {
		return len(nodes), len(nodes)
	}
	return s.countReached(nodes, 0), len(nodes)
}

// MayTakeOver reports whether this leader may give the work of a node to another. Either the node
// hears of it, or too few agents lack a leader for it to go on: see Isolation. It never blocks.
func (s *Store) MayTakeOver(from wire.NodeName) bool {
	if !s.isLeader() {
		return false
	}

	nodes := s.countedNodes()
	return s.hasReached(from, 0) || 2*s.countReached(nodes, s.cfg.hooks.split.steady) >= len(nodes)
}

// countedNodes returns the agents that both sides of a split count: the registered ones, except
// those whose nodes are deleted.
func (s *Store) countedNodes() []*wire.Node {
	return slices.DeleteFunc(slices.Clone(s.View().Nodes()), func(n *wire.Node) bool { return n.Deleted })
}

func (s *Store) countReached(nodes []*wire.Node, atLeast time.Duration) (reached int) {
	for _, node := range nodes {
		if s.hasReached(node.Name, atLeast) {
			reached++
		}
	}
	return reached
}

func (s *Store) hasReached(name wire.NodeName, atLeast time.Duration) bool {
	return name == s.cfg.Node || s.contacts.hasLasted(name, atLeast, time.Now())
}

// contact is a run of acknowledged messages without a gap.
type contact struct {
	since time.Time // when the first was acknowledged
	last  time.Time // when the last was sent
}

// contacts records which agents acknowledge this node as their leader. Unlike heartbeats, it
// needs no timeout of the transport to notice silence.
type contacts struct {
	gap time.Duration

	mu    sync.Mutex
	all   map[wire.NodeName]contact // guarded by mu, as are those below
	term  uint64
	began time.Time // of term
}

func newContacts(gap time.Duration) *contacts {
	return &contacts{gap: gap, all: map[wire.NodeName]contact{}}
}

// termBegan returns when it was first called with this term or a later one.
func (c *contacts) termBegan(term uint64) time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()

	if term > c.term {
		c.term, c.began = term, time.Now()
		maps.DeleteFunc(c.all, func(_ wire.NodeName, run contact) bool { return time.Since(run.last) >= c.gap })
	}
	return c.began
}

// record notes a message that the agent received at some time between sent and acknowledged.
func (c *contacts) record(name wire.NodeName, sent, acknowledged time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()

	run := c.all[name]
	if acknowledged.Sub(run.last) >= c.gap {
		run.since = acknowledged
	}
	if sent.After(run.last) {
		run.last = sent
	}
	c.all[name] = run
}

// hasLasted reports whether the agent is reached now, and has been for at least the given time.
func (c *contacts) hasLasted(name wire.NodeName, atLeast time.Duration, now time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	run := c.all[name]
	return now.Sub(run.last) < c.gap && max(now.Sub(run.since), 0) >= atLeast
}

// fullTransport includes the optional methods that Raft looks for, which a wrapper must keep.
type fullTransport interface {
	raft.Transport
	raft.WithClose
	raft.WithPreVote
}

// contactTransport records the acknowledged heartbeats and entries.
type contactTransport struct {
	fullTransport
	contacts *contacts
}

func (t contactTransport) AppendEntries(id raft.ServerID, to raft.ServerAddress, args *raft.AppendEntriesRequest, reply *raft.AppendEntriesResponse) error {
	t.contacts.termBegan(args.Term)

	sent := time.Now()
	err := t.fullTransport.AppendEntries(id, to, args, reply)
	if err == nil && reply.Success {
		t.contacts.record(wire.NodeName(id), sent, time.Now())
	}
	return err
}
