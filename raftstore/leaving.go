package raftstore

import (
	"slices"

	"github.com/framedb/framedb/client/wire"
)

// The rules of this file keep the votes away from nodes that are about to go, or that may go at any
// time. They are in force from data format 9 on.

// minSeats is the number of voters below which draining agents keep their votes. With fewer, a
// cordon that lasts would leave acknowledged writes on a single disk.
const minSeats = 3

// hasPermanent reports whether an agent that is not ephemeral is registered, alive or not. A cordoned one
// does not count: if it is the last, its deletion would take the only vote along.
func hasPermanent(nodes []*wire.Node) bool {
	return slices.ContainsFunc(nodes, func(n *wire.Node) bool { return !n.Ephemeral && !n.Deleted && !n.Cordoned })
}

// follow sets what an agent's registration says about it. node is nil if there is none.
func (s *server) follow(node *wire.Node, hasCloud, hasPermanent bool) {
	if node == nil {
		// It may turn out to be ephemeral. So it gets no vote, but a founder keeps the one that it has.
		s.Barred = hasCloud && !s.Voter
		return
	}

	s.Draining, s.Tags = node.Draining, node.AllTags()
	s.Barred = node.Ephemeral && hasPermanent
}

func (s server) isLeaving() bool { return s.Draining || s.Barred }

func (e voterView) leader() server {
	leader, _ := e.best(func(s server) bool { return s.Name == e.Leader })
	return leader
}

func (e voterView) isEligibleVoter(s server) bool { return s.Voter && e.isPresent(s) && !s.Barred }
func (e voterView) isStayingVoter(s server) bool  { return e.isEligibleVoter(s) && !s.Draining }

// hasLeavingVoter reports whether a vote should move without delay.
func (e voterView) hasLeavingVoter() bool {
	return e.Cloud && slices.ContainsFunc(e.Servers, func(s server) bool { return s.Voter && s.isLeaving() })
}

// seats returns how many agents could vote, so that the voters lose no fault tolerance when the
// draining ones go. A dead agent without a vote never counts: to a new leader, each has just died.
func (e voterView) seats() int {
	isEligible := func(s server) bool { return e.isEligibleVoter(s) || (s.Alive && !s.Barred) }
	staying := e.count(func(s server) bool { return isEligible(s) && !s.Draining })

	// One draining voter may stay beside an even number of others: four of five voters tolerate
	// a failure, as three of three do. An agent that cannot take its vote now is no reason to wait.
	if slices.ContainsFunc(e.Servers, func(s server) bool { return e.isEligibleVoter(s) && s.Draining }) {
		staying = 1 + e.count(func(s server) bool { return isEligible(s) && !s.Draining && !e.Unready[s.Name] })
	}

	return max(staying, min(minSeats, e.count(isEligible)))
}

// pickLeaving picks a barred or draining voter to demote, once no replacement can be promoted.
func (e voterView) pickLeaving() (wire.NodeName, changeKind) {
	if !e.Cloud || e.leader().Barred {
		return "", "" // no voter that may stay is alive, or pickSuccessor would have found it
	}

	hasBarred := slices.ContainsFunc(e.Servers, func(s server) bool { return s.Voter && s.Barred })
	hasSurplus := e.count(e.isEligibleVoter) > max(e.target(), minSeats)

	worst, found := e.worst(func(s server) bool {
		mayGo := s.Barred || (s.Draining && hasSurplus)
		return s.Voter && s.Name != e.Leader && mayGo && e.safeWithout(s)
	})
	if !found && hasBarred { // the dead voters keep it from going
		worst, found = e.worst(func(s server) bool { return s.Voter && !e.isPresent(s) && e.safeWithout(s) })
	}

	if found {
		return worst.Name, demote
	}
	return "", ""
}

// followNodes calls reviewVoters whenever a node's registration changes, until the store closes.
func (m *membership) followNodes() {
	for m.ctx.Err() == nil {
		view := m.s.View()
		view.Nodes() // makes Changed watch them

		m.s.reviewVoters()
		_ = view.Changed(m.ctx)
	}
}

// reviewVoters makes a leader plan its voters now if a node is cordoned, which may leave it only
// seconds. Any other change can wait for the next round.
func (s *Store) reviewVoters() {
	if !s.isLeader() || !slices.ContainsFunc(s.View().Nodes(), func(n *wire.Node) bool { return n.Cordoned }) {
		return
	}

	select {
	case s.reviewWanted <- struct{}{}:
	default:
	}
}
