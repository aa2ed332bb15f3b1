package recorder

import (
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// copies holds, for each camera, the times of the first and the last frame whose video was copied.
// Only the content of an HTTP camera tells whether it can be. So such a camera has a group too,
// which leaves out the frames of that period.
type copies struct {
	mu      sync.Mutex
	periods map[wire.SourceID]wire.Period // guarded by mu
}

func (c *copies) extend(source wire.SourceID, at time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.periods == nil {
		c.periods = map[wire.SourceID]wire.Period{}
	}
	p := c.periods[source]
	if p.From.IsZero() || at.Before(p.From) {
		p.From = at
	}
	if at.After(p.To) {
		p.To = at
	}
	c.periods[source] = p
}

// covers reports whether a frame's video was copied. A frame's time is stored in microseconds or
// less exactly, so the period begins a millisecond early.
func (c *copies) covers(source wire.SourceID, at time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	p, found := c.periods[source]
	return found && at.After(p.From.Add(-time.Millisecond)) && !at.After(p.To)
}
