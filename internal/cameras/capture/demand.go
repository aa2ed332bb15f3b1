package capture

import (
	"context"
	"time"

	"github.com/framedb/framedb/actors/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

// demandInterval is how often a camera that skips nothing asks whether it may. It also bounds
// that call, so that a silent cluster does not keep frames from the spool.
const demandInterval = time.Second

// skipTimeout bounds the call that counts skipped frames.
const skipTimeout = 30 * time.Second

// skipper is a Destination that can count frames without storing them.
type skipper interface {
	// Skip is groupstore.Store.Skip.
	Skip(ctx context.Context, source wire.SourceID, n int, busy []string) (sessions []string, allowed bool, err error)
}

// skipperOf returns the route's destination if it is the only one, and only groups read its frames.
func skipperOf(r *ingest.Route) (skipper, bool) {
	if len(r.Targets) != 1 {
		return nil, false
	}

	t := &r.Targets[0]
	hasReadersByKey := r.Settings.RefCount > 1 || (t.RefCount != nil && *t.RefCount != 1)
	to, ok := t.Destination.(skipper)
	return to, ok && t.Groups && !hasReadersByKey
}

// countSkipped books frames that the gate has skipped.
func (c *cameraRun) countSkipped(ctx context.Context, n int) {
	// If the cluster is slow, further frames must not be skipped on old knowledge.
	outdated := time.AfterFunc(demandInterval, func() { c.gate.Allow(false, nil) })
	defer outdated.Stop()

	err := c.skip(ctx, n, skipTimeout)
	if err == nil {
		c.update(func(s *fetchStatus) { s.Camera.Skipped += int64(n) })
	} else if ctx.Err() == nil {
		c.storeFailed(n, err)
	}
}

// checkDemand asks whether frames may be skipped, if that is due.
func (c *cameraRun) checkDemand(ctx context.Context) {
	if c.gate.Consumers != nil && time.Since(c.demandAt) >= demandInterval {
		_ = c.skip(ctx, 0, demandInterval) // after a failure, each frame is stored
	}
}

// skip counts n frames in the source's cluster, and tells the gate the answer.
func (c *cameraRun) skip(ctx context.Context, n int, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	allowed := false
	route, err := c.service.Route(c.source)
	to, canSkip := skipperOf(&route)
	if !canSkip { // the route has changed since the gate was told
		c.addGap(groupstore.Gap{Dropped: int64(n)})
	} else if route.Settings.OnDemand || n > 0 {
		c.sessions, allowed, err = to.Skip(ctx, c.source, n, c.sessions)
	}
	if canSkip && err == nil {
		c.service.SkipNumbers(c.source, n)
	}

	c.gate.Allow(allowed && route.Settings.OnDemand, c.sessions)
	c.demandAt = time.Now()
	return err
}
