package cache

import (
	"context"
	"errors"
	"sync"
	"time"
)

const (
	// maxVerifications and MaxFetches are how many run at once. Further ones wait.
	maxVerifications, MaxFetches = 16, 128
	// linger is how long a flight goes on while nobody waits for it, so that a program can ask again.
	linger = 5 * time.Second
)

// errPending is returned when a caller's patience ends before its flight.
var errPending = errors.New("the file is not ready yet")

// flights lets concurrent requests share one piece of work, which none of them owns.
type flights struct {
	slots   chan struct{}
	running sync.WaitGroup

	mu     sync.Mutex
	byKey  map[any]*flight // guarded by mu
	closed bool            // guarded by mu
}

type flight struct {
	cancel context.CancelFunc
	done   chan struct{}
	err    error // set before done is closed

	waiters int         // guarded by the mu of flights
	idle    *time.Timer // cancels the flight; guarded by the mu of flights
}

func newFlights(limit int) *flights {
	return &flights{slots: make(chan struct{}, limit), byKey: map[any]*flight{}}
}

// do starts work unless a flight has this key, and waits for the flight's result. patience may be nil.
//
// Errors: errPending, ctx's, and work's.
func (g *flights) do(ctx context.Context, patience <-chan struct{}, key any, work func(context.Context) error) error {
	f := g.join(key, work)
	if f == nil {
		return context.Canceled
	}
	defer g.leave(f)

	select {
	case <-f.done:
		return f.err
	case <-patience:
		return errPending
	case <-ctx.Done():
		return ctx.Err()
	}
}

// join returns nil after close.
func (g *flights) join(key any, work func(context.Context) error) *flight {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed {
		return nil
	}

	f := g.byKey[key]
	if f == nil {
		ctx, cancel := context.WithCancel(context.Background())
		f = &flight{cancel: cancel, done: make(chan struct{})}
		g.byKey[key] = f
		g.running.Go(func() { g.run(ctx, key, f, work) })
	}

	f.waiters++
	if f.idle != nil {
		f.idle.Stop()
	}
	return f
}

func (g *flights) run(ctx context.Context, key any, f *flight, work func(context.Context) error) {
	select {
	case g.slots <- struct{}{}:
		f.err = work(ctx)
		<-g.slots
	case <-ctx.Done():
		f.err = ctx.Err()
	}
	f.cancel()

	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.byKey, key)
	close(f.done)
}

func (g *flights) leave(f *flight) {
	g.mu.Lock()
	defer g.mu.Unlock()

	f.waiters--
	select {
	case <-f.done:
	default:
		if f.waiters == 0 {
			f.idle = time.AfterFunc(linger, f.cancel)
		}
	}
}

// close cancels all flights, and waits for them.
func (g *flights) close() {
	g.mu.Lock()
	g.closed = true
	for _, f := range g.byKey {
		f.cancel()
	}
	g.mu.Unlock()

	g.running.Wait()
}
