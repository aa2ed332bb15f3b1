package sharedmem

import (
	"context"
	"sync"
)

// heldConn is a connection that stays open until the client is closed.
type heldConn struct {
	conn *conn
	mu   sync.Mutex // held during a request
}

func (h *heldConn) roundTrip(ctx context.Context, r Request) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	_, err := h.conn.roundTrip(ctx, r)
	return err
}

// Hold opens a connection that lasts until Close, and returns this client's reader ID. The
// connection keeps alive the pins that the agent holds for this client. Call Hold once,
// before At.
//
// Errors: ErrUnavailable (there is no agent, or it refuses), ctx.Err().
func (c *Client) Hold(ctx context.Context) (uint64, error) {
	cn, err := c.take(ctx)
	if err != nil {
		return 0, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.held = &heldConn{conn: cn}
	c.wakeLocked(idleAfter)
	return c.reader, nil
}
