package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
)

// The default and maximum number of concurrent transfers.
const (
	DefaultParallel = 4
	MaxParallel     = 64
)

func checkParallel(n int) (int, error) {
	switch {
	case n == 0:
		return DefaultParallel, nil
	case n < 0 || n > MaxParallel:
		return 0, invalid("parallel", "give 1 to %d, or 0 for %d", MaxParallel, DefaultParallel)
	}
	return n, nil
}

// each calls do for every item that feed sends, up to n at a time. It stops when a call
// fails, waits for all calls and returns the first error.
func each[T any](ctx context.Context, n int, feed func(send func(T) error) error, do func(context.Context, T) error) error {
	calls, running := errgroup.WithContext(ctx)
	calls.SetLimit(n)
	fed := feed(func(item T) error {
		if running.Err() == nil {
			calls.Go(func() error { return do(running, item) })
		}
		return context.Cause(running)
	})
	failed := calls.Wait()
	return cmp.Or(context.Cause(ctx), failed, fed)
}

// objectTries limits the attempts to transfer one object.
const objectTries = 6

// withRetries calls f up to objectTries times, with backoff, while it returns transient
// errors.
func withRetries(ctx context.Context, f func() error) error {
	pause := retry.NewBackoff(100*time.Millisecond, 4*time.Second)
	for try := 1; ; try++ {
		if err := f(); err == nil || !transient(err) || try == objectTries {
			return err
		}
		if !pause.Sleep(ctx) {
			return context.Cause(ctx)
		}
	}
}

// transient reports whether a retry may help.
func transient(err error) bool {
	switch wire.CodeOf(err) {
	case wire.CodeUnavailable, wire.CodeOverloaded, wire.CodeOutcomeUnknown, wire.CodeConflict, wire.CodeChecksum:
		return wire.AsError(err).Field == "" // the S3 client has already retried its errors
	}
	return false
}

// withTimeoutCode adds wire.CodeTimeout to a context's deadline error.
func withTimeoutCode(err error) error {
	var known *wire.Error
	if errors.Is(err, context.DeadlineExceeded) && !errors.As(err, &known) {
		return fmt.Errorf("%w: %w", wire.Errorf(wire.CodeTimeout, "timed out"), err)
	}
	return err
}

func objectError(key objects.Key, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("object %q: %w", key, err)
}
