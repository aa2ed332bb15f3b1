package groups

import (
	"time"

	"github.com/framedb/framedb/internal/groupstore"
)

// exclusiveFor bounds each of the two pauses around a frame's last delivery, in which the
// consumer finishes its other frames, and then that one. A crash then fails only the frame
// that caused it. The pauses are bounded because some programs acknowledge a frame only
// after they have received the next one.
const exclusiveFor = 5 * time.Second

// pauseLocked returns until when the program gets no frame, because the one that it holds or the next one
// is on its last delivery. It returns the zero time if there is no such pause.
func (c *Consumer) pauseLocked(now time.Time) time.Time {
	if h, held := c.held[c.exclusive]; !held || h.unsent {
		c.exclusive = ""
	} else if until := h.since.Add(exclusiveFor); now.Before(until) {
		return until
	}
	if len(c.fetched) == 0 {
		return time.Time{}
	}

	next := c.held[c.fetched[0].ID]
	if until := next.since.Add(exclusiveFor); next.isLastDelivery() && now.Before(until) && c.isWorkingLocked() {
		return until
	}

	return time.Time{}
}

func (h *heldFrame) isLastDelivery() bool { return h.Failures >= groupstore.MaxFailures-1 }

// isWorkingLocked reports whether the program has a frame that it has not finished.
func (c *Consumer) isWorkingLocked() bool {
	for _, h := range c.held {
		if !h.unsent {
			return true
		}
	}

	return false
}
