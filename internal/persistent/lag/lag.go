// Package lag tells a key that an S3 store has lost from one that it does not show yet. Stores with
// several nodes may deny for some seconds that they have what they have acknowledged.
package lag

import (
	"context"
	"sync"
	"time"

	"github.com/framedb/framedb/internal/lib/retry"
)

const (
	// Limit is how long a key must be missing to count as lost. Clients wait twice as long for an answer.
	Limit = 15 * time.Second
	// trustFor is how long one loss spares other old keys their wait. Otherwise a check of a store that
	// has lost many would take days.
	trustFor = time.Minute
)

// Waiter waits for the keys of one place. It is safe for concurrent use.
type Waiter struct {
	limit time.Duration

	mu       sync.Mutex
	lastLoss time.Time // guarded by mu
}

// NewWaiter returns a Waiter with a limit such as Limit.
func NewWaiter(limit time.Duration) *Waiter { return &Waiter{limit: limit} }

// Await is for a key that was just found missing. It calls isMissing until that returns false, or
// the key counts as lost. written is when the key was stored, or zero if that is unknown.
//
// Errors: ctx's. Nothing is known about the key then.
func (w *Waiter) Await(ctx context.Context, written time.Time, isMissing func() bool) error {
	if time.Since(written) > trustFor && w.hasJustLost() {
		return nil
	}

	pause := retry.NewBackoff(w.limit/150, w.limit/15)
	for end := time.Now().Add(w.limit); time.Now().Before(end); {
		if !pause.Sleep(ctx) {
			return ctx.Err()
		}
		if !isMissing() {
			return nil
		}
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	w.lastLoss = time.Now()
	return nil
}

func (w *Waiter) hasJustLost() bool {
	w.mu.Lock()
	defer w.mu.Unlock()

	return time.Since(w.lastLoss) < trustFor
}
