package recorder

import (
	"context"

	"github.com/framedb/framedb/actors/task"
	"github.com/framedb/framedb/raftstore/state"
)

// follow runs work for each key that the current view wants, and ends its context when the key is no
// longer wanted. It returns after ctx has ended and all work has returned.
func follow[K comparable](ctx context.Context, view func() *state.View, wantedBy func(*state.View) map[K]bool, work func(context.Context, K)) {
	var workers task.Group
	defer workers.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	running := map[K]context.CancelFunc{}
	for {
		v := view()
		wanted := wantedBy(v)

		for key, stop := range running {
			if !wanted[key] {
				stop()
				delete(running, key)
			}
		}

		for key := range wanted {
			if running[key] == nil {
				own, stop := context.WithCancel(ctx)
				running[key] = stop
				workers.Go(func() { work(own, key) })
			}
		}

		if v.Changed(ctx) != nil {
			return
		}
	}
}
