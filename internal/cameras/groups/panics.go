package groups

import (
	"github.com/framedb/framedb/actors/task"
	"github.com/framedb/framedb/internal/cameras/groups/membership"
	"github.com/framedb/framedb/internal/lib/crashlog"
)

// contain calls f, and reports its panic instead of passing it on. The consumer loses its
// connection, reconnects and gets its frames again. This works only if every lock in f is
// released by a defer.
func (h *Hub) contain(f func()) {
	if p := task.Catch(f); p != nil {
		h.crashed(p)
	}
}

func (h *Hub) crashed(p *task.Panic) {
	h.cfg.Logger.Error("a consumer's connection crashed", "panic", p)
	h.cfg.Crashes.Record(crashlog.Consumer, "", p)
}

// locked calls f with the locks of all memberships held, and releases them even if f panics.
func (c *Consumer) locked(f func(all membership.Locked)) {
	all := c.memberships.Lock()
	defer all.Unlock()
	f(all)
}
