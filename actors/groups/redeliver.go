package groups

import (
	"time"

	"github.com/framedb/framedb/client/frames"
)

// exclusiveFor bounds each of the two pauses around a frame's last delivery, in which the
// consumer finishes its other frames, and then that one. A crash then fails only the frame
// that caused it. The pauses are bounded because some programs acknowledge a frame only
// after they have received the next one.
const exclusiveFor = 5 * time.Second

// nextLaterLocked returns the first frame of c.later, or nothing while that frame waits for
// the consumer to finish its others.
func (c *Consumer) nextLaterLocked() []delivery {
	if len(c.later) == 0 {
		return nil
	}
	g := c.later[0]
	h := c.held[g.id()]
	if g.Failures >= frames.MaxFailures-1 {
		if left := exclusiveFor - time.Since(h.since); left > 0 && len(c.held) > len(c.later) {
			c.retryIn = left
			return nil
		}
		c.exclusive = g.id()
	}
	h.since = time.Now()
	c.held[g.id()], c.later = h, c.later[1:]
	return []delivery{g}
}

// exclusiveForLocked returns how long the consumer gets no other frame because it holds one
// on its last delivery.
func (c *Consumer) exclusiveForLocked() time.Duration {
	h, held := c.held[c.exclusive]
	if !held {
		c.exclusive = ""
		return 0
	}
	return max(0, exclusiveFor-time.Since(h.since))
}

// releaseLaterLocked returns the frames that were taken for the consumer but not sent.
func (c *Consumer) releaseLaterLocked() {
	for _, g := range c.later {
		delete(c.held, g.id())
		g.membership.returns[g.Mark] = unused
	}
	c.later = nil
}
