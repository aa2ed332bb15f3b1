package membership

import (
	"sync"
	"sync/atomic"
)

// claims has the IDs of the frames that a consumer named as held when it reconnected, and has not
// finished since. No other lock is taken with mu held.
type claims struct {
	remain atomic.Bool // ids is not empty; it spares all other frames the lock

	mu  sync.Mutex
	ids map[string]bool // guarded by mu
}

func newClaims(ids []string) *claims {
	c := &claims{ids: map[string]bool{}}
	for _, id := range ids {
		c.ids[id] = true
	}
	c.remain.Store(len(ids) > 0)

	return c
}

func (c *claims) has(id string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	return c.ids[id]
}

func (c *claims) drop(id string) {
	if !c.remain.Load() {
		return
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.ids, id)
	c.remain.Store(len(c.ids) > 0)
}
