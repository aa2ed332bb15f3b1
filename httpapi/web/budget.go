package web

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// Budget is a weighted semaphore. Take fails at once if it is exhausted, and Wait queues first.
type Budget struct {
	// headroom is how many times its own size a share must leave free.
	headroom int64

	mu    sync.Mutex
	left  int64     // guarded by mu
	queue []*waiter // guarded by mu; at most maxQueue
}

// waiter is a call of Wait. granted is closed when its units are reserved.
type waiter struct {
	n       int64
	granted chan struct{}
}

// Wait refuses a request if maxQueue others are waiting, or after maxQueueTime.
const (
	maxQueue     = 1024
	maxQueueTime = 10 * time.Second
)

// NewBudget returns a budget of limit units.
func NewBudget(limit int64) *Budget { return &Budget{left: limit} }

// NewGradedBudget returns a budget in which each share leaves twice its size free. So large requests,
// however many, never keep out the much smaller ones.
func NewGradedBudget(limit int64) *Budget { return &Budget{left: limit, headroom: 2} }

// fitsLocked reports whether a share may grow from held to n units.
func (b *Budget) fitsLocked(held, n int64) bool { return n <= held || n-held+b.headroom*n <= b.left }

// Take reserves n units, or returns ErrOverloaded with a retry delay.
func (b *Budget) Take(n int64) (*share, error) {
	s := &share{from: b}
	return s, s.Resize(n)
}

// Wait is like Take, but first waits for other requests to release enough units.
func (b *Budget) Wait(ctx context.Context, n int64) (*share, error) {
	w := &waiter{n, make(chan struct{})}
	b.mu.Lock()
	b.queue = append(b.queue, w)
	b.grantLocked()
	waits := len(b.queue) <= maxQueue && slices.Contains(b.queue, w)
	b.mu.Unlock()
	if waits {
		select {
		case <-w.granted:
		case <-ctx.Done():
		case <-time.After(maxQueueTime):
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if i := slices.Index(b.queue, w); i >= 0 {
		b.queue = slices.Delete(b.queue, i, i+1)
		return nil, overloaded()
	}
	return &share{from: b, held: n}, nil
}

// grantLocked serves the waiters that fit, the oldest first.
func (b *Budget) grantLocked() {
	b.queue = slices.DeleteFunc(b.queue, func(w *waiter) bool {
		if !b.fitsLocked(0, w.n) {
			return false
		}
		b.left -= w.n
		close(w.granted)
		return true
	})
}

// Left returns the units that are not reserved.
func (b *Budget) Left() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.left
}

// share is one request's part of a budget. It is not safe for concurrent use.
type share struct {
	from *Budget
	held int64
}

// Resize sets the share to n units, or returns ErrOverloaded and leaves it unchanged.
// Shrinking never fails.
func (s *share) Resize(n int64) error {
	b := s.from
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.fitsLocked(s.held, n) {
		return overloaded()
	}
	b.left -= n - s.held
	s.held = n
	b.grantLocked()
	return nil
}

func overloaded() error {
	return RetryableError(wire.CodeOverloaded, "too many requests in progress; retry later")
}

// Release frees the whole share.
func (s *share) Release() { s.Resize(0) }

// RetryableError returns an error that asks the client to retry in a second.
func RetryableError(code wire.Code, format string, args ...any) *wire.Error {
	e := wire.Errorf(code, format, args...)
	e.RetryAfter = time.Second
	return e
}
