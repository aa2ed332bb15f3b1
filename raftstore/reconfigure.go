package raftstore

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/framedb/framedb/client/wire"
)

const (
	// maxBehind is how many entries an agent may lag and still be promoted.
	maxBehind = 250
	// maxChanges limits the configuration changes in one round.
	maxChanges = 16
)

// liveness records since when this leader has seen an agent alive, or dead.
type liveness struct {
	alive bool
	since time.Time
}

// adjustVoters adjusts the set of voters, one change at a time. It runs on the leader.
func (m *membership) adjustVoters() {
	unready := map[wire.NodeName]bool{}
	for range maxChanges {
		ctx, cancel := context.WithTimeout(m.ctx, 2*changeTimeout)
		changed, err := m.adjustOnce(ctx, unready)
		cancel()
		if err != nil {
			m.log.Debug("the voters could not be changed", "err", err)
		}
		if err != nil || !changed || !m.s.isLeader() {
			return
		}
	}
}

// adjustOnce makes the next planned change. It reports whether it made progress: a change,
// or a candidate newly marked as unready.
func (m *membership) adjustOnce(ctx context.Context, unready map[wire.NodeName]bool) (changed bool, err error) {
	err = m.change(ctx, func() error {
		next, found := planChange(m.voterView(unready))
		if !found {
			return nil
		}
		changed = true
		if next.Do == promote && !m.isCaughtUp(ctx, next.Name) {
			unready[next.Name] = true
			return nil
		}
		m.log.Info("changing the Raft configuration", "do", next.Do, "agent", next.Name)
		if err := m.do(next); err != nil {
			return fmt.Errorf("%s %s: %w", next.Do, next.Name, err)
		}
		return nil
	})
	return changed, err
}

// voterView returns the leader's view of the servers in the configuration.
func (m *membership) voterView(unready map[wire.NodeName]bool) voterView {
	e := voterView{Leader: m.s.cfg.Node, Max: m.s.cfg.MaxVoters, Times: m.s.cfg.Membership, Unready: unready}
	if term := m.s.raft.CurrentTerm(); m.term != term {
		m.term, m.seen = term, nil
		m.s.heartbeats.begin()
	}
	peers, view, now := m.s.directory.get(), m.s.View(), time.Now()
	e.Cloud = view.HasCloud()
	permanent := hasPermanent(view.Nodes())
	seen := map[wire.NodeName]liveness{}
	for _, in := range m.s.configuration().Servers {
		name := wire.NodeName(in.ID)
		at, known := m.seen[name]
		if alive := m.isAlive(name, peers); !known || at.alive != alive {
			at = liveness{alive, now}
		}
		seen[name] = at

		s := server{Name: name, Voter: in.Suffrage == raft.Voter, Alive: at.alive, For: now.Sub(at.since), Hash: m.s.cfg.hooks.hash(name)}
		node, _ := view.Node(name)
		s.follow(node, e.Cloud, permanent)
		e.Servers = append(e.Servers, s)
	}
	m.seen = seen
	return e
}

// isAlive reports whether the leader considers an agent alive. Raft's heartbeats override
// gossip, which misses agents that have other keys or a blocked gossip port.
func (m *membership) isAlive(name wire.NodeName, peers map[wire.NodeName]Peer) bool {
	return peers[name].Alive && !m.s.heartbeats.failing(name) || m.s.heartbeats.reaches(name)
}

// isCaughtUp asks an agent whether it follows this leader closely.
func (m *membership) isCaughtUp(ctx context.Context, name wire.NodeName) bool {
	var reported StatusReply
	err := m.call(ctx, Peer{Name: name, Addr: m.s.addrOf(name)}, "Status", struct{}{}, &reported)
	return err == nil && reported.HasState && reported.Leader == m.s.cfg.Node && reported.Applied+maxBehind >= m.s.View().Index()
}

// do makes a change and waits until it is committed.
func (m *membership) do(c change) error {
	switch c.Do {
	case promote:
		return m.promote(c.Name)
	case demote:
		return m.s.configured(m.s.raft.DemoteVoter(raft.ServerID(c.Name), 0, changeTimeout))
	case remove:
		return m.s.configured(m.s.raft.RemoveServer(raft.ServerID(c.Name), 0, changeTimeout))
	}
	return m.s.handOver(c.Name)
}

// promote makes a server a voter. Raft sends the entry before it counts the new voter's replies.
// If it ignores that reply and needs it for a majority, only a later entry commits the change.
func (m *membership) promote(name wire.NodeName) error {
	in, _ := m.s.server(name)
	promotion := m.s.raft.AddVoter(in.ID, in.Address, 0, changeTimeout)
	m.s.raft.Barrier(changeTimeout)
	return m.s.configured(promotion)
}

// remove removes a server from the configuration. It returns ErrConflict if the remaining
// live voters would not form a majority.
func (m *membership) remove(name wire.NodeName) error {
	e := m.voterView(nil)
	for _, s := range e.Servers {
		if s.Name == name && s.Voter && !e.safeWithout(s) {
			return wire.Errorf(wire.CodeConflict, "without agent %q the live voters have no majority: start more of the voters first", name)
		}
	}
	err := m.s.configured(m.s.raft.RemoveServer(raft.ServerID(name), 0, changeTimeout))
	if err == nil {
		m.s.heartbeats.forget(name) // a later agent may reuse the name
	}
	return err
}

// change runs f, which changes the configuration, if this node is the leader. Changes run
// one at a time. Errors besides f's: ErrNoLeader, ErrTimeout.
func (m *membership) change(ctx context.Context, f func() error) error {
	select {
	case m.changing <- struct{}{}:
		defer func() { <-m.changing }()
	case <-ctx.Done():
		return fmt.Errorf("%w: %w", wire.Errorf(wire.CodeTimeout, "another Raft configuration change is in progress; nothing was changed"), ctx.Err())
	}
	if !m.s.isLeader() {
		return noLeader("this agent is not the leader")
	}
	return f()
}

// configured waits for a configuration change and translates its error.
func (s *Store) configured(f raft.IndexFuture) error {
	err := s.await(f)
	if err == nil {
		return nil
	}
	if errors.Is(err, raft.ErrLeadershipLost) || errors.Is(err, raft.ErrRaftShutdown) {
		return wire.Errorf(wire.CodeOutcomeUnknown, "%v; retry the request", err)
	}
	return s.failure(err, false)
}
