package groups

import (
	"sync/atomic"
	"time"
)

// idleAfter is how long a consumer keeps its sources after its loop has ended. A program
// that starts its next loop at once causes no handover.
const idleAfter = time.Second

// idleState is the state of a consumer whose program has stopped asking for frames.
type idleState struct {
	timer    *time.Timer // guarded by Consumer.mu; nil unless Idle was called since the last Take
	declared atomic.Bool // the group is to know; changed with Consumer.mu held
}

// Idle gives the consumer's sources to others of its group, unless Take is called within
// idleAfter. The next Take ends that.
func (c *Consumer) Idle() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.releaseUnsentLocked()
	if c.idle.timer != nil {
		return
	}
	var timer *time.Timer
	timer = time.AfterFunc(idleAfter, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.declareIdleLocked(c.idle.timer == timer)
	})
	c.idle.timer = timer
}

func (c *Consumer) wake() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.idle.timer != nil {
		c.idle.timer.Stop()
		c.idle.timer = nil
		c.declareIdleLocked(false)
	}
}

// declareIdleLocked makes each membership store the consumer's description and assign the sources.
func (c *Consumer) declareIdleLocked(idle bool) {
	if c.idle.declared.Swap(idle) == idle {
		return
	}
	for _, m := range c.memberships {
		m.redescribeLocked()
	}
}
