// Package catchup lets an agent check with the leader before it says that something is
// missing from the store. Another agent may have added it a moment ago.
package catchup

import (
	"context"
	"time"

	"github.com/framedb/framedb/internal/lib/retry"
)

const (
	// minInterval is the shortest time between two requests to the leader. A longer one spares
	// the leader and delays frequent lookups of missing rows.
	minInterval = 10 * time.Millisecond
	// timeout is how long an agent without a leader waits before it trusts its own state.
	timeout = 2 * time.Second
)

// Limiter makes concurrent callers share requests to the leader, and bounds their rate.
type Limiter struct {
	catchUp func(context.Context) error
	lock    chan struct{} // holds an element while a caller uses the fields below
	// served is the time up to which callers need no further request.
	served time.Time
	// failure is the result of the latest request.
	failure error
}

// New returns a Limiter. catchUp waits until the store contains all changes that were
// acknowledged before the call, as raftstore.Store.CatchUp does.
func New(catchUp func(context.Context) error) *Limiter {
	return &Limiter{catchUp: catchUp, lock: make(chan struct{}, 1)}
}

// Wait returns when the store contains all changes that were acknowledged before the call.
// It also returns if the leader cannot be reached or ctx ends, and the caller then answers
// from the state that it has.
func (l *Limiter) Wait(ctx context.Context) { _ = l.Try(ctx) }

// Try is like [Limiter.Wait], and returns an error if the store may still lack changes.
func (l *Limiter) Try(ctx context.Context) error {
	arrived := time.Now()
	select {
	case l.lock <- struct{}{}:
		defer func() { <-l.lock }()
	case <-ctx.Done():
		return ctx.Err()
	}

	if arrived.Before(l.served) {
		return l.failure
	}
	if !retry.Sleep(ctx, time.Until(l.served.Add(minInterval))) {
		return ctx.Err()
	}

	l.served = time.Now()
	shared, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout) // others rely on it
	defer cancel()

	l.failure = l.catchUp(shared)
	if l.failure != nil && shared.Err() != nil {
		l.served = time.Now() // those who came meanwhile do not wait a second time
	}
	return l.failure
}
