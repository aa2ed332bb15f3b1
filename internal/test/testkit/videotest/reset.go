package videotest

import (
	"errors"
	"net"
	"syscall"
)

// drainingListener makes a camera read all that a client has sent before it left. ffmpeg closes its
// socket right after a TEARDOWN, and the server would drop that request if a write failed first.
type drainingListener struct{ net.Listener }

func (l drainingListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return drainingConn{conn}, nil
}

type drainingConn struct{ net.Conn }

func (c drainingConn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	if errors.Is(err, syscall.EPIPE) || errors.Is(err, syscall.ECONNRESET) {
		return len(p), nil // reading ends the connection
	}
	return n, err
}
