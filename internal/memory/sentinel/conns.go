package sentinel

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/serverid"
	"github.com/framedb/framedb/internal/memory/redisdial"
	"github.com/framedb/framedb/internal/memory/resp"
)

// idleAfter is how long an unused connection stays open. A shorter time causes more dials;
// a longer one ties up file descriptors on both sides.
const idleAfter = time.Minute

// conns holds one connection for each recently used server.
type conns struct {
	password string
	users    sync.WaitGroup // counts the holders of connections

	mu        sync.Mutex
	byServer  map[target]*conn
	nextSweep time.Time
	closed    bool
}

// target is a server and the way to dial it.
type target struct {
	server  wire.Endpoint
	dialer  redisdial.Dialer
	cluster wire.ClusterName // empty accepts a server of any cluster
}

// conn is the connection to one server, which may have to be dialled yet.
type conn struct {
	target
	password string
	lock     chan struct{} // holds one token, which guards live
	live     *resp.Conn

	holders  int       // guarded by conns.mu
	lastUsed time.Time // guarded by conns.mu
}

func newConns(password string) *conns {
	return &conns{password: password, byServer: map[target]*conn{}}
}

// acquire returns the connection to a server. It is not closed as idle until done is called.
func (c *conns) acquire(to target) (cn *conn, done func(), err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil, nil, wire.Errorf(wire.CodeUnavailable, "the Sentinel client is closed")
	}
	c.sweepLocked(time.Now())
	cn = c.byServer[to]
	if cn == nil {
		cn = &conn{target: to, password: c.password, lock: make(chan struct{}, 1)}
		cn.lock <- struct{}{}
		c.byServer[to] = cn
	}
	cn.holders++
	c.users.Add(1)
	return cn, func() { c.done(cn) }, nil
}

func (c *conns) done(cn *conn) {
	c.mu.Lock()
	cn.holders--
	cn.lastUsed = time.Now()
	c.mu.Unlock()
	c.users.Done()
}

func (c *conns) sweepLocked(now time.Time) {
	if now.Before(c.nextSweep) {
		return
	}
	c.nextSweep = now.Add(idleAfter / 4)
	for server, cn := range c.byServer {
		if cn.holders == 0 && now.Sub(cn.lastUsed) > idleAfter {
			cn.drop()
			delete(c.byServer, server)
		}
	}
}

// close waits for requests in progress, at most a second, and closes the connections.
func (c *conns) close() {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	c.users.Wait()
	for server, cn := range c.byServer {
		cn.drop()
		delete(c.byServer, server)
	}
}

func (cn *conn) drop() {
	if cn.live != nil {
		cn.live.Close()
		cn.live = nil
	}
}

// use calls f with the connection. The dial and f are each bounded by ctx and stepTimeout.
// The server may have closed an idle connection, so f is retried once on a new one. An
// error reply leaves the connection open.
func (cn *conn) use(ctx context.Context, f func(*resp.Conn) error) error {
	select {
	case <-cn.lock:
		defer func() { cn.lock <- struct{}{} }()
	case <-ctx.Done():
		return ctx.Err()
	}
	kept := cn.live != nil
	err := cn.try(ctx, f)
	if kept && broken(err) && !isTimeout(err) && ctx.Err() == nil {
		err = cn.try(ctx, f)
	}
	return err
}

func (cn *conn) try(ctx context.Context, f func(*resp.Conn) error) error {
	if cn.live == nil {
		live, err := dial(ctx, cn.target, cn.password)
		if err != nil {
			return err
		}
		cn.live = live
	}
	end := cn.live.Within(ctx, stepTimeout)
	err := f(cn.live)
	if !end() || broken(err) {
		cn.drop()
	} else {
		cn.live.Rest()
	}
	return err
}

// dial connects and authenticates, within stepTimeout.
func dial(ctx context.Context, to target, password string) (*resp.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	nc, err := to.dialer.Dial(ctx, "tcp", addr(to.server))
	if err != nil {
		return nil, err
	}
	c := resp.NewConn(nc)
	end := c.Within(ctx, stepTimeout)
	err = to.login(c, password)
	if !end() || err != nil {
		c.Close()
		return nil, errors.Join(err, ctx.Err())
	}
	return c, nil
}

// login authenticates, and checks in the same round trip that the server belongs to the cluster.
func (to target) login(c *resp.Conn, password string) error {
	if to.cluster == "" {
		_, err := c.Login(password)
		return err
	}

	replies, err := c.Login(password, []string{"INFO", "server"})
	if err != nil {
		return err
	}
	info, _ := replies[0].(string)
	return serverid.CheckRedis(info, to.cluster)
}

// broken reports whether err is a connection error rather than an error reply.
func broken(err error) bool { return err != nil && resp.CodeOf(err) == "" }

func isTimeout(err error) bool {
	var n net.Error
	return errors.As(err, &n) && n.Timeout()
}

func addr(e wire.Endpoint) string { return net.JoinHostPort(e.Host, strconv.Itoa(e.Port)) }

// unavailable wraps a failed request in ErrUnavailable, even if the server sent an error
// reply.
func unavailable(op string, err error) error {
	return fmt.Errorf("%s: %w", op, fmt.Errorf("%w: %w", wire.ErrUnavailable, err))
}
