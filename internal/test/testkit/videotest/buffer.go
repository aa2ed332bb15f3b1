package videotest

import (
	"errors"
	"net"
	"os"
)

// smallBuffer is the send buffer of a camera with Quirks.SmallBuffer, in bytes.
const smallBuffer = 32 << 10

// smallListener gives its connections a small send buffer, and counts what they send.
type smallListener struct {
	net.Listener
	camera *Camera
}

func (l smallListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}

	_ = conn.(*net.TCPConn).SetWriteBuffer(smallBuffer) // fails only if the client has left
	return countedConn{conn, l.camera}, nil
}

type countedConn struct {
	net.Conn
	camera *Camera
}

func (c countedConn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	c.camera.Sent.Add(int64(n))
	if errors.Is(err, os.ErrDeadlineExceeded) {
		c.camera.Timeouts.Add(1)
	}
	return n, err
}
