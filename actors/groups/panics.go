package groups

import (
	"github.com/framedb/framedb/actors/internal/job"
	"github.com/framedb/framedb/internal/crashlog"
)

// contain calls f, and reports its panic instead of passing it on. The consumer loses its
// connection, reconnects and gets its frames again. This works only if every lock in f is
// released by a defer.
func (h *Hub) contain(f func()) {
	if p := job.Catch(f); p != nil {
		h.crashed(p)
	}
}

func (h *Hub) crashed(p *job.Panic) {
	h.cfg.Logger.Error("a consumer's connection crashed", "panic", p)
	h.cfg.Crashes.Record(crashlog.Consumer, "", p)
}

// locked calls f with c.mu held, and releases it even if f panics.
func (c *Consumer) locked(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
}

// unlocked releases c.mu, which the caller holds, for a call to a cluster. Anything that c.mu guards
// may have changed when it returns.
func (c *Consumer) unlocked(call func() error) error {
	c.mu.Unlock()
	defer c.mu.Lock()

	return call()
}
