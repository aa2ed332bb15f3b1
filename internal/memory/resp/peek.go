package resp

// socketState is what a read from a socket would find.
type socketState int

const (
	socketIdle socketState = iota
	socketReadable
	socketClosed
)

// Alive reports whether an idle connection is still open and has no unexpected input.
func (c *Conn) Alive() bool {
	if c.r != c.w {
		return false
	}
	return c.raw == nil || c.raw.Control(c.peek) == nil && c.state == socketIdle
}

// Gone reports whether the server has closed the connection. It may be called while the
// connection is in use.
func (c *Conn) Gone() bool {
	gone := false
	return c.raw != nil && (c.raw.Control(func(fd uintptr) { gone = peek(fd, make([]byte, 1)) == socketClosed || peerClosed(fd) }) != nil || gone)
}
