// Package retry provides pauses between attempts: a cancelable sleep, the pause of a poll, and
// exponential backoff with jitter.
package retry

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/cenkalti/backoff/v5"
)

// Sleep waits for d, or until ctx ends. It reports whether ctx is still live.
func Sleep(ctx context.Context, d time.Duration) bool {
	if d <= 0 {
		return ctx.Err() == nil
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-timer.C:
	}
	return ctx.Err() == nil
}

// tickOffset shifts the ticks of this process. Clocks agree across a fleet, so all its agents would
// otherwise poll at the same moment, and those that share a host would stall each other.
var tickOffset = rand.N(time.Minute)

// NextTick returns the time until the process's next tick of interval, which must be
// positive. Polls that pause so wake the process together, and waking it costs more than most
// polls. A tick that is less than a tenth of the interval away is skipped.
func NextTick(interval time.Duration) time.Duration {
	remaining := interval - time.Duration(time.Now().Add(tickOffset).UnixNano())%interval
	if remaining < interval/10 {
		remaining += interval
	}
	return remaining
}

// Backoff is a series of growing pauses. It is not safe for concurrent use.
type Backoff struct{ *backoff.ExponentialBackOff }

// NewBackoff returns pauses that grow by half each time, from first up to
// longest. Each pause varies by up to half of its length.
func NewBackoff(first, longest time.Duration) Backoff {
	b := backoff.NewExponentialBackOff()
	b.InitialInterval, b.MaxInterval = min(first, longest), longest
	return Backoff{b}
}

// Sleep waits for the next pause. It reports whether ctx is still live.
func (b Backoff) Sleep(ctx context.Context) bool { return Sleep(ctx, b.NextBackOff()) }
