package groups

import (
	"time"

	"github.com/framedb/framedb/actors/internal/job"
	"github.com/framedb/framedb/internal/retry"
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
	c.mu.Lock()
	defer c.mu.Unlock()
	overdue := false
	for _, h := range c.held {
		overdue = overdue || (!h.unsent && time.Since(h.since).Milliseconds() > c.spec.AckWithin)
	}
	if !overdue {
		return
	}
	c.log.Warn("a consumer did not acknowledge in time; its frames and sources go to others of its group", "frames", len(c.held), "ack_within_ms", c.spec.AckWithin)
	c.releaseUnsentLocked()
	clear(c.held)
	c.overdue = true
	for _, m := range c.memberships {
		m.expired = true
		m.credit.revokeLocked()
		job.Signal(m.changed)
	}
}

// rejoinLocked lets an expired consumer rejoin when it asks for frames again.
func (c *Consumer) rejoinLocked() {
	if !c.overdue {
		return
	}
	c.overdue = false
	for _, m := range c.memberships {
		m.redescribeLocked()
	}
}
