// Package groups delivers new frames to the consumers that are connected to this agent,
// and maintains the consumer groups of the clusters that the agent owns. See DESIGN.md.
package groups

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/framedb/framedb/actors/task"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/demand"
	"github.com/framedb/framedb/internal/cameras/groups/membership"
	"github.com/framedb/framedb/internal/cameras/groups/records"
	"github.com/framedb/framedb/internal/cameras/groups/timing"
	"github.com/framedb/framedb/internal/lib/buffers"
	"github.com/framedb/framedb/internal/lib/catchup"
	"github.com/framedb/framedb/internal/lib/crashlog"
	"github.com/framedb/framedb/internal/memory/framecache"
	"github.com/framedb/framedb/raftstore/state"
)

// Config configures a Hub. Node, View, Path and Logger are required.
type Config struct {
	Node wire.NodeName
	View func() *state.View
	// Store records named groups; nil for none. It must be the source of View.
	Store Store
	// CatchUp returns once View contains all that any agent acknowledged before the call; nil if
	// it always does.
	CatchUp func(context.Context) error
	// Path returns the client of a cluster.
	Path func(v *state.View, name wire.ClusterName) (*frames.Cluster, error)
	// Memory serves frames to consumers on this node; nil disables shared memory.
	Memory *framecache.Server
	// ReadLocal returns the data of a local source's key from the node that keeps it under a
	// descriptor's ID, or ErrNotFound if it is gone. Nil means that there are no local sources.
	ReadLocal func(ctx context.Context, holder wire.NodeName, id, key string) (data []byte, release func(), err error)
	Logger    *slog.Logger
	// Demand is told of the consumers' requests; nil for none.
	Demand *demand.Consumers
	// Registerer gets the metrics; nil for none.
	Registerer prometheus.Registerer
	// Crashes records the panics that close a connection; nil for none.
	Crashes *crashlog.Log
}

// Hub serves the consumers that are connected to this agent. Safe for concurrent
// use.
type Hub struct {
	cfg            Config
	metrics        hubMetrics
	clusterTimeout time.Duration
	recordTimeout  time.Duration
	patience       membership.Patience
	leader         *catchup.Limiter
	buffers        buffers.Pool // for the data that stages forward

	ctx  context.Context // ends with Close
	stop context.CancelFunc
	work sync.WaitGroup

	mu        sync.Mutex
	closed    bool                          // guarded by mu
	serving   sync.WaitGroup                // counts connections; none is added after Close
	listeners map[*frames.Cluster]*listener // guarded by mu
}

// New returns a Hub. The caller must close it.
func New(cfg Config) *Hub {
	if cfg.Store == nil {
		cfg.Store = records.ReadOnly(cfg.View)
	}
	if cfg.CatchUp == nil {
		cfg.CatchUp = func(context.Context) error { return nil }
	}
	if cfg.Demand == nil {
		cfg.Demand = &demand.Consumers{}
	}
	h := &Hub{cfg: cfg, clusterTimeout: timing.ClusterTimeout, recordTimeout: recordTimeout, patience: membership.Patience{Healthy: membership.HealthyPatience, Slow: membership.SlowPatience}, leader: catchup.New(cfg.CatchUp), metrics: newHubMetrics(cfg), listeners: map[*frames.Cluster]*listener{}}
	h.ctx, h.stop = context.WithCancel(context.Background())
	return h
}

// Close waits for the connections, whose context must have ended, and ends the
// background work.
func (h *Hub) Close() {
	h.mu.Lock()
	h.closed = true
	h.mu.Unlock()
	h.serving.Wait()
	h.stop()
	h.work.Wait()
}

// listen returns the listener of a cluster, which runs until nobody needs it.
func (h *Hub) listen(to *frames.Cluster) *listener {
	h.mu.Lock()
	defer h.mu.Unlock()
	l := h.listeners[to]
	if l == nil {
		l = newListener(to, h.cfg.Logger)
		h.listeners[to] = l
		var ctx context.Context
		ctx, l.cancel = context.WithCancel(h.ctx)
		h.work.Go(func() { task.Repeat(ctx, timing.PollInterval, l.run, h.crashed) })
	}
	l.users++
	return l
}

// unlisten releases a listener and stops it after its last user.
func (h *Hub) unlisten(l *listener) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if l.users--; l.users == 0 {
		l.cancel()
		delete(h.listeners, l.cluster)
	}
}

// begin registers a connection unless the Hub is closed. If it returns true, the caller
// must call serving.Done.
func (h *Hub) begin() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.closed {
		h.serving.Add(1)
	}
	return !h.closed
}
