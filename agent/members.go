package agent

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/cluster"
	"github.com/framedb/framedb/internal/lib/feature"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/raftstore"
)

// peers gives Raft the gossip membership. Raft starts first, because gossip advertises the
// Raft address.
type peers struct {
	mu     sync.Mutex
	gossip *cluster.Cluster // guarded by mu; nil until follow
	ready  chan struct{}    // closed by follow
}

var _ raftstore.Peers = (*peers)(nil)

func newPeers() *peers { return &peers{ready: make(chan struct{})} }

func (p *peers) follow(gossip *cluster.Cluster) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.gossip = gossip
	close(p.ready)
}

func (p *peers) known() *cluster.Cluster {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.gossip
}

// Peers implements raftstore.Peers.
func (p *peers) Peers() []raftstore.Peer {
	gossip := p.known()
	if gossip == nil {
		return nil
	}
	members := gossip.Members()
	all := make([]raftstore.Peer, len(members))
	for i, m := range members {
		all[i] = raftstore.Peer{Name: m.Name, Addr: m.Meta.Raft, Alive: m.Alive}
	}
	return all
}

// namesakes returns the agents that use the name of another agent in gossip.
func (p *peers) namesakes() []raftstore.Peer {
	gossip := p.known()
	if gossip == nil {
		return nil
	}
	var all []raftstore.Peer
	for _, m := range gossip.Namesakes() {
		all = append(all, raftstore.Peer{Name: m.Name, Addr: m.Meta.Raft, Alive: true})
	}
	return all
}

// Changed implements raftstore.Peers.
func (p *peers) Changed() <-chan struct{} {
	if gossip := p.known(); gossip != nil {
		return gossip.Changed()
	}
	return p.ready
}

// members merges the agents known to gossip, Raft and the store, sorted by name. An agent
// that only the store knows is dead.
func (a *agent) members() []wire.Member {
	view := a.store.View()
	all := map[wire.NodeName]*wire.Member{}
	servers := a.servers()
	for _, m := range a.gossip.Members() {
		if _, registered := view.Node(m.Name); !m.Alive && !registered && !slices.ContainsFunc(servers, func(s wire.RaftServer) bool { return s.Name == m.Name }) {
			continue // the agent was removed, but gossip still lists dead members
		}
		all[m.Name] = &wire.Member{Name: m.Name, Address: m.Meta.API, Gossip: m.Addr, Alive: m.Alive, Version: m.Meta.Version, DataFormat: feature.DataFormat(feature.Level(m.Meta.Fields))}
		if m.Alive && m.Meta.DiskFreeMiB > 0 {
			all[m.Name].DiskFree = new(m.Meta.DiskFreeMiB << 20)
		}
	}
	for _, n := range view.Nodes() {
		m := all[n.Name]
		if m == nil {
			m = &wire.Member{Name: n.Name, Address: n.Address, Version: n.Version}
			all[n.Name] = m
		}
		m.Tags, m.Draining = n.AllTags(), n.Draining
		m.Cordoned, m.Ephemeral, m.ControlPlane, m.Deleted = n.Cordoned, n.Ephemeral, n.ControlPlane, n.Deleted
	}
	for _, s := range servers {
		if m := all[s.Name]; m != nil {
			m.Voter, m.Leader, m.Alive = s.Voter, s.Leader, m.Alive || s.Alive
		}
	}
	list := make([]wire.Member, 0, len(all))
	for name, m := range all {
		m.Tags = append([]wire.NodeTag{}, m.Tags...)
		m.Owned = len(view.ClustersOwnedBy(name)) + len(view.StorageOwnedBy(name))
		list = append(list, *m)
	}
	slices.SortFunc(list, func(a, b wire.Member) int { return cmp.Compare(a.Name, b.Name) })
	return list
}

const (
	// missedInterval is the pause between two probes of the agents that gossip considers dead. It also limits a probe.
	missedInterval = 3 * time.Second
	// missedAnswers is how many probes such an agent must answer. One that shuts down still answers
	// for a moment after it has left gossip.
	missedAnswers = 3
)

// missedAgents knows the agents that answer on their Raft port although gossip considers them dead, as
// when a gossip port is blocked. The leader learns that from its heartbeats, but the others must ask.
//
// It is safe for concurrent use.
type missedAgents struct {
	mu     sync.Mutex
	scores map[wire.NodeName]int // guarded by mu
}

// note takes the answers of one round, which has asked all agents that gossip considers dead. An agent
// that counts as alive may miss one round, because a busy one does.
func (m *missedAgents) note(answered map[wire.NodeName]bool) {
	m.mu.Lock()
	defer m.mu.Unlock()

	scores := map[wire.NodeName]int{}
	for name, answers := range answered {
		if answers {
			scores[name] = min(m.scores[name], missedAnswers) + 1
		} else if m.scores[name] > missedAnswers {
			scores[name] = missedAnswers
		}
	}
	m.scores = scores
}

func (m *missedAgents) isAlive(name wire.NodeName) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.scores[name] >= missedAnswers
}

// probeMissed keeps a.missed up to date until ctx ends.
func probeMissed(ctx context.Context, a *agent) {
	for retry.Sleep(ctx, retry.NextTick(missedInterval)) {
		a.missed.note(askMissed(ctx, a))
	}
}

func askMissed(ctx context.Context, a *agent) map[wire.NodeName]bool {
	ctx, cancel := context.WithTimeout(ctx, missedInterval)
	defer cancel()

	var mu sync.Mutex
	var asking sync.WaitGroup
	answered := map[wire.NodeName]bool{}
	for _, name := range lostByGossip(a) {
		asking.Go(func() {
			answers := a.store.Answers(ctx, name)

			mu.Lock()
			defer mu.Unlock()
			answered[name] = answers
		})
	}
	asking.Wait()
	return answered
}

// lostByGossip returns the registered agents that gossip considers dead, or has not seen since this one started.
func lostByGossip(a *agent) (lost []wire.NodeName) {
	alive := map[wire.NodeName]bool{a.node: true}
	for _, m := range a.gossip.Members() {
		if m.Alive {
			alive[m.Name] = true
		}
	}

	for _, n := range a.store.View().Nodes() {
		if !alive[n.Name] {
			lost = append(lost, n.Name)
		}
	}
	return lost
}

// servers returns Raft's servers. Those that only gossip misses are alive.
func (a *agent) servers() []wire.RaftServer {
	servers := a.store.RaftStatus().Servers
	for i, s := range servers {
		servers[i].Alive = s.Alive || a.missed.isAlive(s.Name)
	}
	return servers
}
