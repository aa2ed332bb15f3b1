package client

import (
	"context"
	"io"
	"net"
)

// socketBuffer is the send buffer size, enough for one frame in a few sizes. Linux caps it
// at net.core.wmem_max.
const socketBuffer = 512 << 10

// dialSocket connects to an agent's unix socket. Connecting never waits for the agent, so
// there is no timeout: one would expire only if this process stalled.
func dialSocket(ctx context.Context, path string) (net.Conn, error) {
	c, err := new(net.Dialer).DialContext(ctx, "unix", path)
	if err != nil {
		return nil, err
	}
	socket := c.(*net.UnixConn)
	socket.SetWriteBuffer(socketBuffer) // a failure only costs speed
	return socketConn{socket}, nil
}

// socketConn writes in-memory bodies directly. net/http would copy them in pieces of 32
// KiB, each of which wakes the agent.
type socketConn struct{ *net.UnixConn }

// inMemory is a request body that can write its bytes directly to the socket.
type inMemory interface {
	sendTo(c *net.UnixConn) (int64, error)
}

// ReadFrom implements io.ReaderFrom, which net/http uses for bodies of known length.
func (c socketConn) ReadFrom(r io.Reader) (int64, error) {
	if l, ok := r.(*io.LimitedReader); ok {
		if body, ok := l.R.(inMemory); ok {
			n, err := body.sendTo(c.UnixConn)
			l.N -= n
			return n, err
		}
	}
	return io.Copy(struct{ io.Writer }{c.UnixConn}, r)
}

// multiBuffer is a body of several pieces.
type multiBuffer struct{ net.Buffers }

func (g *multiBuffer) sendTo(c *net.UnixConn) (int64, error) { return g.WriteTo(c) }

// Close keeps net/http from wrapping the body in a NopCloser.
func (g *multiBuffer) Close() error { return nil }
