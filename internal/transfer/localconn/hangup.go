package localconn

import (
	"errors"
	"os"
	"time"
)

// watchAfter is the time after which a put or a delete is watched. Most end before, and need no goroutine.
const watchAfter = 50 * time.Millisecond

// OnHangup calls hungUp if the client closes the connection or sends more before stop is called. It checks once before
// it returns, which Call.abandon relies on. The caller must not read meanwhile, and must set a new deadline afterwards.
func (c *Conn) OnHangup(hungUp func()) (stop func()) {
	if hasHungUp(c.socket) {
		hungUp()
		return func() {}
	}

	c.SetReadDeadline(time.Time{})
	ended := make(chan struct{})
	timer := time.AfterFunc(watchAfter, func() {
		defer close(ended)
		if _, err := c.socket.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
			hungUp()
		}
	})

	return func() {
		if !timer.Stop() {
			c.SetReadDeadline(longAgo)
			<-ended
		}
	}
}

// longAgo is a deadline that ends a read or a write at once.
var longAgo = time.Unix(1, 0)

// Interrupt makes a read in progress fail, and each further one until the next deadline is set.
func (c *Conn) Interrupt() { c.SetReadDeadline(longAgo) }

// HasBacklog reports whether the peer has yet to read something that was written.
func (c *Conn) HasBacklog() bool { return unreadByPeer(c.socket) > 0 }
