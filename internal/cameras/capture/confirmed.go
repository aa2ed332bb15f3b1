package capture

import (
	"context"
	"time"

	"github.com/framedb/framedb/actors/task"
	"github.com/framedb/framedb/internal/lib/retry"
)

const (
	// maxStaleness is the Config.Staleness at which a camera stops. It is below the time after
	// which another node takes the camera over.
	maxStaleness = 10 * time.Second
	// confirmInterval is how often that is checked.
	confirmInterval = 500 * time.Millisecond
)

// isConfirmed reports whether this node is sure that no other node runs the camera.
func (f *fetcher) isConfirmed() bool {
	return f.cfg.Staleness() < maxStaleness || !couldBeTakenOver(f.cfg.View(), f.cfg.Node, f.source)
}

// runMovable runs a camera that is not pinned, except while the leader moves it to another node.
func (f *fetcher) runMovable(ctx context.Context) {
	f.cfg.Holds.Run(ctx, f.source, func(ctx context.Context) {
		f.runConfirmed(ctx)
		f.suspended("it is moving to another node")
	})
}

// runConfirmed runs a camera while this node is sure to be its place. Unlike a queue's elements,
// its frames would be stored twice if two nodes ran it.
func (f *fetcher) runConfirmed(ctx context.Context) {
	await := func(ctx context.Context, confirmed bool) {
		for f.isConfirmed() != confirmed && retry.Sleep(ctx, retry.NextTick(confirmInterval)) {
		}
	}
	for await(ctx, true); ctx.Err() == nil; await(ctx, true) {
		held, lost := context.WithCancel(ctx)
		task.Run(held, f.runCamera, func(held context.Context) {
			await(held, false)
			lost()
		})
		lost()
		f.suspended("the leader is unreachable")
	}
}
