package agent

import (
	"cmp"
	"slices"
	"sync"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/cluster"
	"github.com/framedb/framedb/internal/feature"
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
