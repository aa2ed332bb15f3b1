package groups

import (
	"time"

	"github.com/framedb/framedb/internal/cameras/groups/membership"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

// exclusiveFor bounds each of the two pauses around a frame's last delivery, in which the
// consumer finishes its other frames, and then that one. A crash then fails only the frame
// that caused it. The pauses are bounded because some programs acknowledge a frame only
// after they have received the next one.
const exclusiveFor = 5 * time.Second

// pause returns until when the program gets no frame, because the one that it holds or the next one
// is on its last delivery. It returns the zero time if there is no such pause.
func (c *Consumer) pause(all membership.Locked, now time.Time) time.Time {
	if h, m := all.Find(c.exclusive); m == nil || h.Unsent {
		c.exclusive = ""
	} else if until := h.Since.Add(exclusiveFor); now.Before(until) {
		return until
	}

	next, m := all.Next()
	if until := next.Since.Add(exclusiveFor); m != nil && isLastDelivery(&next) && now.Before(until) && isWorking(all) {
		return until
	}

	return time.Time{}
}

func isLastDelivery(h *membership.Held) bool { return h.Failures >= groupstore.MaxFailures-1 }

// isWorking reports whether the program has a frame that it has not finished.
func isWorking(all membership.Locked) bool {
	for _, h := range all.Frames() {
		if !h.Unsent {
			return true
		}
	}

	return false
}
