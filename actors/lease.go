package actors

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/framedb/framedb/actors/memory"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
)

// lease is this node's right to act on its local view of the store. It lasts for a fixed
// time from the start of the last successful CatchUp. It is safe for concurrent use.
type lease struct {
	catchUp  func(context.Context) error
	duration time.Duration
	// renewing is a semaphore that lets one goroutine renew for all.
	renewing chan struct{}

	mu    sync.Mutex
	until time.Time // guarded by mu
}

var _ memory.Lease = (*lease)(nil)

var errLeaseExpired = wire.Errorf(wire.CodeUnavailable, "this node's ownership lease has expired because the leader is unreachable")

func newLease(catchUp func(context.Context) error, duration time.Duration) *lease {
	return &lease{catchUp: catchUp, duration: duration, renewing: make(chan struct{}, 1)}
}

// Stands implements memory.Lease.
func (l *lease) Stands() bool { return l.remaining() > 0 }

// remaining returns the remaining time by the monotonic clock or the wall clock, whichever is
// shorter. Only the wall clock advances while the machine is suspended.
func (l *lease) remaining() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	return min(l.until.Sub(now), l.until.Round(0).Sub(now))
}

// Hold implements memory.Lease.
func (l *lease) Hold(ctx context.Context) (held context.Context, release func(), err error) {
	if err := l.renew(ctx); err != nil {
		return nil, nil, err
	}
	held, end := context.WithCancelCause(ctx)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		l.keepRenewed(held, end)
	}()
	return held, func() { end(nil); <-ended }, nil
}

// keepRenewed renews the lease until ctx ends, and cancels ctx if the lease expires.
func (l *lease) keepRenewed(ctx context.Context, end context.CancelCauseFunc) {
	for {
		remaining := l.remaining()
		if remaining <= 0 {
			end(errLeaseExpired)
			return
		}
		if !retry.Sleep(ctx, max(remaining-l.fresh(), min(remaining, l.duration/50))) {
			return
		}
		limited, cancel := context.WithTimeout(ctx, l.remaining())
		_ = l.renew(limited) // retried until the lease expires
		cancel()
	}
}

// fresh returns the remaining time above which the lease needs no renewal. Renewals are
// thus a third of the lease's duration apart.
func (l *lease) fresh() time.Duration { return l.duration * 2 / 3 }

// renew extends the lease, unless it is still fresh.
func (l *lease) renew(ctx context.Context) error {
	select {
	case l.renewing <- struct{}{}:
		defer func() { <-l.renewing }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if l.remaining() > l.fresh() {
		return nil
	}
	start := time.Now()
	ctx, cancel := context.WithTimeout(ctx, l.duration)
	defer cancel()
	if err := l.catchUp(ctx); err != nil {
		return fmt.Errorf("renew the ownership lease: %w", err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.until = start.Add(l.duration)
	return nil
}
