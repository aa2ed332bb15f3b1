package framecache

import (
	"context"
	"log/slog"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/memory/sentinel"
	"github.com/framedb/framedb/raftstore/state"
)

// Clusters finds masters as clients do: it takes the members from the stored state and
// asks their Sentinels. Safe for concurrent use.
type Clusters struct {
	view func() *state.View
	pool *clusterpool.Pool
}

var _ Masters = (*Clusters)(nil)

// NewClusters returns a Clusters without connecting. view returns the newest state.
func NewClusters(view func() *state.View, sentinels *sentinel.Client, password string, log *slog.Logger) *Clusters {
	return &Clusters{view: view, pool: clusterpool.New(frames.Config{Password: password, Sentinels: sentinels, PoolSize: 1, Logger: log}, nil)}
}

// Master implements Masters.
//
// Errors: ErrNotFound (there is no such cluster), ErrUnavailable, ctx.Err().
func (c *Clusters) Master(ctx context.Context, name wire.ClusterName) (wire.Endpoint, string, error) {
	cluster, err := c.pool.Get(c.view(), name)
	if err != nil {
		return wire.Endpoint{}, "", err
	}
	return cluster.Master(ctx)
}

// Close closes all connections.
func (c *Clusters) Close() { c.pool.Close() }
