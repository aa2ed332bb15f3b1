package httpapi

import (
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// Limits on the work in progress for all clients together. Higher limits serve more
// clients at once, but take memory and processor time from the node's Redis.
const (
	// maxFrameBytes limits the frames being uploaded or downloaded.
	maxFrameBytes = 4 * wire.MaxFrame
	// maxAnswerBytes limits the total size of large buffered responses that clients have not
	// read yet. Streamed lists do not count; see rows.
	maxAnswerBytes = 64 << 20
	// maxListings limits concurrent frame listings. Each scans all keys of a cluster, on the
	// Redis thread that also serves readers and writers.
	maxListings = 2
	// maxSweeps limits the concurrent sweeps that clients request.
	maxSweeps = 2
	// maxStreams bounds the event streams.
	maxStreams = 4096
)

// budget is a weighted semaphore that fails instead of blocking.
type budget struct {
	mu   sync.Mutex
	left int64 // guarded by mu
}

func newBudget(most int64) *budget { return &budget{left: most} }

// take reserves n units, or returns ErrOverloaded with a retry delay.
func (b *budget) take(n int64) (*share, error) {
	s := &share{from: b}
	return s, s.resize(n)
}

// share is one request's part of a budget. It is not safe for concurrent use.
type share struct {
	from *budget
	held int64
}

// resize sets the share to n units, or returns ErrOverloaded and leaves it unchanged.
// Shrinking never fails.
func (s *share) resize(n int64) error {
	b := s.from
	b.mu.Lock()
	defer b.mu.Unlock()
	if n-s.held > b.left {
		return later(wire.CodeOverloaded, "too many requests in progress; retry later")
	}
	b.left -= n - s.held
	s.held = n
	return nil
}

// release frees the whole share.
func (s *share) release() { s.resize(0) }

// later returns an error that asks the client to retry in a second.
func later(code wire.Code, format string, args ...any) *wire.Error {
	e := wire.Errorf(code, format, args...)
	e.RetryAfter = time.Second
	return e
}
