package objects

import (
	"context"
	"errors"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/replicawait"
)

// parallelDeletes is how many objects DeleteMany deletes at a time, if each needs a call of its own.
const parallelDeletes = 4

// DeleteMany deletes objects, and returns for each key what Delete would: nil, ErrNotFound or another error.
// Equal keys share their result. err is the first of those errors that is not about a missing object.
//
// It is not atomic. A persistent instance deletes up to 200 objects in a transaction, and one request to an agent
// has up to MaxPage keys. A key that cannot be deleted does not affect the others. After an error that concerns
// all keys, such as ErrUnavailable, the remaining ones are not tried and get an error too.
// A delete whose answer is lost gets ErrOutcomeUnknown, and is not repeated.
func (s *Store) DeleteMany(ctx context.Context, keys []Key) (results []error, err error) {
	d := &deletion{results: make(map[Key]error, len(keys))}
	backend, err := s.space(ctx)
	if err != nil {
		return slices.Repeat([]error{err}, len(keys)), err
	}

	for page := range slices.Chunk(keys, MaxPage) {
		d.deletePage(ctx, backend, page)
	}

	results = make([]error, len(keys))
	for i, key := range keys {
		results[i] = d.results[key]
		if err == nil && !(errors.Is(results[i], wire.ErrNotFound) && isMissingKey(results[i])) {
			err = results[i]
		}
	}
	return results, err
}

// deletion is the state of one DeleteMany.
type deletion struct {
	mu      sync.Mutex
	results map[Key]error // guarded by mu
	untried error         // guarded by mu: the result of all further keys, or nil
}

func (d *deletion) deletePage(ctx context.Context, backend Backend, page []Key) {
	keys := slices.Compact(slices.Sorted(slices.Values(page)))
	for _, key := range keys {
		if err := key.Validate(); err != nil {
			d.note(key, err)
		}
	}

	keys = slices.DeleteFunc(keys, d.isSettled)
	if len(keys) > 0 {
		for key, err := range backend.DeleteBatch(ctx, keys) {
			d.note(key, err)
		}
	}

	var singles errgroup.Group
	singles.SetLimit(parallelDeletes)
	for _, key := range slices.DeleteFunc(keys, d.isSettled) {
		singles.Go(func() error {
			if !d.isSettled(key) {
				d.note(key, backend.Delete(ctx, key, DeleteOptions{}))
			}
			return nil
		})
	}
	singles.Wait()
}

// isSettled reports whether a key has a result. It gives the key one if no further key is tried.
func (d *deletion) isSettled(key Key) bool {
	d.mu.Lock()
	defer d.mu.Unlock()

	_, hasResult := d.results[key]
	if !hasResult && d.untried != nil {
		d.results[key] = d.untried
		return true
	}
	return hasResult
}

func (d *deletion) note(key Key, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()

	d.results[key] = err
	if err == nil || isAboutKey(err) || d.untried != nil {
		return
	}

	// These two errors would say that the object may be gone.
	d.untried = err
	if errors.Is(err, wire.ErrOutcomeUnknown) || replicawait.IsUnconfirmed(err) {
		d.untried = wire.Errorf(wire.CodeUnavailable, "not deleted, because the deletion of %q was not confirmed: try again", key)
	}
}
