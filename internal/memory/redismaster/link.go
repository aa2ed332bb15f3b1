package redismaster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/serverid"
	"github.com/framedb/framedb/internal/memory/redisinfo"
	"github.com/framedb/framedb/internal/memory/resp"
)

const (
	dialTimeout = time.Second
	// writeBuffer is the send buffer of a unix socket. Linux doubles it, which halves the wake-ups
	// for a large frame. A larger one would leave less of a frame to be spliced; see package resp.
	writeBuffer = 208 << 10
	// commandBuffer is go-redis' buffer for commands. A value that does not fit takes three writes, and each wakes Redis.
	commandBuffer = 128 << 10
	// StallTimeout is how long the master may be silent during a command.
	StallTimeout = 5 * time.Second
)

// errNotMaster is returned when a new connection reaches a different process than the
// resolved master, or one that was demoted.
var errNotMaster = errors.New("the Redis master has restarted or changed; retry to reach the current one")

// errClosed is returned by a closed link.
var errClosed = errors.New("the connection to the master was closed")

// link is a bounded pool of connections to one master. All of them are verified to reach
// the same server process.
type link struct {
	cluster  wire.ClusterName
	master   wire.Endpoint
	runID    string // identifies the server process
	password string
	connect  dialFunc
	slots    chan struct{} // one element for each connection that is in use

	// lost is set when probe or the go-redis client cannot connect to this process. The
	// Client then resolves the master again.
	lost atomic.Bool
	// path is the unix socket that new connections use; nil is TCP. moveTo sets it once.
	path atomic.Pointer[string]
	// tried is the last socket that was tried. Client.mu guards it once the link is adopted.
	tried string

	mu      sync.Mutex
	idle    []*Conn // most recently used last
	inUse   map[*Conn]struct{}
	closed  bool
	rdbs    goRedisPools
	tcpRDBs goRedisPools // the rdbs from before moveTo; subscriptions may still use them
}

// purpose selects one of a link's go-redis clients.
type purpose int

const (
	forCommands purpose = iota
	forReplicaWaits
	purposes
)

// goRedisPools has a client for each purpose, or nil before its first use.
type goRedisPools [purposes]*redis.Client

type dialFunc func(ctx context.Context, network, addr string) (net.Conn, error)

func newLink(cluster wire.ClusterName, master wire.Endpoint, password string, size int, connect dialFunc) *link {
	return &link{
		cluster: cluster, master: master, password: password, connect: connect,
		slots: make(chan struct{}, size), inUse: map[*Conn]struct{}{},
	}
}

// socket returns the unix socket that is used, or "" for TCP.
func (l *link) socket() string {
	if path := l.path.Load(); path != nil {
		return *path
	}
	return ""
}

// moveTo changes from TCP to the unix socket of cn, and keeps cn. Calls and subscriptions in
// progress continue over TCP.
func (l *link) moveTo(cn *Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed || !l.path.CompareAndSwap(nil, &cn.socket) {
		cn.Close()
		return
	}
	for _, old := range l.idle {
		old.Close()
	}
	l.idle = []*Conn{cn}
	l.rdbs, l.tcpRDBs = goRedisPools{}, l.rdbs
}

func (l *link) network(socket string) (network, addr string) {
	if socket != "" {
		return "unix", socket
	}
	return "tcp", net.JoinHostPort(l.master.Host, strconv.Itoa(l.master.Port))
}

// get waits for a free slot and returns a connection, dialled if need be.
func (l *link) get(ctx context.Context) (*Conn, error) {
	select {
	case l.slots <- struct{}{}:
	default:
		select {
		case l.slots <- struct{}{}:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	cn := l.takeIdle()
	if cn != nil {
		return cn, nil
	}
	cn, runID, err := l.dial(ctx, l.socket())
	if err == nil && l.runID != runID {
		err = errNotMaster
		cn.Close()
	}
	if err == nil {
		err = l.use(cn)
	}
	if err != nil {
		<-l.slots
		return nil, err
	}
	return cn, nil
}

// probe marks the link as lost if its server process is gone. An open idle connection
// proves that the process is alive, so probe usually needs no round trip. If all
// connections are busy, it returns at once, because the calls that use them will notice a
// restart.
func (l *link) probe(ctx context.Context) error {
	if len(l.slots) == cap(l.slots) {
		return nil
	}
	cn, err := l.get(ctx)
	if err == nil {
		l.put(cn, true)
	}
	return l.noteDial(ctx, err)
}

// takeIdle returns an idle connection that is still open, or nil.
func (l *link) takeIdle() *Conn {
	l.mu.Lock()
	defer l.mu.Unlock()
	for len(l.idle) > 0 {
		last := len(l.idle) - 1
		cn := l.idle[last]
		l.idle = l.idle[:last]
		if cn.Alive() {
			l.inUse[cn] = struct{}{}
			return cn
		}
		cn.Close()
	}
	return nil
}

func (l *link) use(cn *Conn) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		cn.Close()
		return errClosed
	}
	l.inUse[cn] = struct{}{}
	return nil
}

// put returns a connection to the pool, or closes it if it cannot be reused.
func (l *link) put(cn *Conn, reusable bool) {
	l.mu.Lock()
	delete(l.inUse, cn)
	if reusable && !cn.Broken && !l.closed && cn.socket == l.socket() {
		cn.Rest()
		l.idle = append(l.idle, cn)
	} else {
		cn.Close()
	}
	l.mu.Unlock()
	<-l.slots
}

// close closes the link. Connections in use are closed when they are returned, or
// immediately if now is set.
func (l *link) close(now bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
	for _, cn := range l.idle {
		cn.Close()
	}
	l.idle = nil
	if now {
		for cn := range l.inUse {
			cn.Close()
		}
	}
	for _, rdb := range slices.Concat(l.rdbs[:], l.tcpRDBs[:]) {
		if rdb != nil {
			rdb.Close()
		}
	}
	l.rdbs, l.tcpRDBs = goRedisPools{}, goRedisPools{}
}

// dial connects by socket, or by TCP if that is "". It verifies that the server is a master of the cluster, and
// returns its run ID.
func (l *link) dial(ctx context.Context, socket string) (*Conn, string, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	network, addr := l.network(socket)
	nc, err := l.connect(ctx, network, addr)
	if err != nil {
		return nil, "", err
	}
	if unix, ok := nc.(*net.UnixConn); ok {
		unix.SetWriteBuffer(writeBuffer) // the default works too
	}
	c := resp.NewConn(nc)
	end := c.Within(ctx, dialTimeout)
	replies, err := c.Login(l.password, []string{"ROLE"}, []string{"INFO", "server"})
	switch {
	case !end() && err == nil:
		err = ctx.Err()
	case err == nil && resp.Role(replies[0]) != wire.RoleMaster:
		err = errNotMaster
	}
	if err != nil {
		c.Close()
		return nil, "", fmt.Errorf("connect to %s: %w", addr, err)
	}
	info, _ := replies[1].(string)
	if err := serverid.CheckRedis(info, l.cluster); err != nil {
		c.Close()
		return nil, "", fmt.Errorf("connect to %s: %w", addr, err)
	}
	return &Conn{Conn: c, socket: socket}, redisinfo.Field(info, "run_id"), nil
}

// client returns a go-redis client, creating it on first use. It has its own pool of
// four connections, verified like the others.
func (l *link) client(p purpose) (*redis.Client, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return nil, errClosed
	}
	if l.rdbs[p] == nil {
		network, addr := l.network(l.socket())
		user, password := resp.SplitLogin(l.password)
		opts := redis.Options{
			Network: network, Addr: addr, Username: user, Password: password,
			Protocol:              2,
			WriteBufferSize:       commandBuffer,
			DisableIdentity:       true,
			MaxRetries:            -1,
			DialerRetries:         1,
			DialTimeout:           dialTimeout,
			ReadTimeout:           StallTimeout,
			WriteTimeout:          StallTimeout,
			ContextTimeoutEnabled: true,
			PoolSize:              4,
			PipelinePoolSize:      -1, // no separate pool for pipelines
			MaxActiveConns:        64, // each subscription needs one outside the pool
			OnConnect:             func(ctx context.Context, cn *redis.Conn) error { return l.noteDial(ctx, l.check(ctx, cn)) },
		}
		opts.Dialer = func(ctx context.Context, network, addr string) (net.Conn, error) {
			conn, err := l.connect(ctx, network, addr)
			return conn, l.noteDial(ctx, err)
		}
		l.rdbs[p] = NewGoRedis(opts)
	}
	return l.rdbs[p], nil
}

// noteDial marks the link as lost if connecting failed while ctx was live. It returns err.
func (l *link) noteDial(ctx context.Context, err error) error {
	if err != nil && ctx.Err() == nil {
		l.lost.Store(true)
	}
	return err
}

// check verifies the role and run ID of a new go-redis connection.
func (l *link) check(ctx context.Context, cn *redis.Conn) error {
	role, err := cn.Do(ctx, "ROLE").Slice()
	if err != nil {
		return err
	}
	info, err := cn.Info(ctx, "server").Result()
	if err != nil {
		return err
	}
	if resp.Role([]any(role)) != wire.RoleMaster || redisinfo.Field(info, "run_id") != l.runID {
		return errNotMaster
	}
	return nil
}
