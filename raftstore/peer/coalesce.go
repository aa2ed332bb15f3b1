package peer

import (
	"net"
	"sync"
	"time"
)

const (
	// maxWaiting is the number of buffered bytes above which Write blocks.
	maxWaiting = 4 << 20
	// lastWrite limits how long Close waits for the buffer to drain.
	lastWrite = time.Second
)

// coalesced is a connection that writes in the background. Data that arrives during a
// write is sent in one batch. Without it, net/rpc makes one system call per request and
// reply.
type coalesced struct {
	net.Conn
	done chan struct{} // closed when flush has ended

	mu      sync.Mutex
	changed sync.Cond // signals changes to the fields below
	waiting []byte
	err     error // set once writing has stopped
}

func coalesce(conn net.Conn) *coalesced {
	c := &coalesced{Conn: conn, done: make(chan struct{})}
	c.changed.L = &c.mu
	go c.flush()
	return c
}

// Write buffers b. An error stems from an earlier write.
func (c *coalesced) Write(b []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for len(c.waiting) > maxWaiting && c.err == nil {
		c.changed.Wait()
	}
	if c.err != nil {
		return 0, c.err
	}
	c.waiting = append(c.waiting, b...)
	c.changed.Broadcast()
	return len(b), nil
}

// Read also stops the writer on an error, because net/rpc does not close a connection that
// the peer closed.
func (c *coalesced) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if err != nil {
		c.end(err)
	}
	return n, err
}

// end rejects further writes. Buffered data is still sent.
func (c *coalesced) end(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err == nil {
		c.err = err
	}
	c.changed.Broadcast()
}

// flush writes buffered data until Close or an error.
func (c *coalesced) flush() {
	defer close(c.done)
	var spare []byte
	c.mu.Lock()
	defer c.mu.Unlock()
	for {
		for len(c.waiting) == 0 && c.err == nil {
			c.changed.Wait()
		}
		if len(c.waiting) == 0 {
			return
		}
		out := c.waiting
		c.waiting = spare[:0]
		c.mu.Unlock()
		_, err := c.Conn.Write(out)
		c.mu.Lock()
		if spare = out; cap(spare) > maxWaiting/4 {
			spare = nil
		}
		if err != nil {
			c.err, c.waiting = err, nil
		}
		c.changed.Broadcast()
	}
}

// Close flushes the buffer for at most lastWrite and closes the connection.
func (c *coalesced) Close() error {
	c.end(net.ErrClosed)
	_ = c.Conn.SetWriteDeadline(time.Now().Add(lastWrite))
	<-c.done
	return c.Conn.Close()
}
