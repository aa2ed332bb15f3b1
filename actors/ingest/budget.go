package ingest

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// retryMemory is how long a caller is asked to wait for memory: about what it
// takes to write a few batches.
const retryMemory = 200 * time.Millisecond

// budget bounds the bytes of frames in memory. Beyond it goes one picture at a
// time, see more.
type budget struct {
	max  int64
	free buffers

	mu       sync.Mutex
	used     int64     // guarded by mu
	borrowed bool      // guarded by mu: one has more than there is
	waiters  []*waiter // guarded by mu: served in order
	growing  []*waiter // guarded by mu: those that have a part already; served first
}

type waiter struct {
	n        int64
	borrowed bool          // it got more than there is
	done     chan struct{} // closed when it has them
}

func newBudget(max int64) *budget { return &budget{max: max} }

// share is what n bytes take: one that is larger than all there are is taken for
// all of them, so that it passes when nothing else is there.
func (b *budget) share(n int64) int64 { return min(n, b.max) }

// try takes the share of n bytes.
func (b *budget) try(n int64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.waiters) == 0 && b.takeLocked(n)
}

func (b *budget) takeLocked(n int64) bool {
	if n = b.share(n); b.used+n > b.max {
		return false
	}
	b.used += n
	return true
}

// wait takes the share of n bytes as soon as they are there, in order of arrival.
// The caller must not hold any memory.
func (b *budget) wait(ctx context.Context, n int64) error {
	return b.await(ctx, &b.waiters, &waiter{n: n, done: make(chan struct{})})
}

// force takes n bytes even if that exceeds the budget.
func (b *budget) force(n int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.used += n
}

// more takes n bytes for the rest of a partly read picture. To avoid a deadlock
// among such readers, one of them may borrow beyond the budget until it releases
// its memory. The result reports whether the caller is that borrower.
func (b *budget) more(ctx context.Context, n int64, borrowed bool) (bool, error) {
	if borrowed {
		b.force(n)
		return true, nil
	}
	w := &waiter{n: n, done: make(chan struct{})}
	err := b.await(ctx, &b.growing, w)
	return w.borrowed, err
}

func (b *budget) await(ctx context.Context, queue *[]*waiter, w *waiter) error {
	b.mu.Lock()
	*queue = append(*queue, w)
	b.serveLocked()
	b.mu.Unlock()
	select {
	case <-w.done:
		return nil
	case <-ctx.Done():
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if i := slices.Index(*queue, w); i >= 0 {
		*queue = slices.Delete(*queue, i, i+1)
		b.serveLocked()
		return ctx.Err()
	}
	return nil // it was served at the same moment
}

func (b *budget) serveLocked() {
	for len(b.growing) > 0 {
		w := b.growing[0]
		if b.used+w.n > b.max {
			if b.borrowed {
				return
			}
			b.borrowed, w.borrowed = true, true
		}
		b.used += w.n
		close(w.done)
		b.growing = b.growing[1:]
	}
	for len(b.waiters) > 0 && b.takeLocked(b.waiters[0].n) {
		close(b.waiters[0].done)
		b.waiters = b.waiters[1:]
	}
}

// release gives back what was taken: shares, and what more gave.
func (b *budget) release(n int64, borrowed bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.used -= n
	if borrowed {
		b.borrowed = false
	}
	b.serveLocked()
}

func (b *budget) inUse() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.used
}

func overloaded(after time.Duration, format string, args ...any) error {
	e := wire.Errorf(wire.CodeOverloaded, format, args...)
	e.RetryAfter = after
	return e
}
