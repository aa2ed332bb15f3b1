package jobs

import (
	"sync"
	"time"
)

// call is what one successful call has paid for.
type call struct {
	place
	version, checksum string
}

// function is the service behind all programs. It is safe for concurrent use.
type function struct {
	mu sync.Mutex
	// The remaining fields are guarded by mu.
	paid map[call]bool
	cost cost

	// An outage of this length begins after countdown further successes, and lasts until downUntil.
	length    time.Duration
	countdown int
	downUntil time.Time
}

// cost counts calls.
type cost struct{ succeeded, repeated, refused int }

func newFunction() *function { return &function{paid: map[call]bool{}} }

// planOutage lets all calls fail for a while, once so many more have succeeded.
func (f *function) planOutage(successes int, length time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()

	f.countdown, f.length = successes, length
}

func (f *function) endOutage() {
	f.mu.Lock()
	defer f.mu.Unlock()

	f.countdown, f.downUntil = 0, time.Time{}
}

func (f *function) refuses() bool {
	f.mu.Lock()
	defer f.mu.Unlock()

	isDown := time.Now().Before(f.downUntil)
	if isDown {
		f.cost.refused++
	}
	return isDown
}

func (f *function) noteSuccess(c call) {
	f.mu.Lock()
	defer f.mu.Unlock()

	f.cost.succeeded++
	if f.paid[c] {
		f.cost.repeated++
	}
	f.paid[c] = true

	f.countdown--
	if f.countdown == 0 {
		f.downUntil = time.Now().Add(f.length)
	}
}

func (f *function) total() cost {
	f.mu.Lock()
	defer f.mu.Unlock()

	return f.cost
}
