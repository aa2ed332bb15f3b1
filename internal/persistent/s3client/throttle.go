package s3client

import (
	"context"
	"net/http"
	"slices"
	"sync"
)

const (
	// MaxReads is how many reads of a client wait for their response at once, while the server keeps up.
	MaxReads = 256
	// minReads keeps one request that hangs from holding up all others.
	minReads = 4
)

// throttle is a transport that sends fewer reads at once to a server that answers SlowDown. As TCP does, it
// halves its limit at such an answer, and adds one for each full round of other answers. Writes pass
// freely, because they may last for minutes.
type throttle struct {
	next http.RoundTripper

	mu sync.Mutex
	// The remaining fields are guarded by mu.
	limit   int
	active  int
	waiting []chan struct{} // each is closed when its request counts as active
	// successes counts the answers since limit has changed.
	successes int
	// cuts counts the halvings. A request that was sent before the latest one says nothing about the new limit.
	cuts int
}

func newThrottle(next http.RoundTripper) *throttle { return &throttle{next: next, limit: MaxReads} }

func (t *throttle) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		return t.next.RoundTrip(r)
	}

	cuts, err := t.enter(r.Context())
	if err != nil {
		return nil, err
	}
	defer t.leave()

	res, err := t.next.RoundTrip(r)
	if err == nil {
		t.noteAnswer(res.StatusCode, cuts)
	}
	return res, err
}

// enter waits for a request's turn, and returns the cuts so far.
func (t *throttle) enter(ctx context.Context) (cuts int, err error) {
	turn := make(chan struct{})
	t.mu.Lock()
	t.waiting = append(t.waiting, turn)
	t.admitLocked()
	t.mu.Unlock()

	select {
	case <-turn:
	case <-ctx.Done():
	}

	t.mu.Lock()
	defer t.mu.Unlock()

	select {
	case <-turn:
		return t.cuts, nil
	default:
		t.waiting = slices.DeleteFunc(t.waiting, func(other chan struct{}) bool { return other == turn })
		return 0, ctx.Err()
	}
}

func (t *throttle) leave() {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.active--
	t.admitLocked()
}

func (t *throttle) admitLocked() {
	for len(t.waiting) > 0 && t.active < t.limit {
		close(t.waiting[0])
		t.waiting = t.waiting[1:]
		t.active++
	}
}

func (t *throttle) noteAnswer(status, cutsBefore int) {
	t.mu.Lock()
	defer t.mu.Unlock()

	switch {
	case cutsBefore != t.cuts:
	case status == http.StatusServiceUnavailable, status == http.StatusTooManyRequests:
		t.limit, t.successes = max(min(t.limit, t.active)/2, minReads), 0
		t.cuts++
	default:
		t.successes++
		if t.successes >= t.limit {
			t.limit, t.successes = min(t.limit+1, MaxReads), 0
		}
	}
}
