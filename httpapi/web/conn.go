package web

import (
	"context"
	"net"
	"net/http"
	"os"
	"sync"
	"time"

	"github.com/framedb/framedb/httpapi/web/connowner"
)

// peerTimeout is how long a watched peer may answer nothing. Data that is sent just before the
// probes give up starts the time again, so a vanished peer is noticed within twice as long.
const peerTimeout = 7 * time.Second

type socketKey struct{}

// ownConnectionKey has a function that reports whether the agent's user owns the other end of a TCP connection.
type ownConnectionKey struct{}

// WithConn records what handlers need to know about a connection. It looks through wrappers
// that have the method NetConn.
func WithConn(ctx context.Context, c net.Conn) context.Context {
	switch c := c.(type) {
	case interface{ NetConn() net.Conn }:
		return WithConn(ctx, c.NetConn())
	case *net.TCPConn:
		isOwn := sync.OnceValue(func() bool { // only a dev agent asks
			uid, err := connowner.Of(c)
			return err == nil && int(uid) == os.Getuid()
		})
		return context.WithValue(context.WithValue(ctx, ownConnectionKey{}, isOwn), socketKey{}, c)
	case *net.UnixConn:
		ctx = context.WithValue(ctx, socketKey{}, c)
		if uid, err := peerUID(c); err == nil {
			return WithUID(ctx, uid)
		}
	}
	return ctx
}

// WatchPeer makes the connection of r fail soon if the client's machine is gone. The kernel's
// defaults take minutes. stop restores them for further requests on the connection.
func WatchPeer(r *http.Request) (stop func()) {
	tcp, found := r.Context().Value(socketKey{}).(*net.TCPConn)
	if !found {
		return func() {}
	}
	tcp.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true, Idle: peerTimeout - 4*time.Second, Interval: time.Second, Count: 4})
	setUserTimeout(tcp, peerTimeout) // no probes are sent while data is unacknowledged
	return func() {
		tcp.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true})
		setUserTimeout(tcp, 0)
	}
}
