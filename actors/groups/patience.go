package groups

import (
	"context"
	"time"

	"github.com/framedb/framedb/client/wire"
)

const (
	// healthyPatience is the pause that a cluster causes once, when it stops answering.
	healthyPatience = 250 * time.Millisecond
	// slowPatience is the pause that each call to a slow cluster causes.
	slowPatience = 2 * time.Millisecond
	// idlePatience is how long a request waits for its updates while no other cluster has a frame.
	idlePatience = time.Second

	// slowLatency is the average duration of calls from which a cluster counts as slow. One call counts
	// as maxLatency at most, so it takes two in a row to get there.
	slowLatency = 15 * time.Millisecond
	maxLatency  = 40 * time.Millisecond
)

// patience says how long a request waits for one cluster before it turns to the others.
type patience struct{ healthy, slow time.Duration }

func (m *membership) noteLatencyLocked(took time.Duration, err error) {
	if err != nil {
		m.latency = maxLatency
		return
	}
	m.latency += (min(took, maxLatency) - m.latency) / 4
}

func isFetching(m *membership) bool { return m.fetch != nil }
func isFlushing(m *membership) bool { return m.flushing }

// patienceLocked returns until when a request waits for the busy memberships, or the zero time if that
// is over. It also reports whether any of them may still answer.
func (c *Consumer) patienceLocked(now time.Time, isBusy func(*membership) bool) (until time.Time, busy bool) {
	// Clusters tend to die together. They must not add up their pauses.
	isStalled := false
	for _, m := range c.memberships {
		isHopeless := !c.hasOneClusterLocked() && now.Sub(m.busySince) >= c.hub.clusterTimeout
		busy = busy || (isBusy(m) && !isHopeless)
		if (isFetching(m) || isFlushing(m)) && now.Sub(m.busySince) >= c.hub.patience.healthy {
			isStalled = true
		}
	}
	switch {
	case !busy:
		return time.Time{}, false
	case c.hasOneClusterLocked():
		return now.Add(c.hub.patience.healthy), true
	}

	for _, m := range c.memberships {
		if at := m.busySince.Add(c.patienceWithLocked(m, isStalled)); isBusy(m) && at.After(now) {
			until = earliest(until, at)
		}
	}

	return until, true
}

func (c *Consumer) patienceWithLocked(m *membership, isStalled bool) time.Duration {
	p := c.hub.patience
	switch {
	case m.starved:
		return c.hub.clusterTimeout
	case m.latency < slowLatency && !isStalled:
		return p.healthy
	}

	// A slow program loses little by waiting, and frames that were fetched ahead would grow old.
	return min(max(p.slow, c.worked/4), p.healthy)
}

// awaitUpdates waits until the clusters have the updates that were flushed. It stops waiting for a slow
// cluster as soon as that would hold up frames.
func (c *Consumer) awaitUpdates(ctx context.Context) error {
	for {
		var wakeAt time.Time
		c.locked(func() { wakeAt = c.updatesDeadlineLocked(time.Now()) })
		if wakeAt.IsZero() {
			return nil
		}

		select {
		case <-c.ready:
		case <-time.After(time.Until(wakeAt)):
		case <-ctx.Done():
			return ctx.Err()
		case <-c.ctx.Done():
			return wire.Errorf(wire.CodeUnavailable, "the consumer is closed")
		}
	}
}

// updatesDeadlineLocked returns when awaitUpdates must look again, or the zero time if it is done.
func (c *Consumer) updatesDeadlineLocked(now time.Time) time.Time {
	until, flushing := c.patienceLocked(now, isFlushing)
	if !flushing || !until.IsZero() {
		return until
	}

	for _, h := range c.held {
		if !h.membership.flushing {
			return time.Time{}
		}
	}
	for _, m := range c.memberships {
		if !m.flushing && c.mayCallLocked(m) && (m.due.Load() || !m.askAt.IsZero()) {
			return time.Time{}
		}
		if at := m.busySince.Add(idlePatience); m.flushing && at.After(now) {
			until = earliest(until, at)
		}
	}

	return until
}
