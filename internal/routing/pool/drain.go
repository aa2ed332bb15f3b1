package pool

import (
	"context"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
)

// drainEvery is the pause between two looks at the calls in progress.
const drainEvery = 5 * time.Millisecond

// calls counts the calls in progress by the ID that they name.
type calls struct {
	mu    sync.Mutex
	count map[wire.FrameDBID]int // guarded by mu; has no zeros
}

func (c *calls) begin(id wire.FrameDBID) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.count == nil {
		c.count = map[wire.FrameDBID]int{}
	}
	c.count[id]++
}

func (c *calls) end(id wire.FrameDBID) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.count[id]--
	if c.count[id] == 0 {
		delete(c.count, id)
	}
}

func (c *calls) isIdle(id wire.FrameDBID) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.count[id] == 0
}

// Drain waits until no call uses an instance. The Locator must already hold back new calls; see Converting.
// Drain does not wait for those, for a sweep, or for the reader of an object that is open.
//
// Errors: ctx's error.
func (p *Pool) Drain(ctx context.Context, id wire.FrameDBID) error {
	for !p.calls.isIdle(id) {
		if !retry.Sleep(ctx, drainEvery) {
			return ctx.Err()
		}
	}
	return nil
}
