package groups

import (
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/internal/cameras/groups/membership"
)

// idleAfter is how long a consumer keeps its sources after its loop has ended. A program
// that starts its next loop at once causes no handover.
const idleAfter = time.Second

// idleState is the state of a consumer whose program has stopped asking for frames.
type idleState struct {
	// timer is nil unless Idle was called since the last Take. It is changed with Consumer.mu held.
	timer atomic.Pointer[time.Timer]
	// declared says that the group is to know. It is changed with Consumer.mu held.
	declared atomic.Bool
}

// Idle gives the consumer's sources to others of its group, unless Take is called within
// idleAfter. The next Take ends that.
func (c *Consumer) Idle() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.locked(membership.Locked.ReleaseUnsent)
	if c.idle.timer.Load() != nil {
		return
	}
	var timer *time.Timer
	timer = time.AfterFunc(idleAfter, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.declareIdleLocked(c.idle.timer.Load() == timer)
	})
	c.idle.timer.Store(timer)
}

func (c *Consumer) wake() {
	if c.idle.timer.Load() == nil {
		return
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if timer := c.idle.timer.Swap(nil); timer != nil {
		timer.Stop()
		c.declareIdleLocked(false)
	}
}

// declareIdleLocked makes each membership store the consumer's description and assign the sources.
func (c *Consumer) declareIdleLocked(idle bool) {
	if c.idle.declared.Swap(idle) != idle {
		c.locked(membership.Locked.Redescribe)
	}
}
