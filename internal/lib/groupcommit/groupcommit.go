// Package groupcommit lets concurrent writers share a sync. It adds no delay: the first writer
// syncs at once, and all who arrive meanwhile share the next sync.
package groupcommit

import (
	"context"
	"sync"
)

// Queue forms the groups. It has no goroutine, because the first caller of a group commits for all.
// The zero value is ready for use.
type Queue[T any] struct {
	mu     sync.Mutex
	latest map[string]*group[T] // by key, until it is done; guarded by mu
}

type group[T any] struct {
	items    []T  // guarded by Queue.mu
	isClosed bool // guarded by Queue.mu

	done        chan struct{} // closed when the fields below are final
	err         error
	isAbandoned bool // the first caller's context has ended
}

// Do returns the result of a commit that includes item, and that began after Do was called.
// All callers with the same key must pass equivalent functions.
//
// Errors: commit's, and ctx's. After the latter, item may still be committed.
func (q *Queue[T]) Do(ctx context.Context, key string, item T, commit func([]T) error) error {
	for {
		g, latest := q.join(key, item)
		if g != latest {
			return q.lead(ctx, key, g, latest, commit)
		}

		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-g.done:
		}
		if !g.isAbandoned {
			return g.err
		}
	}
}

// join adds item to the key's latest group, or to a new group if the latest is nil or closed.
func (q *Queue[T]) join(key string, item T) (joined, latest *group[T]) {
	q.mu.Lock()
	defer q.mu.Unlock()

	if q.latest == nil {
		q.latest = map[string]*group[T]{}
	}
	latest = q.latest[key]
	if latest == nil || latest.isClosed {
		q.latest[key] = &group[T]{done: make(chan struct{})}
	}

	joined = q.latest[key]
	joined.items = append(joined.items, item)
	return joined, latest
}

func (q *Queue[T]) lead(ctx context.Context, key string, g, previous *group[T], commit func([]T) error) error {
	g.isAbandoned = true // unless commit returns in time
	defer q.finish(key, g)

	if previous != nil {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-previous.done:
		}
	}

	q.mu.Lock()
	g.isClosed = true
	q.mu.Unlock()

	g.err = commit(g.items)
	g.isAbandoned = ctx.Err() != nil
	return g.err
}

func (q *Queue[T]) finish(key string, g *group[T]) {
	q.mu.Lock()
	defer q.mu.Unlock()

	if q.latest[key] == g {
		delete(q.latest, key)
	}
	close(g.done)
}
