package memory

import (
	"context"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/serverid"
	"github.com/framedb/framedb/internal/memory/redisdial"
	"github.com/framedb/framedb/internal/memory/redismaster"
)

// queryTimeout bounds one dial and one reply. It is ample for a healthy member, and short
// enough that a dead one does not stall the round.
const queryTimeout = time.Second

// Conns keeps connections to the members of one cluster. Safe for concurrent
// use.
type Conns struct {
	password string

	mu      sync.Mutex
	closed  bool
	dialer  redisdial.Dialer                // guarded by mu
	cluster wire.ClusterName                // guarded by mu; if empty, any server is accepted
	clients map[wire.Endpoint]*redis.Client // guarded by mu
}

// NewConns makes an empty set; it does not dial.
func NewConns(password string) *Conns {
	return &Conns{password: password, clients: map[wire.Endpoint]*redis.Client{}}
}

// At returns the client of one member. The client is closed when Keep omits the member,
// and by Close.
func (c *Conns) At(e wire.Endpoint) *redis.Client {
	c.mu.Lock()
	defer c.mu.Unlock()
	if rdb, ok := c.clients[e]; ok {
		return rdb
	}
	rdb := redismaster.NewGoRedis(redis.Options{
		Addr:      net.JoinHostPort(e.Host, strconv.Itoa(e.Port)),
		Password:  c.password,
		Dialer:    c.dialer.Dial,
		OnConnect: refuseForeign(c.cluster),
		// The next round retries. A retry here would only prolong this one.
		MaxRetries:            -1,
		ReadBufferSize:        4 << 10, // replies are short, and there are many connections
		WriteBufferSize:       4 << 10,
		PoolSize:              2,
		PipelinePoolSize:      -1, // no separate pool: its connections take 256 KiB each
		MaxIdleConns:          2,
		DialTimeout:           queryTimeout,
		ReadTimeout:           queryTimeout,
		WriteTimeout:          queryTimeout,
		ContextTimeoutEnabled: true,
		Protocol:              2,
		DisableIdentity:       true,
		DialerRetries:         1,
	})
	c.clients[e] = rdb
	if c.closed {
		rdb.Close()
	}
	return rdb
}

// refuseForeign returns the check of a new connection. A refused connection is closed, so that
// the next command resolves the member's name again.
func refuseForeign(cluster wire.ClusterName) func(context.Context, *redis.Conn) error {
	return func(ctx context.Context, cn *redis.Conn) error {
		info, err := cn.Info(ctx, "server").Result()
		if err != nil {
			return err
		}
		return serverid.CheckRedis(info, cluster)
	}
}

// use sets the cluster and the dialer. If either changes, it closes the connections.
func (c *Conns) use(cluster wire.ClusterName, dialer redisdial.Dialer) {
	c.mu.Lock()
	changed := cluster != c.cluster || dialer != c.dialer
	c.cluster, c.dialer = cluster, dialer
	c.mu.Unlock()
	if changed {
		c.Keep(nil)
	}
}

// Keep closes the connections to all members that are not in list.
func (c *Conns) Keep(list []wire.Endpoint) {
	keep := map[wire.Endpoint]bool{}
	for _, e := range list {
		keep[e] = true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for e, rdb := range c.clients {
		if !keep[e] {
			rdb.Close()
			delete(c.clients, e)
		}
	}
}

// Close closes all connections.
func (c *Conns) Close() {
	c.Keep(nil)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
}
