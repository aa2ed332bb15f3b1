package raftstore

import (
	"crypto/rand"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/peer"
)

// maxPredecessors is how many agents may precede a founder in name order. Without a limit,
// every agent would query all agents before it.
const maxPredecessors = 16

// PromiseReply holds the reason if the agent refuses to take part.
type PromiseReply struct{ Failure *wire.Error }

// Promise commits this agent to a founding.
func (r *rpcService) Promise(f *Founding, reply *PromiseReply) error {
	reply.Failure = wire.AsError(r.s.membership.promise(*f))
	return nil
}

func (m *membership) promise(f Founding) error {
	if err := f.validate(); err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.s.hasState() {
		return wire.Errorf(wire.CodeConflict, "agent %s already has data", m.s.cfg.Node)
	}
	r, err := m.record.promise(f, m.s.cfg.Node, m.s.DataID())
	if err != nil {
		return err
	}
	return m.setRecordLocked(r)
}

// tryFound bootstraps a cluster if three conditions hold: this node is the first eligible
// agent by name, Expect agents are alive, and no live agent belongs to a cluster or knows
// of one. Config.ClaimFounding has the last word.
func (m *membership) tryFound() {
	others := m.others()
	if !m.isEligible(m.s.cfg.Expect) || len(others)+1 < m.s.cfg.Expect || !m.gossipIsStable(others) {
		return
	}
	if !m.isFirstEligible(others) && !m.hasClaimed() {
		return
	}
	reported := m.callAll(m.ctx, others)
	for _, p := range others {
		s, ok := reported[p.Name]
		if !ok {
			m.log.Warn("cannot bootstrap the deployment: an agent that may have data does not answer on its Raft port; check the firewall", "agent", p.Name, "addr", p.Addr)
			return
		}
		if s.HasState || s.Cluster != "" || s.Leader != "" {
			m.log.Info("not bootstrapping: another agent already belongs to a deployment", "agent", p.Name)
			return
		}
	}
	if m.claim(others) {
		m.foundWith(m.plan(others, reported))
	}
}

// isFirstEligible reports whether no agent with an earlier name may be the founder.
func (m *membership) isFirstEligible(others []Peer) bool {
	predecessors := 0
	for predecessors < len(others) && others[predecessors].Name < m.s.cfg.Node {
		predecessors++
	}
	if predecessors > maxPredecessors {
		return false
	}

	first := m.callAll(m.ctx, others[:predecessors])
	return !slices.ContainsFunc(others[:predecessors], func(p Peer) bool {
		reported, ok := first[p.Name]
		return !ok || m.isEligible(reported.Expect)
	})
}

// hasClaimed reports whether an attempt of this node has failed after its claim. No other node gets one then.
func (m *membership) hasClaimed() bool {
	return m.s.cfg.HasClaimed != nil && m.s.cfg.HasClaimed(m.ctx, m.s.DataID())
}

// isEligible reports whether an agent with that Expect can be the founder. Without claims, one that
// expects only itself has bootstrapped in Open.
func (m *membership) isEligible(expect int) bool {
	return expect > 1 || (expect == 1 && m.s.cfg.ClaimFounding != nil)
}

// claim reports whether Config.ClaimFounding lets this node found a cluster.
func (m *membership) claim(others []Peer) bool {
	if m.s.cfg.ClaimFounding == nil {
		return true
	}

	var asked []wire.NodeName
	for _, p := range others {
		asked = append(asked, p.Name)
	}

	err := m.s.cfg.ClaimFounding(m.ctx, m.s.DataID(), asked)
	if err != nil {
		m.log.Debug("not bootstrapping", "err", err)
	}
	return err == nil
}

// gossipIsStable reports whether gossip's member list has been stable for half an interval. Right
// after the start it may still lack agents that have data.
func (m *membership) gossipIsStable(others []Peer) bool {
	same := func(a, b Peer) bool { return a.Name == b.Name && a.Addr == b.Addr }
	if !slices.EqualFunc(m.lastPeers, others, same) {
		m.lastPeers, m.peersChanged = others, time.Now()
	}
	if time.Since(m.peersChanged) >= m.s.cfg.Membership.Interval/2 {
		return true
	}
	m.failures = 0 // check again soon
	return false
}

// plan returns a founding by this node and Expect-1 other agents.
func (m *membership) plan(others []Peer, reported map[wire.NodeName]StatusReply) Founding {
	n := m.s.cfg.Expect
	f := Founding{
		ID: rand.Text(), Voters: oddUpTo(min(n, m.s.cfg.MaxVoters)),
		Members: []Member{{Name: m.s.cfg.Node, Addr: m.s.Addr(), DataID: m.s.DataID()}},
	}

	var candidates []server
	addrs := map[wire.NodeName]string{}
	for _, p := range others {
		candidates = append(candidates, server{Name: p.Name, Alive: true, Tags: reported[p.Name].Tags, Hash: m.s.cfg.hooks.hash(p.Name)})
		addrs[p.Name] = p.Addr
	}

	founder := server{Name: m.s.cfg.Node, Alive: true, Tags: m.s.cfg.Tags}
	for _, s := range foundingOrder(founder, candidates, f.Voters)[1:n] {
		f.Members = append(f.Members, Member{Name: s.Name, Addr: addrs[s.Name], DataID: reported[s.Name].DataID})
	}
	return f
}

// oddUpTo is the largest odd number up to n, at least 1.
func oddUpTo(n int) int { return max(1, n-(n+1)%2) }

// foundWith collects the promises. It bootstraps if it gets all of them, and withdraws
// otherwise.
func (m *membership) foundWith(f Founding) {
	if err := m.promise(f); err != nil { // the founder promises first
		m.log.Debug("not bootstrapping", "err", err)
		return
	}
	if m.allPromise(f) {
		if err := m.bootstrap(f); err != nil {
			m.log.Warn("cannot bootstrap the deployment", "err", err)
		} else {
			m.log.Info("bootstrapped the deployment", "agents", len(f.Members), "voters", f.Voters)
			m.markFounded()
			return
		}
	}
	m.withdraw()
}

func (m *membership) allPromise(f Founding) bool {
	var granted atomic.Int64
	var others []Peer
	for _, member := range f.Members[1:] {
		others = append(others, Peer{Name: member.Name, Addr: member.Addr})
	}
	forEachPeer(others, func(p Peer) {
		var reply PromiseReply
		err := m.call(m.ctx, p, "Promise", &f, &reply)
		if err == nil {
			err = replyError(reply.Failure)
		}
		if err != nil {
			m.log.Debug("an agent did not agree to bootstrap", "agent", p.Name, "err", err)
			return
		}
		granted.Add(1)
	})
	return int(granted.Load()) == len(others)
}

// bootstrap writes the initial configuration on this node. The other members have empty
// logs, so they elect it.
func (m *membership) bootstrap(f Founding) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.record.deploymentID() != f.ID {
		return wire.Errorf(wire.CodeConflict, "the bootstrap was abandoned")
	}
	if err := m.s.logs.forgetVotes(); err != nil {
		return err
	}
	if err := m.s.raft.BootstrapCluster(f.configuration()).Error(); err != nil {
		return err
	}
	return m.s.electNow()
}

func (f *Founding) configuration() raft.Configuration {
	var c raft.Configuration
	for i, member := range f.Members {
		suffrage := raft.Nonvoter
		if i < f.Voters {
			suffrage = raft.Voter
		}
		c.Servers = append(c.Servers, raft.Server{
			Suffrage: suffrage, ID: raft.ServerID(member.Name), Address: peer.Address(member.Name, member.Addr),
		})
	}
	return c
}

// withdraw cancels this node's founding, unless it has bootstrapped. The other members
// find out when they next query its status.
func (m *membership) withdraw() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.s.logs.isEmpty() {
		if err := m.setRecordLocked(m.record.release()); err != nil {
			m.log.Warn("cannot withdraw the bootstrap attempt", "err", err)
		}
	}
}

// reconsider releases this node's promise if the founding can no longer succeed.
func (m *membership) reconsider(f Founding) {
	reported := m.callAll(m.ctx, m.alive(f.Members))
	if reported[f.founder().Name].DataID == f.founder().DataID {
		m.founderLostAt = time.Time{}
	} else if m.founderLostAt.IsZero() {
		m.founderLostAt = time.Now()
	}
	if !m.founderLostAt.IsZero() && time.Since(m.founderLostAt) >= m.s.cfg.Membership.FounderLost {
		m.abandon(f)
	}
	reported[m.s.cfg.Node] = m.status()
	if f.isOver(reported) {
		m.release(f)
	}
}

// alive returns the other members that gossip sees, with their current addresses.
func (m *membership) alive(members []Member) []Peer {
	all := m.s.directory.get()
	var found []Peer
	for _, member := range members {
		if p := all[member.Name]; p.Alive && p.Addr != "" && member.Name != m.s.cfg.Node {
			found = append(found, p)
		}
	}
	return found
}

// abandon gives up the founding, unless this node has received entries from it.
func (m *membership) abandon(f Founding) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.record.deploymentID() != f.ID {
		return
	}
	err := m.leaveLocked()
	if err == nil {
		m.log.Warn("the agent that began the bootstrap does not answer; a new attempt starts once a majority of the intended voters agrees. If they are permanently lost, restart this agent with an empty data directory",
			"founder", f.founder().Name, "voters", f.Voters)
		err = m.setRecordLocked(m.record.abandon())
	}
	if err != nil {
		m.log.Debug("cannot abandon the bootstrap attempt", "err", err)
	}
}

// leaveLocked stops accepting Raft connections and waits for messages in flight. If the
// node has Raft state by then, it accepts connections again and returns ErrConflict. It
// returns a context error if the store closes.
func (m *membership) leaveLocked() error {
	if err := m.s.port.SetCluster(m.ctx, ""); err != nil {
		return err
	}
	if !m.s.hasState() {
		return nil
	}
	conflict := wire.Errorf(wire.CodeConflict, "this agent already has data from the deployment that it helped to bootstrap")
	return errors.Join(conflict, m.s.port.SetCluster(m.ctx, m.record.deploymentID()))
}

// release drops the promise to f, which is over, so that this node can join another
// founding.
func (m *membership) release(f Founding) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.record.Promise == nil || m.record.Promise.ID != f.ID || m.record.Cluster != "" || m.s.hasState() {
		return
	}
	if err := m.setRecordLocked(m.record.release()); err != nil {
		m.log.Warn("cannot clear the failed bootstrap attempt", "err", err)
		return
	}
	m.founderLostAt, m.failures = time.Time{}, 0
}
