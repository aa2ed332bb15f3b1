// Package hang keeps a disk or a mount that hangs from holding its callers. Nothing can interrupt a system
// call to such a disk, so each call gets a goroutine that its caller can abandon. Nobody waits for that goroutine.
package hang

import (
	"context"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"
)

// ErrStalled is returned when a call has made no progress for the limit of its Guard.
var ErrStalled = errors.New("the call has stalled")

// Guard watches the calls to one disk or origin. It is safe for concurrent use.
type Guard struct {
	Limit time.Duration
	// CanInterrupt is true if a call ends with its context. Hangs is then always false.
	CanInterrupt bool

	stuck atomic.Int32 // the calls that have exceeded the limit, and have not returned
}

// Hangs reports whether a call has exceeded the limit, and has not returned. Each further call would
// probably block a thread too.
func (g *Guard) Hangs() bool { return g.stuck.Load() > 0 }

// Watch measures the time that a call waits for its disk.
type Watch struct {
	timer *time.Timer
	limit time.Duration
}

// NewWatch returns a Watch that calls stalled after the limit. A guarded call gets its Watch from the Guard.
func NewWatch(limit time.Duration, stalled func()) *Watch {
	return &Watch{timer: time.AfterFunc(limit, stalled), limit: limit}
}

// Progress says that the disk has answered.
func (w *Watch) Progress() { w.timer.Reset(w.limit) }

// Aside runs f, which waits for something other than the disk.
func (w *Watch) Aside(f func() error) error {
	w.timer.Stop()
	defer w.Progress()
	return f()
}

// outcome is what a guarded call has returned.
type outcome[T any] struct {
	result T
	err    error
}

// Call returns when f does, when ctx ends, or when f has made no progress for the limit. So f may outlive
// this call, and must share no variable with its caller. A result that comes too late is closed, if it is an io.Closer.
//
// Errors: ErrStalled, ctx's, and f's.
func (g *Guard) Call[T any](ctx context.Context, f func(context.Context, *Watch) (T, error)) (none T, err error) {
	call, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	done := make(chan outcome[T])

	go func() {
		var o outcome[T]
		g.run(cancel, func(w *Watch) { o.result, o.err = f(call, w) })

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
		if o.err == nil || context.Cause(call) != ErrStalled {
			return o.result, o.err
		}
	case <-call.Done():
	}

	if context.Cause(call) == ErrStalled {
		return none, ErrStalled
	}
	return none, ctx.Err()
}

// Do is like Call, for a function without a result. Only after a success may the caller read what f has written.
//
// Errors: ErrStalled, and ctx's.
func (g *Guard) Do(ctx context.Context, f func()) error {
	_, err := g.Call(ctx, func(context.Context, *Watch) (struct{}, error) {
		f()
		return struct{}{}, nil
	})
	return err
}

// run calls f. It goes on watching after the caller has left.
func (g *Guard) run(cancel context.CancelCauseFunc, f func(*Watch)) {
	var verdict sync.Once // either the call is stuck, or it has returned in time
	isStuck := false
	w := NewWatch(g.Limit, func() {
		verdict.Do(func() {
			isStuck = !g.CanInterrupt
			if isStuck {
				g.stuck.Add(1)
			}
			cancel(ErrStalled)
		})
	})

	f(w)

	w.timer.Stop()
	verdict.Do(func() {})
	if isStuck {
		g.stuck.Add(-1)
	}
}
