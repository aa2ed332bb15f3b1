package raftstore

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/peer"
)

// maxSampled is how many randomly chosen agents are queried in one round.
const maxSampled = 3

// StatusReply describes an agent to its peers.
type StatusReply struct {
	DataID   string
	Expect   int
	HasState bool
	// Cluster is Store.Deployment. Promise (the founding's ID) and Abandoned come from the agent's record.
	Cluster   string
	Promise   string
	Abandoned []string
	// Former comes from the record, too.
	Former []string

	// Leader is empty when none is known.
	Leader     wire.NodeName
	LeaderAddr string
	Applied    uint64
	// DiskFull means that the last write to the log ran out of space.
	DiskFull bool
	// Leaderless means that no leader has been heard for some seconds.
	Leaderless bool
	// Tags is Config.Tags.
	Tags []wire.NodeTag
}

// Status returns this agent's status without involving the leader.
func (r *rpcService) Status(_ struct{}, reply *StatusReply) error {
	*reply = r.s.membership.status()
	return nil
}

func (m *membership) status() StatusReply {
	r := m.currentRecord()
	leader, addr := m.s.currentLeader()
	reported := StatusReply{
		DataID: m.s.DataID(), Expect: m.s.cfg.Expect, HasState: m.s.hasState(),
		Cluster: m.s.Deployment(), Abandoned: r.Abandoned, Former: r.Former,
		Leader: leader, LeaderAddr: addr, Applied: m.s.View().Index(), DiskFull: m.s.DiskFull() != nil,
		Leaderless: m.s.isLeaderless(), Tags: m.s.cfg.Tags,
	}
	if r.Promise != nil {
		reported.Promise = r.Promise.ID
	}
	return reported
}

// currentLeader returns the leader's name and host:port, or empty strings if it is unknown.
func (s *Store) currentLeader() (wire.NodeName, string) {
	address, id := s.raft.LeaderWithID()
	_, addr := peer.SplitAddress(address)
	return wire.NodeName(id), addr
}

// call makes one RPC to one agent.
func (m *membership) call(ctx context.Context, to Peer, method string, args, reply any) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return m.s.port.Ask(ctx, to.Name, to.Addr, method, args, reply)
}

// callAll fetches the status of each peer. The result omits peers that did not answer.
func (m *membership) callAll(ctx context.Context, peers []Peer) map[wire.NodeName]StatusReply {
	reported := map[wire.NodeName]StatusReply{}
	var mu sync.Mutex
	forEachPeer(peers, func(p Peer) {
		var reply StatusReply
		if err := m.call(ctx, p, "Status", struct{}{}, &reply); err != nil {
			m.log.Debug("status request failed", "agent", p.Name, "err", err)
			return
		}
		mu.Lock()
		defer mu.Unlock()
		reported[p.Name] = reply
	})
	return reported
}

// forEachPeer runs f for all peers, maxParallelCalls at a time, and waits.
func forEachPeer(peers []Peer, f func(Peer)) {
	var working errgroup.Group
	working.SetLimit(maxParallelCalls)
	for _, p := range peers {
		working.Go(func() error {
			f(p)
			return nil
		})
	}
	working.Wait()
}

// others returns the live agents except this one, sorted by name.
func (m *membership) others() []Peer {
	var all []Peer
	for name, p := range m.s.directory.get() {
		if p.Alive && p.Addr != "" && name != m.s.cfg.Node {
			all = append(all, p)
		}
	}
	slices.SortFunc(all, func(a, b Peer) int { return compareNames(a.Name, b.Name) })
	return all
}

// findLeader returns the leader. If Raft knows none, it asks the first agent by name,
// which would be the founder, and a few random others.
func (m *membership) findLeader() (Peer, bool) {
	if name, addr := m.s.currentLeader(); name != "" && name != m.s.cfg.Node {
		return Peer{Name: name, Addr: addr}, true
	}
	peers := m.others()
	if len(peers) > 1 {
		rest := peers[1:]
		rand.Shuffle(len(rest), func(i, j int) { rest[i], rest[j] = rest[j], rest[i] })
		peers = peers[:1+min(len(rest), maxSampled)]
	}

	// Agents that were declared lost may have a leader too. It would tell this node to give up its data.
	former := m.currentRecord().Former
	for _, reported := range m.callAll(m.ctx, peers) {
		if reported.Leader != "" && reported.Leader != m.s.cfg.Node && !slices.Contains(former, reported.Cluster) {
			return Peer{Name: reported.Leader, Addr: reported.LeaderAddr}, true
		}
	}
	return Peer{}, false
}
