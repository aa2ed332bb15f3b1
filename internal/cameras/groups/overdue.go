package groups

import (
	"time"

	"github.com/framedb/framedb/internal/lib/retry"
)

// watchAcks enforces AckWithin until the consumer ends.
func (c *Consumer) watchAcks() {
	for retry.Sleep(c.ctx, milliseconds(c.spec.AckWithin)/4) {
		c.expireIfOverdue()
	}
}

// expireIfOverdue removes the consumer from its group if it has held a frame for longer
// than AckWithin. Other consumers get its frames and sources. Its views of shared memory
// stay valid, and its late acknowledgements are ignored.
func (c *Consumer) expireIfOverdue() {
	all := c.memberships.Lock()
	defer all.Unlock()

	held, overdue := 0, false
	for _, h := range all.Frames() {
		held++
		overdue = overdue || (!h.Unsent && time.Since(h.Since).Milliseconds() > c.spec.AckWithin)
	}
	if !overdue {
		return
	}

	c.log.Warn("a consumer did not acknowledge in time; its frames and sources go to others of its group", "frames", held, "ack_within_ms", c.spec.AckWithin)
	all.Expire()
}
