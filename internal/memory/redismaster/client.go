// Package redismaster connects to the Redis master of one cluster. It finds the master through
// Sentinel, follows failovers, retries what is safe to retry, and loads Lua libraries.
package redismaster

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/redisdial"
	"github.com/framedb/framedb/internal/memory/sentinel"
)

// Defaults of Config.
const (
	defaultPoolSize = 16
	defaultRetryFor = 10 * time.Second
)

// Config configures the connections to a cluster.
type Config struct {
	Password string
	// Sentinels locates the master. Several clusters may share one client. If it is nil, the
	// Client creates and closes its own.
	Sentinels *sentinel.Client
	// Authority verifies the servers of a cluster with TLS. It is used only if Sentinels is
	// nil; otherwise that client's authority applies.
	Authority *redisdial.Authority
	// Directory, if not nil, is asked when no master is found, because TLS may have been
	// switched since the members were set.
	Directory Directory
	// PoolSize limits the connections to the master, and so the concurrent calls. Further
	// calls wait. More connections than processor cores bring little benefit. The default is
	// 16.
	PoolSize int
	// RetryFor is how long a call is retried after its first failure. It should exceed the
	// duration of a failover: Sentinel's down-after plus about two seconds. The default is 10
	// s. A negative value disables retries.
	RetryFor time.Duration
	Logger   *slog.Logger // nil disables logging
}

// Client is a pool of connections to the master of one cluster. It is safe for concurrent use.
//
// Besides the errors that it documents, any method may return ErrUnavailable (no master
// within RetryFor; the operation was not executed), ErrForbidden (wrong password) or the
// context's error. Package wire defines the errors.
type Client struct {
	cfg          Config
	name         wire.ClusterName
	log          *slog.Logger
	ownSentinels bool
	resolving    chan struct{} // semaphore; its holder may set link
	route        route
	watchers     sync.WaitGroup
	open         context.Context // ends with Close
	cancel       context.CancelFunc
	caches       sync.Map // see Cache

	mu        sync.Mutex
	members   []wire.Instance
	tls       wire.TLSState
	rechecked time.Time // when the Directory was last asked
	link      *link     // to the master; nil when it is not known
	watch     *watch
	closed    bool
}

// New returns a client for the cluster with the given members. It connects on first use.
// See also [Client.SetMembers].
func New(cfg Config, name wire.ClusterName, members []wire.Instance) *Client {
	if cfg.PoolSize <= 0 {
		cfg.PoolSize = defaultPoolSize
	}
	if cfg.RetryFor == 0 {
		cfg.RetryFor = defaultRetryFor
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	c := &Client{cfg: cfg, name: name, members: slices.Clone(members), tls: tlsOf(members), resolving: make(chan struct{}, 1)}
	c.log = cfg.Logger.With("cluster", name)
	c.open, c.cancel = context.WithCancel(context.Background())
	if cfg.Sentinels == nil {
		c.ownSentinels = true
		c.cfg.Sentinels = sentinel.New(sentinel.Config{Password: cfg.Password, Authority: cfg.Authority, Logger: cfg.Logger})
	}
	c.resolving <- struct{}{}
	return c
}

// Name returns the cluster's name.
func (c *Client) Name() wire.ClusterName { return c.name }

// SetMembers updates the members' addresses and their TLS state. Calls and subscriptions in
// progress continue. Later ones use the master's unix socket if that has become known.
func (c *Client) SetMembers(members []wire.Instance) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.members = slices.Clone(members)
	c.updateLocked(tlsOf(members))
	c.seekSocketLocked()
}

// Close closes all connections and waits for background goroutines. Calls in progress fail
// and are not retried.
func (c *Client) Close() error {
	c.mu.Lock()
	c.closed = true
	link := c.link
	c.link, c.watch = nil, nil
	c.mu.Unlock()
	c.cancel()
	c.watchers.Wait()
	if link != nil {
		link.close(true)
	}
	if c.ownSentinels {
		return c.cfg.Sentinels.Close()
	}
	return nil
}

// Master returns the address of the current master, and its unix socket if that is in use.
func (c *Client) Master(ctx context.Context) (ep wire.Endpoint, socket string, err error) {
	err = c.retry(ctx, func() error {
		link, err := c.master(ctx)
		if err == nil {
			ep, socket = link.master, link.socket()
		}
		return err
	})
	return ep, socket, err
}

// Redis returns a go-redis client for the current master, for commands that this package
// does not cover, such as Publish and Subscribe. The client never retries commands. It
// stops working when the master changes or restarts, so call Redis before each use instead
// of keeping the result.
func (c *Client) Redis(ctx context.Context) (*redis.Client, error) {
	return c.goRedis(ctx, forCommands)
}

func (c *Client) goRedis(ctx context.Context, p purpose) (*redis.Client, error) {
	var rdb *redis.Client
	err := c.retry(ctx, func() error {
		link, err := c.master(ctx)
		if err == nil {
			err = link.probe(ctx)
		}
		if err == nil {
			rdb, err = link.client(p)
		}
		return err
	})
	return rdb, err
}

// clusterOf returns the name that the members' servers must have. The client's own name may be any label.
func clusterOf(members []wire.Instance) wire.ClusterName {
	if len(members) == 0 {
		return ""
	}
	return members[0].Cluster
}

func sentinelsOf(members []wire.Instance) []wire.Endpoint {
	var eps []wire.Endpoint
	for _, m := range members {
		if m.SentinelPort != 0 && m.Host != "" {
			eps = append(eps, wire.Endpoint{Host: m.Host, Port: m.SentinelPort})
		}
	}
	return eps
}

// Log returns the client's logger, which names the cluster.
func (c *Client) Log() *slog.Logger { return c.log }

// Cache returns the client's one value of type T, which starts as the zero value. Packages keep
// there what they have learned about the cluster. T must be safe for concurrent use.
func Cache[T any](c *Client) *T {
	key := (*T)(nil)
	value, ok := c.caches.Load(key)
	if !ok {
		value, _ = c.caches.LoadOrStore(key, new(T))
	}
	return value.(*T)
}
