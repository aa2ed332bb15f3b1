package raftstore

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// An agent can conflict with this cluster in two ways. Either it was declared lost by
// Recover and has returned with its old data, or it shares its node name with another
// machine. Both sides detect this through Status calls and report the remedy.

const (
	// conflictCheckIntervals is the number of intervals between a follower's checks for conflicts. A leader
	// checks in every interval.
	conflictCheckIntervals = 10
	// conflictKeepIntervals is the number of intervals for which a conflict is still reported after it was
	// last seen.
	conflictKeepIntervals = 60
	// voterCheckTimeout limits how long a new leader waits for the other voters before its first
	// write. A lower value shortens the delay caused by a dead voter; a higher one lets a slow
	// voter report a recovery.
	voterCheckTimeout = 200 * time.Millisecond
)

// conflict describes a conflict with another agent.
type conflict struct {
	problem string
	seen    time.Time
}

// supersededBy returns the error with which a node that was declared lost rejects writes.
// It is ErrNoLeader, so that clients try another agent.
func supersededBy(cluster string) error {
	return noLeader(fmt.Sprintf("this agent was declared lost by framedb raft recover --lost, and its data is outdated; nothing was changed. Stop it, move its data directory aside, and start it with an empty one: it then joins the recovered deployment (%s)", cluster))
}

// superseded returns an error if this node's cluster was declared lost.
func (s *Store) superseded() error {
	if by := s.logs.record().Superseded; by != "" {
		return supersededBy(by)
	}
	return nil
}

// mayLead must succeed before a leader accepts a write or confirms a read. Once per term,
// it asks the other voters whether they were recovered without this node. If so, there are
// two clusters, and a write to this one would be lost.
func (m *membership) mayLead() error {
	term := m.s.raft.CurrentTerm()
	if m.checkedTerm.Load() != term {
		m.voterCheckMu.Lock()
		defer m.voterCheckMu.Unlock()
		if m.checkedTerm.Load() != term {
			m.compareClusters(m.s.cfg.hooks.voterCheck, m.otherVoters())
			m.checkedTerm.Store(term)
		}
	}
	return m.s.superseded()
}

func (m *membership) otherVoters() []Peer {
	var all []Peer
	for _, v := range m.s.voters() {
		if name := wire.NodeName(v.ID); name != m.s.cfg.Node {
			all = append(all, Peer{Name: name, Addr: m.s.addrOf(name)})
		}
	}
	return all
}

// findConflicts queries a few live agents that are outside the configuration or miss this
// leader's heartbeats, plus one random other agent.
func (m *membership) findConflicts() {
	pause := m.s.cfg.Membership.Interval
	if !m.s.isLeader() && m.settled() {
		pause *= conflictCheckIntervals
	}
	if time.Since(m.lastConflictCheck) < pause {
		return
	}
	m.lastConflictCheck = time.Now()
	var odd, others []Peer
	for _, p := range m.others() {
		if _, in := m.s.server(p.Name); !in || m.s.isLeader() && m.s.heartbeats.failing(p.Name) {
			odd = append(odd, p)
		} else {
			others = append(others, p)
		}
	}
	m.compareClusters(callTimeout, append(randomPeers(odd, maxSampled), randomPeers(others, 1)...))
	for _, p := range m.s.cfg.Namesakes() {
		m.compare(p)
	}
}

// randomPeers returns up to n random peers. It shuffles its argument.
func randomPeers(peers []Peer, n int) []Peer {
	rand.Shuffle(len(peers), func(i, j int) { peers[i], peers[j] = peers[j], peers[i] })
	return peers[:min(n, len(peers))]
}

// compareClusters compares the cluster of each peer with this node's.
func (m *membership) compareClusters(timeout time.Duration, peers []Peer) {
	if len(peers) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(m.ctx, timeout)
	defer cancel()
	reported := m.callAll(ctx, peers)
	for _, p := range peers {
		if s, ok := reported[p.Name]; ok {
			m.resolveConflict(p, s)
		}
	}
}

// resolveConflict finds out whether this node, or the other one, was declared lost.
func (m *membership) resolveConflict(p Peer, reported StatusReply) {
	m.mu.Lock()
	defer m.mu.Unlock()
	r := m.record
	switch {
	case r.Cluster == "" || reported.Cluster == "" || reported.Cluster == r.Cluster:
	case slices.Contains(r.Former, reported.Cluster):
		m.conflicts[p.Name] = conflict{fmt.Sprintf("agent %s at %s was declared lost by framedb raft recover --lost, and is back with its old data: stop it, move its data directory aside, and start it with an empty one", p.Name, p.Addr), time.Now()}
	case slices.Contains(reported.Former, r.Cluster) && r.Superseded == "":
		m.log.Error("this agent was declared lost; it rejects all writes. Stop it and start it with an empty data directory", "by", p.Name, "cluster", reported.Cluster)
		r.Superseded = reported.Cluster
		if err := m.s.logs.putRecord(r); err != nil {
			m.log.Warn("cannot record that this agent was declared lost", "err", err)
		}
		m.record = r
	}
}

// learnFromLeader records that this node was declared lost if its leader was. A follower's own checks
// are rare, and may ask only agents that were lost too.
func (m *membership) learnFromLeader(reply *ReadIndexReply) {
	if reply.Superseded == "" || reply.Cluster != m.currentRecord().Cluster {
		return
	}

	name, addr := m.s.currentLeader()
	m.resolveConflict(Peer{Name: name, Addr: addr}, StatusReply{Cluster: reply.Superseded, Former: []string{reply.Cluster}})
}

// compare checks whether two addresses that gossip saw under one name are different
// agents. An agent that has moved answers at one address only, or with the same DataID.
func (m *membership) compare(p Peer) {
	other := Peer{Name: p.Name, Addr: m.s.addrOf(p.Name)}
	if p.Addr == other.Addr || !m.dataIDsDiffer(m.ctx, p, other) {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.conflicts[p.Name] = conflict{duplicateNameProblem(p.Name, other.Addr, p.Addr), time.Now()}
}

func duplicateNameProblem(name wire.NodeName, one, other string) string {
	return fmt.Sprintf("two agents are named %s, at %s and at %s: stop the newer one, and start it with a name of its own (--node-name) and an empty data directory", name, one, other)
}

// dataIDsDiffer reports whether both agents answer and have different DataIDs.
func (m *membership) dataIDsDiffer(ctx context.Context, a, b Peer) bool {
	first, second := m.dataID(ctx, a), m.dataID(ctx, b)
	return first != "" && second != "" && first != second
}

// dataID returns an agent's DataID, or "" if it does not answer.
func (m *membership) dataID(ctx context.Context, p Peer) string {
	if p.Name == m.s.cfg.Node && p.Addr == m.s.Addr() {
		return m.s.DataID()
	}
	var reported StatusReply
	if p.Addr == "" || m.call(ctx, p, "Status", struct{}{}, &reported) != nil {
		return ""
	}
	return reported.DataID
}

// Problem returns the reason why this node cannot take part in its deployment, or nil if
// none is known. Errors: ErrNoLeader, ErrConflict.
func (s *Store) Problem() error {
	if err := s.superseded(); err != nil {
		return err
	}
	m := s.membership
	m.mu.Lock()
	defer m.mu.Unlock()
	if r, ok := m.conflicts[s.cfg.Node]; ok && m.freshLocked(r) {
		return wire.Errorf(wire.CodeConflict, "%s", r.problem)
	}
	return m.refused
}

// Rivals returns a sorted list of conflicts with other agents, each with its remedy.
func (s *Store) Rivals() []string {
	m := s.membership
	m.mu.Lock()
	defer m.mu.Unlock()
	var all []string
	for name, r := range m.conflicts {
		if m.freshLocked(r) {
			all = append(all, r.problem)
		} else {
			delete(m.conflicts, name)
		}
	}
	slices.Sort(all)
	return all
}

func (m *membership) freshLocked(r conflict) bool {
	return time.Since(r.seen) < conflictKeepIntervals*m.s.cfg.Membership.Interval
}
