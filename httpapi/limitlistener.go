package httpapi

import (
	"net"
	"sync"
	"syscall"
)

// maxConnections is the default limit of open connections per listener. It leaves room for
// all event streams and as many other requests. Each connection costs about 20 KiB.
const maxConnections = 2 * maxStreams

// connections returns the connection limit of each listener. It is at most a quarter of
// the file descriptor limit, so the TCP and unix listeners leave half of the descriptors
// for the Raft log, gossip, Redis and process supervision.
func (cfg *Config) connections() int {
	limit := cfg.MaxConnections
	if limit == 0 {
		limit = maxConnections
	}
	var files syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files) == nil {
		limit = int(min(uint64(limit), max(files.Cur/4, 1)))
	}
	return limit
}

// limitListener is a listener with a limit on open connections. Further clients wait in the
// kernel's backlog. Idle connections are closed after idleTimeout.
type limitListener struct {
	net.Listener
	slots  chan struct{} // one element for each open connection
	closed chan struct{}
	once   sync.Once
	// connected is Config.Connected, and may be nil.
	connected func() (closed func())
}

func limitConnections(l net.Listener, limit int) *limitListener {
	return &limitListener{Listener: l, slots: make(chan struct{}, limit), closed: make(chan struct{})}
}

func (l *limitListener) Accept() (net.Conn, error) {
	select {
	case l.slots <- struct{}{}:
	case <-l.closed:
		return nil, net.ErrClosed
	}
	c, err := l.Listener.Accept()
	if err != nil {
		<-l.slots
		return nil, err
	}

	closed := func() {}
	if l.connected != nil {
		closed = l.connected()
	}

	free := sync.OnceFunc(func() {
		closed()
		<-l.slots
	})
	return &limitedConn{Conn: c, free: free}, nil
}

func (l *limitListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return l.Listener.Close()
}

// limitedConn frees its slot when it is closed.
type limitedConn struct {
	net.Conn
	free func()
}

func (c *limitedConn) Close() error {
	defer c.free()
	return c.Conn.Close()
}

// NetConn returns the underlying connection.
func (c *limitedConn) NetConn() net.Conn { return c.Conn }

// CloseWrite half-closes the connection, so that a client that is still sending can read
// the error response.
func (c *limitedConn) CloseWrite() error {
	if half, can := c.Conn.(interface{ CloseWrite() error }); can {
		return half.CloseWrite()
	}
	return nil
}
