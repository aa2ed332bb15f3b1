package groups

import (
	"time"
)

// watchAcks enforces AckWithin until the consumer ends.
func (c *Consumer) watchAcks() {
	for rest(c.ctx, milliseconds(c.spec.AckWithin)/4) {
		c.lapse()
	}
}

// lapse makes a consumer leave its group if it has held a frame for longer than AckWithin:
// others get its frames and sources. Its views of shared memory stay valid, and what it
// acknowledges later is passed over.
func (c *Consumer) lapse() {
	c.mu.Lock()
	defer c.mu.Unlock()
	overdue := false
	for _, h := range c.held {
		overdue = overdue || time.Since(h.since).Milliseconds() > c.spec.AckWithin
	}
	if !overdue {
		return
	}
	c.log.Warn("a consumer did not acknowledge in time; its frames and sources go to others of its group", "frames", len(c.held), "ack_within_ms", c.spec.AckWithin)
	clear(c.held)
	c.later, c.late = nil, true
	for _, s := range c.seats {
		s.lapsed = true
		signal(s.changed)
	}
}

// comeBackLocked makes a consumer join again that lapsed and now asks for frames.
func (c *Consumer) comeBackLocked() {
	if !c.late {
		return
	}
	c.late = false
	for _, s := range c.seats {
		signal(s.changed)
	}
}
