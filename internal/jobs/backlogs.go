package jobs

import (
	"context"
	"errors"
	"maps"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
)

const (
	// A count stands for backlogRest, or for backlogRestFactor times as long as it has taken.
	backlogRest       = 10 * time.Second
	backlogRestFactor = 10
	// backlogPatience is how long a request waits for a count. Scalers give up after about 3 s.
	backlogPatience = 2 * time.Second
	// backlogMemory is how long a count that is due still answers while the next one runs.
	backlogMemory = time.Hour
	// maxBacklogErrorRest is the longest time for which a failed count stands.
	maxBacklogErrorRest = time.Minute
)

// backlogKey has the scope, because a narrow token counts only its own objects.
type backlogKey struct {
	job   ID
	scope string
}

// backlogs lets one count of each job run at a time, and rest after it. The zero value is ready, and is
// safe for concurrent use.
type backlogs struct {
	mu    sync.Mutex
	byKey map[backlogKey]*backlogEntry // guarded by mu, with its entries
}

type backlogEntry struct {
	// latest and err are the outcome of the latest count.
	latest Backlog
	err    error
	dueAt  time.Time
	// counting is closed when the running count ends. It is nil if there is none.
	counting chan struct{}
}

// isStale is true for a failure as soon as it is due, because during an outage any name fails.
func (e *backlogEntry) isStale(now time.Time) bool {
	if e.counting != nil || now.Before(e.dueAt) {
		return false
	}
	return e.err != nil || now.Sub(e.dueAt) > backlogMemory
}

// get calls start if a count is due. That must call its argument once, with the outcome.
func (b *backlogs) get(ctx context.Context, key backlogKey, start func(done func(Backlog, error))) (Backlog, error) {
	entry, counting, isDue := b.enter(key)
	if isDue {
		began := time.Now()
		start(func(backlog Backlog, err error) { b.finish(key, time.Since(began), backlog, err) })
	}

	if counting != nil {
		select {
		case <-counting:
		case <-time.After(backlogPatience):
		case <-ctx.Done():
			return Backlog{}, ctx.Err()
		}
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	return entry.latest, entry.err
}

// enter returns the count to wait for, if any. isDue says that the caller must start it.
func (b *backlogs) enter(key backlogKey) (entry *backlogEntry, counting <-chan struct{}, isDue bool) {
	b.mu.Lock()
	defer b.mu.Unlock()

	now := time.Now()
	maps.DeleteFunc(b.byKey, func(_ backlogKey, e *backlogEntry) bool { return e.isStale(now) })
	if b.byKey == nil {
		b.byKey = map[backlogKey]*backlogEntry{}
	}
	if b.byKey[key] == nil {
		first := wire.Errorf(wire.CodeUnavailable, "the backlog of job %s is being counted: ask again", key.job.Name)
		first.RetryAfter = backlogPatience
		b.byKey[key] = &backlogEntry{err: first}
	}

	entry = b.byKey[key]
	isDue = entry.counting == nil && !now.Before(entry.dueAt)
	if isDue {
		entry.counting = make(chan struct{})
	}
	return entry, entry.counting, isDue
}

func (b *backlogs) finish(key backlogKey, took time.Duration, backlog Backlog, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	rest := max(backlogRest, backlogRestFactor*took)
	if err != nil {
		rest = min(rest, maxBacklogErrorRest)
	}

	entry := b.byKey[key]
	entry.latest, entry.err, entry.dueAt = backlog, err, time.Now().Add(rest)
	close(entry.counting)
	entry.counting = nil

	// Any name can be asked for, so only those of jobs take memory.
	if errors.Is(err, wire.ErrNotFound) || errors.Is(err, wire.ErrConflict) {
		delete(b.byKey, key)
	}
}
