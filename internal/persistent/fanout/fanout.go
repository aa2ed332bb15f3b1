// Package fanout sends one stream to several writers, and succeeds if enough of them do. A slow writer
// delays the others only briefly.
package fanout

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"time"
)

// ErrTooSlow is the failure of a writer or a call that was given up, because enough others had succeeded.
var ErrTooSlow = errors.New("it was slower than the others")

// Writer stores all of r. It must not read r before it is willing to take the stream.
type Writer func(ctx context.Context, r io.Reader) error

// Quorum says when a stream or a call has succeeded.
type Quorum struct {
	// Need is how many must succeed.
	Need int
	// Grace is how long the others may then still take, for each piece of a stream.
	Grace time.Duration
}

// Error is returned when too few have succeeded.
type Error struct {
	// Failures has the errors of those that have failed by themselves.
	Failures []error
}

func (e *Error) Error() string { return errors.Join(e.Failures...).Error() }

// Write sends r to all writers, through buffer, and returns the indexes of those that have stored it.
// It reads nothing before enough of them have begun to read. It does not wait for a writer that it has
// given up, because a disk may hang. That writer gets an error from its next read.
//
// Errors: *Error, and those of r and ctx.
func (q Quorum) Write(ctx context.Context, r io.Reader, buffer []byte, writers []Writer) (stored []int, err error) {
	lanes := make([]*lane, len(writers))
	for i, write := range writers {
		lanes[i] = start(ctx, i, write)
		defer lanes[i].drop(ErrTooSlow)
	}

	group := &group{Quorum: q, lanes: lanes}
	if err := group.await(ctx, (*lane).awaitFirstRead); err != nil {
		return nil, err
	}

	for {
		n, readErr := r.Read(buffer)
		if readErr != nil && readErr != io.EOF {
			return nil, readErr
		}

		if n > 0 {
			if err := group.await(ctx, func(l *lane) error { return l.send(buffer[:n]) }); err != nil {
				return nil, err
			}
		}
		if readErr == io.EOF {
			return group.finish(ctx)
		}
	}
}

// Call runs all calls at once. Like Write, it does not wait for one that it has given up.
//
// Errors: *Error, and that of ctx.
func (q Quorum) Call(ctx context.Context, calls []func(context.Context) error) error {
	group := &group{Quorum: q}
	for i, call := range calls {
		l := start(ctx, i, func(ctx context.Context, _ io.Reader) error { return call(ctx) })
		defer l.drop(ErrTooSlow)
		group.lanes = append(group.lanes, l)
	}

	_, err := group.finish(ctx)
	return err
}

// group has the lanes that have succeeded so far.
type group struct {
	Quorum
	lanes    []*lane
	failures []error
}

// await takes one step in all lanes at once, and keeps those that succeed in time. A step must return
// when its lane is dropped.
func (g *group) await(ctx context.Context, step func(*lane) error) error {
	type result struct {
		lane *lane
		err  error
	}
	results := make(chan result, len(g.lanes))

	var steps sync.WaitGroup
	defer steps.Wait()
	for _, l := range g.lanes {
		steps.Go(func() { results <- result{l, step(l)} })
	}

	var passed []*lane
	var late <-chan time.Time
	for left := len(g.lanes); left > 0 && len(passed)+left >= g.Need; left-- {
		select {
		case r := <-results:
			if r.err == nil {
				passed = append(passed, r.lane)
			} else {
				g.failures = append(g.failures, r.err)
			}
		case <-late:
			left = 0
		}

		if len(passed) == g.Need && late == nil {
			late = time.After(g.Grace)
		}
	}

	for _, l := range g.lanes {
		if !slices.Contains(passed, l) {
			l.drop(ErrTooSlow)
		}
	}
	g.lanes = passed

	if len(passed) >= g.Need {
		return nil
	} else if ctx.Err() != nil {
		return ctx.Err()
	}
	return &Error{Failures: g.failures}
}

func (g *group) finish(ctx context.Context) (stored []int, err error) {
	if err := g.await(ctx, (*lane).awaitEnd); err != nil {
		return nil, err
	}

	for _, l := range g.lanes {
		stored = append(stored, l.index)
	}
	slices.Sort(stored)
	return stored, nil
}
