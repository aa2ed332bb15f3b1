package framecache

import (
	"context"
	"log/slog"
	"slices"
	"sync"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/sentinel"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

// Clusters finds masters as clients do: it takes the members from the stored state and
// asks their Sentinels. Safe for concurrent use.
type Clusters struct {
	password  string
	view      func() *state.View
	sentinels *sentinel.Client
	log       *slog.Logger

	mu     sync.Mutex
	known  map[wire.ClusterName]*path // guarded by mu
	closed bool                       // guarded by mu
}

var _ Masters = (*Clusters)(nil)

// path is the client of one cluster, with the members that it was last given.
type path struct {
	*frames.Cluster
	members []wire.Instance
}

// NewClusters returns a Clusters without connecting. view returns the newest state.
func NewClusters(view func() *state.View, sentinels *sentinel.Client, password string, log *slog.Logger) *Clusters {
	return &Clusters{password: password, view: view, sentinels: sentinels, log: log, known: map[wire.ClusterName]*path{}}
}

// Master implements Masters.
//
// Errors: ErrNotFound (there is no such cluster), ErrUnavailable, ctx.Err().
func (c *Clusters) Master(ctx context.Context, name wire.ClusterName) (wire.Endpoint, string, error) {
	p, err := c.to(name)
	if err != nil {
		return wire.Endpoint{}, "", err
	}
	return p.Master(ctx)
}

func (c *Clusters) to(name wire.ClusterName) (*path, error) {
	v := c.view()
	rows := v.InstancesOf(name)
	c.mu.Lock()
	defer c.mu.Unlock()
	for other, p := range c.known {
		if _, exists := v.Cluster(other); !exists {
			p.Close()
			delete(c.known, other)
		}
	}
	if _, exists := v.Cluster(name); !exists || c.closed {
		return nil, wire.Errorf(wire.CodeNotFound, "there is no cluster %q, or the agent is stopping", name)
	}
	p := c.known[name]
	if p != nil && slices.EqualFunc(p.members, rows, func(a wire.Instance, b *wire.Instance) bool { return a == *b }) {
		return p, nil
	}
	members := make([]wire.Instance, len(rows))
	for i, row := range rows {
		members[i] = *row
	}
	if p == nil {
		p = &path{Cluster: frames.New(frames.Config{Password: c.password, Sentinels: c.sentinels, PoolSize: 1, Logger: c.log}, name, members)}
		c.known[name] = p
	} else {
		p.SetMembers(members)
	}
	p.members = members
	return p, nil
}

// Close closes all connections.
func (c *Clusters) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	for _, p := range c.known {
		p.Close()
	}
	clear(c.known)
}
