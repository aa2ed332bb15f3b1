package round

import (
	"context"
	"sync"
	"time"
)

// Record holds the state that survives an actor's restart. It is safe for concurrent use.
type Record struct {
	turn Turn

	mu        sync.Mutex
	wake      func()       // guarded by mu: pokes the actor; may be nil
	woken     bool         // guarded by mu: a poke is pending
	waiting   []chan error // guarded by mu: callers that wait for the next round
	reportErr error        // guarded by mu: why the last report is not in the store
	// stalled is when the item's removal began to fail without progress, or zero. Guarded by mu.
	stalled time.Time
}

// Turn is the lock that allows one job per item. It outlives the record, so that an item
// recreated under the same name waits for the old job.
type Turn chan struct{}

// NewTurn returns an unlocked Turn.
func NewTurn() Turn { return make(Turn, 1) }

// Take acquires the turn and returns a function that releases it.
func (t Turn) Take(ctx context.Context) (end func(), err error) {
	select {
	case t <- struct{}{}:
		if ctx.Err() != nil { // select may pick this case even though ctx has ended
			<-t
			return nil, ctx.Err()
		}
		return func() { <-t }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// NewRecord returns a record whose rounds hold turn.
func NewRecord(turn Turn) *Record { return &Record{turn: turn} }

// Close fails all waiting callers with err.
func (r *Record) Close(err error) { answer(r.takeWaiting(), err) }

// Poke requests a round without blocking. Pending pokes are coalesced.
func (r *Record) Poke() {
	r.mu.Lock()
	wake, woken := r.wake, r.woken
	r.woken = true
	r.mu.Unlock()
	if wake != nil && !woken {
		wake()
	}
}

// Round requests a new round. The channel receives exactly one value: the round's error,
// after its report is stored.
func (r *Record) Round() <-chan error {
	ch := make(chan error, 1)
	r.mu.Lock()
	r.waiting = append(r.waiting, ch)
	r.mu.Unlock()
	r.Poke()
	return ch
}

func (r *Record) onPoke(wake func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.wake, r.woken = wake, false
}

// clearPoke clears the pending poke.
func (r *Record) clearPoke() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.woken = false
}

func (r *Record) takeWaiting() []chan error {
	r.mu.Lock()
	defer r.mu.Unlock()
	waiting := r.waiting
	r.waiting = nil
	return waiting
}

func answer(waiting []chan error, err error) {
	for _, ch := range waiting {
		ch <- err
	}
}

func (r *Record) recordReport(reportErr error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.reportErr = reportErr
}

// Untold returns the reason why the last report was not stored, or nil.
func (r *Record) Untold() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.reportErr
}

// stuckAfter is how long a removal may make no progress before it is a problem.
const stuckAfter = 5 * time.Minute

// NoteRemoval records whether an attempt to remove the item has made progress.
func (r *Record) NoteRemoval(hasAdvanced bool) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if hasAdvanced {
		r.stalled = time.Time{}
	} else if r.stalled.IsZero() {
		r.stalled = time.Now()
	}
}

// IsRemovalStuck reports whether the attempts have made no progress for minutes.
func (r *Record) IsRemovalStuck() bool {
	r.mu.Lock()
	defer r.mu.Unlock()

	return !r.stalled.IsZero() && time.Since(r.stalled) >= stuckAfter
}
