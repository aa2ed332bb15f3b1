package links

import (
	"context"
	"errors"
	"io"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/internal/persistent/s3client"
)

// maxCalls bounds the calls to one origin that run at once. Each may block a thread for ever.
const maxCalls = 64

// guard keeps an origin that hangs from holding its callers. No system call on a dead mount can be
// interrupted, so each call gets a goroutine that its caller can abandon.
type guard struct {
	what  string // names the origin in errors
	limit time.Duration
	slots chan struct{}
	// stuck counts the calls that have exceeded the limit, and have not returned. New calls then fail at once.
	stuck atomic.Int32
	// canInterrupt is true if a call ends with its context. None is then stuck, and fails no other.
	canInterrupt bool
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
		g.byName[what] = &guard{what: what, limit: g.limit, canInterrupt: g.canInterrupt, slots: make(chan struct{}, calls)}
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
	return unavailable("%s has not answered for %v: check its mount and its server", g.what, g.limit)
}

// watch measures the time that a call waits for its origin.
type watch struct {
	timer *time.Timer
	limit time.Duration
}

// progress says that the origin has answered.
func (w *watch) progress() { w.timer.Reset(w.limit) }

// aside runs f, which waits for something other than the origin.
func (w *watch) aside(f func() error) error {
	w.timer.Stop()
	defer w.progress()
	return f()
}

var errStalled = errors.New("the origin has stalled")

// outcome is what a guarded call has returned.
type outcome[T any] struct {
	result T
	err    error
}

// guarded returns when f does, when ctx ends, or when f has made no progress for the guard's limit. So f
// may outlive this call, and must share no variable with its caller. A result that comes too late is
// closed, if it is an io.Closer.
//
// Errors: ErrUnavailable, ctx's, and f's.
func guarded[T any](ctx context.Context, g *guard, f func(context.Context, *watch) (T, error)) (none T, err error) {
	if err := g.acquire(ctx); err != nil {
		return none, err
	}

	call, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	done := make(chan outcome[T])

	go func() {
		var o outcome[T]
		g.run(cancel, func(w *watch) { o.result, o.err = f(call, w) })

		select {
		case done <- o:
		case <-call.Done():
			if closer, isCloser := any(o.result).(io.Closer); isCloser && o.err == nil {
				closer.Close()
			}
		}
	}()

	select {
	case o := <-done:
		if o.err == nil || context.Cause(call) != errStalled {
			return o.result, o.err
		}
	case <-call.Done():
	}

	if context.Cause(call) == errStalled {
		return none, g.errStalled()
	}
	return none, ctx.Err()
}

func (g *guard) acquire(ctx context.Context) error {
	if g.stuck.Load() > 0 {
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
	case <-time.After(g.limit):
		return g.errStalled()
	case <-ctx.Done():
		return ctx.Err()
	}
}

// run calls f in an acquired slot. It goes on watching after the caller has left.
func (g *guard) run(cancel context.CancelCauseFunc, f func(*watch)) {
	defer func() { <-g.slots }()

	var verdict sync.Once // either the call is stuck, or it has returned in time
	isStuck := false
	w := &watch{limit: g.limit}
	w.timer = time.AfterFunc(g.limit, func() {
		verdict.Do(func() {
			isStuck = !g.canInterrupt
			if isStuck {
				g.stuck.Add(1)
			}
			cancel(errStalled)
		})
	})

	f(w)

	w.timer.Stop()
	verdict.Do(func() {})
	if isStuck {
		g.stuck.Add(-1)
	}
}

// close closes what a guarded call has opened. On some file systems, even that waits for the server.
func (g *guard) close(c io.Closer) {
	if g.stuck.Load() > 0 {
		go c.Close()
		return
	}

	closed := make(chan struct{})
	go func() {
		defer close(closed)
		c.Close()
	}()

	select {
	case <-closed:
	case <-time.After(g.limit):
	}
}
