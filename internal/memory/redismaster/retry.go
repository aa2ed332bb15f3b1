package redismaster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/memory/resp"
)

// Backoff between attempts. The first pause is enough to reconnect. The longest limits the
// load that 1,000 clients put on a cluster without a master.
const (
	firstPause = 10 * time.Millisecond
	maxPause   = 500 * time.Millisecond
)

// finalError marks an error that must not be retried.
type finalError struct{ error }

func (f finalError) Unwrap() error { return f.error }

// Final marks err as an error that [Client.Do] must not retry. The connection stays usable.
func Final(err error) error { return finalError{err} }

// IsFinal reports whether err was marked by [Final].
func IsFinal(err error) bool {
	_, ok := errors.AsType[finalError](err)
	return ok
}

// retry calls f until it succeeds, returns a final error, or RetryFor has passed since its
// first failure.
func (c *Client) retry(ctx context.Context, f func() error) error {
	var pause retry.Backoff
	var deadline time.Time
	for {
		err := f()
		if err == nil {
			return nil
		}
		if end, ok := errors.AsType[finalError](err); ok {
			return end.error
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if deadline.IsZero() {
			pause, deadline = retry.NewBackoff(firstPause, maxPause), time.Now().Add(c.cfg.RetryFor)
		}
		wait := pause.NextBackOff()
		if _, closed := c.currentLink(); closed != nil || time.Now().Add(wait).After(deadline) {
			return fmt.Errorf("cluster %q: %w", c.name, WithCode(wire.CodeUnavailable, "the master is unavailable", err))
		}
		c.log.Debug("retrying", "after", wait, "err", err)
		if !retry.Sleep(ctx, wait) {
			return ctx.Err()
		}
	}
}

// WithCode wraps err with a code, which takes precedence over any code in its chain.
func WithCode(code wire.Code, op string, err error) error {
	return fmt.Errorf("%w: %w", wire.Errorf(code, "%s", op), err)
}

// Do runs op on a connection to the master. It retries if op was certainly not executed.
// If repeatable is set, it also retries when op may have been executed.
func (c *Client) Do(ctx context.Context, repeatable bool, op func(*Conn) error) error {
	return c.retry(ctx, func() error {
		l, err := c.master(ctx)
		if err != nil {
			return classifyAuth(err)
		}
		cn, err := l.get(ctx)
		if err != nil {
			if ctx.Err() == nil {
				c.drop(l)
			}
			return classifyAuth(err)
		}
		panicked := true
		defer func() {
			if panicked { // a caller that recovers must not lose a place in the pool
				l.put(cn, false)
			}
		}()
		err = op(cn)
		panicked = false
		return c.endAttempt(ctx, l, cn, repeatable, err)
	})
}

// endAttempt returns the connection to the pool and marks err as final unless a retry is
// safe.
func (c *Client) endAttempt(ctx context.Context, l *link, cn *Conn, repeatable bool, err error) error {
	if err == nil {
		l.put(cn, true)
		return nil
	}
	if IsFinal(err) || resp.CodeOf(err) != "" {
		l.put(cn, true)
		if isNotMaster(err) {
			c.drop(l)
		}
		return classifyReply(err)
	}
	sent := cn.Sent()
	l.put(cn, false)
	if ctx.Err() != nil {
		err = errors.Join(err, ctx.Err())
	} else {
		c.drop(l)
	}
	if sent && !repeatable {
		return Final(WithCode(wire.CodeOutcomeUnknown, "the operation may or may not have been applied", err))
	}
	return err
}

// isNotMaster reports whether the server replied that it cannot act as master.
func isNotMaster(err error) bool {
	switch resp.CodeOf(err) {
	case "READONLY", "MASTERDOWN", "LOADING":
		return true
	}
	return false
}

// classifyReply returns retryable error replies unchanged; their commands were not
// executed. It marks all others as final and gives them a code.
func classifyReply(err error) error {
	switch code := resp.CodeOf(err); code {
	case "":
		return err
	case "READONLY", "MASTERDOWN", "LOADING", "NOREPLICAS", "BUSY", "TRYAGAIN", "MISCONF":
		return err
	case "OOM":
		return Final(WithCode(wire.CodeOverloaded, "the cluster is full", err))
	}
	if err := classifyAuth(err); IsFinal(err) {
		return err
	}
	return Final(WithCode(wire.CodeInternal, "Redis rejected the command", err))
}

// classifyAuth marks authentication errors as final and returns other errors unchanged.
func classifyAuth(err error) error {
	switch resp.CodeOf(err) {
	case "NOAUTH", "WRONGPASS", "NOPERM":
		return Final(WithCode(wire.CodeForbidden, "the password is not accepted", err))
	}
	return err
}

// DoTracked is like Do, but tracks attempts that were sent and got no reply. If the call
// then ends with ErrUnavailable or because ctx ended, it returns ErrOutcomeUnknown
// instead.
func (c *Client) DoTracked(ctx context.Context, repeatable bool, op func(*Conn) error) error {
	return c.doTracked(ctx, repeatable, StallTimeout, op)
}

// doTracked lets the master be silent for up to stall.
func (c *Client) doTracked(ctx context.Context, repeatable bool, stall time.Duration, op func(*Conn) error) error {
	uncertain := false
	err := c.Do(ctx, repeatable, func(cn *Conn) error {
		end := cn.Within(ctx, stall)
		err := op(cn)
		if !end() {
			cn.Broken = true
		}
		if err != nil && resp.CodeOf(err) == "" && cn.Sent() && !IsFinal(err) {
			uncertain = true
		}
		return err
	})
	if uncertain && (errors.Is(err, wire.ErrUnavailable) || ctx.Err() != nil) {
		err = WithCode(wire.CodeOutcomeUnknown, "the operation may or may not have been applied", err)
	}
	return err
}
