package links

import (
	"context"
	"io"
	"maps"
	"sync"
	"time"

	"github.com/framedb/framedb/internal/lib/hang"
	"github.com/framedb/framedb/internal/persistent/s3client"
)

// maxCalls bounds the calls to one origin that run at once. Each may block a thread for ever.
const maxCalls = 64

// guard keeps an origin that hangs from holding its callers, and bounds the calls to it.
type guard struct {
	hang.Guard
	what  string // names the origin in errors
	slots chan struct{}
}

// guards has a guard for each origin that is in use.
type guards struct {
	limit        time.Duration
	canInterrupt bool

	mu     sync.Mutex
	byName map[string]*guard // guarded by mu
}

func (g *guards) of(what string) *guard {
	g.mu.Lock()
	defer g.mu.Unlock()

	if g.byName == nil {
		g.byName = map[string]*guard{}
	}
	if g.byName[what] == nil {
		calls := maxCalls
		if g.canInterrupt { // such a call blocks no thread
			calls = s3client.MaxReads
		}
		g.byName[what] = &guard{what: what, Guard: hang.Guard{Limit: g.limit, CanInterrupt: g.canInterrupt}, slots: make(chan struct{}, calls)}
	}
	return g.byName[what]
}

// forgetIdle bounds the memory, because each refused link has had a guard too.
func (g *guards) forgetIdle() {
	g.mu.Lock()
	defer g.mu.Unlock()

	maps.DeleteFunc(g.byName, func(_ string, g *guard) bool { return len(g.slots) == 0 })
}

func (g *guard) errStalled() error {
	return unavailable("%s has not answered for %v: check its mount and its server", g.what, g.Limit)
}

// guarded is like hang.Guard.Call. It waits for a slot first, and fails at once while the origin hangs.
//
// Errors: ErrUnavailable, ctx's, and f's.
func guarded[T any](ctx context.Context, g *guard, f func(context.Context, *hang.Watch) (T, error)) (none T, err error) {
	if err := g.acquire(ctx); err != nil {
		return none, err
	}

	result, err := g.Call(ctx, func(ctx context.Context, w *hang.Watch) (T, error) {
		defer func() { <-g.slots }()
		return f(ctx, w)
	})
	if err == hang.ErrStalled {
		return none, g.errStalled()
	}
	return result, err
}

func (g *guard) acquire(ctx context.Context) error {
	if g.Hangs() {
		return g.errStalled()
	}

	select {
	case g.slots <- struct{}{}:
		return nil
	default:
	}

	select {
	case g.slots <- struct{}{}:
		return nil
	case <-time.After(g.Limit):
		return g.errStalled()
	case <-ctx.Done():
		return ctx.Err()
	}
}

// close closes what a guarded call has opened. On some file systems, even that waits for the server.
func (g *guard) close(c io.Closer) {
	if g.Hangs() {
		go c.Close()
		return
	}

	// A close that hangs fails no other call, so it has a guard of its own.
	own := hang.Guard{Limit: g.Limit}
	_ = own.Do(context.Background(), func() { c.Close() })
}
