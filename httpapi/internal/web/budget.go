package web

import (
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// Budget is a weighted semaphore that fails instead of blocking.
type Budget struct {
	mu   sync.Mutex
	left int64 // guarded by mu
}

// NewBudget returns a budget of most units.
func NewBudget(most int64) *Budget { return &Budget{left: most} }

// Take reserves n units, or returns ErrOverloaded with a retry delay.
func (b *Budget) Take(n int64) (*share, error) {
	s := &share{from: b}
	return s, s.Resize(n)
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
	if n-s.held > b.left {
		return RetryableError(wire.CodeOverloaded, "too many requests in progress; retry later")
	}
	b.left -= n - s.held
	s.held = n
	return nil
}

// Release frees the whole share.
func (s *share) Release() { s.Resize(0) }

// RetryableError returns an error that asks the client to retry in a second.
func RetryableError(code wire.Code, format string, args ...any) *wire.Error {
	e := wire.Errorf(code, format, args...)
	e.RetryAfter = time.Second
	return e
}
