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
	most := cfg.MaxConnections
	if most == 0 {
		most = maxConnections
	}
	var files syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files) == nil {
		most = int(min(uint64(most), max(files.Cur/4, 1)))
	}
	return most
}

// bounded is a listener with a limit on open connections. Further clients wait in the
// kernel's backlog. Idle connections are closed after idleTimeout.
type bounded struct {
	net.Listener
	slots  chan struct{} // one element for each open connection
	closed chan struct{}
	once   sync.Once
}

func bound(l net.Listener, most int) *bounded {
	return &bounded{Listener: l, slots: make(chan struct{}, most), closed: make(chan struct{})}
}

func (l *bounded) Accept() (net.Conn, error) {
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
	return &boundedConn{Conn: c, free: sync.OnceFunc(func() { <-l.slots })}, nil
}

func (l *bounded) Close() error {
	l.once.Do(func() { close(l.closed) })
	return l.Listener.Close()
}

// boundedConn frees its slot when it is closed.
type boundedConn struct {
	net.Conn
	free func()
}

func (c *boundedConn) Close() error {
	defer c.free()
	return c.Conn.Close()
}

// NetConn returns the underlying connection.
func (c *boundedConn) NetConn() net.Conn { return c.Conn }

// CloseWrite half-closes the connection, so that a client that is still sending can read
// the error response.
func (c *boundedConn) CloseWrite() error {
	if half, can := c.Conn.(interface{ CloseWrite() error }); can {
		return half.CloseWrite()
	}
	return nil
}
