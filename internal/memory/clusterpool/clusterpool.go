// Package clusterpool keeps one Redis client for each cluster and makes it follow the
// cluster's members in the store.
package clusterpool

import (
	"net"
	"slices"
	"sync"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

// Pool maps cluster names to clients. Each part of the agent has its own Pool, so that it
// cannot use up the connections of another. Safe for concurrent use.
type Pool struct {
	cfg     frames.Config
	removed func(wire.ClusterName)

	mu      sync.Mutex
	clients map[wire.ClusterName]*client // guarded by mu; nil after Close
}

type client struct {
	*frames.Cluster
	members []wire.Instance
	index   uint64 // of the newest view that members was compared with
}

// New returns a Pool that opens its clients with cfg. It opens no connections.
//
// If removed is not nil, Get calls it after closing the client of a cluster that no longer
// exists. It must not call the Pool.
func New(cfg frames.Config, removed func(wire.ClusterName)) *Pool {
	return &Pool{cfg: cfg, removed: removed, clients: map[wire.ClusterName]*client{}}
}

// Get returns the client of a cluster, updated with the members in v unless it has seen a
// newer view. The Pool owns the client, and closes it some time after the cluster is removed.
//
// Errors: ErrNotFound if v has no such cluster, ErrUnavailable after Close.
func (p *Pool) Get(v *state.View, name wire.ClusterName) (*frames.Cluster, error) {
	cluster, exists := v.Cluster(name)
	rows, index := v.InstancesOf(name), v.Index()
	if exists && cluster.Status.Phase == wire.PhaseCreating {
		rows = slices.DeleteFunc(slices.Clone(rows), mayLackItsName)
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	if p.clients == nil {
		return nil, wire.Errorf(wire.CodeUnavailable, "the agent is stopping")
	}
	c := p.clients[name]
	if c == nil || !exists {
		p.closeRemovedLocked(v)
	}
	switch {
	case !exists:
		return nil, wire.Errorf(wire.CodeNotFound, "there is no cluster %q", name)
	case c == nil:
		c = &client{members: values(rows)}
		c.Cluster = frames.New(p.cfg, name, c.members)
		p.clients[name] = c
	case index >= c.index && !slices.EqualFunc(c.members, rows, func(a wire.Instance, b *wire.Instance) bool { return a == *b }):
		c.members = values(rows)
		c.SetMembers(c.members)
	}
	c.index = max(c.index, index)
	return c.Cluster, nil
}

// mayLackItsName reports whether a new cluster's member may not be in DNS yet, as a pod that has not started.
// A DNS cache would repeat the answer "no such host" to the cluster's own servers, often for 30 s.
func mayLackItsName(m *wire.Instance) bool {
	return m.Health == wire.HealthStopped && net.ParseIP(m.Host) == nil
}

// closeRemovedLocked runs whenever a client is added, which bounds the Pool. It spares
// clusters that were created after v.
func (p *Pool) closeRemovedLocked(v *state.View) {
	for name, c := range p.clients {
		if _, exists := v.Cluster(name); exists || c.index > v.Index() {
			continue
		}
		c.Close()
		delete(p.clients, name)
		if p.removed != nil {
			p.removed(name)
		}
	}
}

func values(rows []*wire.Instance) []wire.Instance {
	members := make([]wire.Instance, len(rows))
	for i, row := range rows {
		members[i] = *row
	}
	return members
}

// Close closes all clients. Calls in progress on them fail.
func (p *Pool) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.clients {
		c.Close()
	}
	p.clients = nil
}
