package sqlstore

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/persistent/sqlconn"
)

// A transaction is tried up to maxTries times, with doubling pauses that total under a
// second. An unavailable database is retried for longer; see Config.Patience.
const (
	maxTries   = 8
	firstPause = 5 * time.Millisecond
	maxPause   = 250 * time.Millisecond
)

// commitTimeout is how long a commit may continue after the caller's deadline. A late
// result is better than an interrupted commit.
const commitTimeout = 15 * time.Second

// waitFunc reports whether the caller still waits for an unavailable database.
type waitFunc func() bool

// keepWaiting returns a function that is true until ctx ends, but at most for Config.Patience
// if ctx has no deadline.
func (b *Backend) keepWaiting(ctx context.Context) waitFunc {
	_, bounded := ctx.Deadline()
	end := time.Now().Add(b.waitLimit)
	return func() bool { return ctx.Err() == nil && (bounded || time.Now().Before(end)) }
}

// commitContext returns the context for a commit, which outlives ctx.
func (b *Backend) commitContext(ctx context.Context) (context.Context, context.CancelFunc) {
	until, bounded := ctx.Deadline()
	if !bounded {
		until = time.Now().Add(b.waitLimit)
	}
	return context.WithDeadline(context.WithoutCancel(ctx), until.Add(commitTimeout))
}

// withRetries runs the idempotent f until it succeeds, fails permanently or runs out of
// attempts.
func (b *Backend) withRetries(ctx context.Context, op string, f func(context.Context) error) error {
	return b.retry(ctx, b.keepWaiting(ctx), op, f)
}

func (b *Backend) retry(ctx context.Context, waits waitFunc, op string, f func(context.Context) error) error {
	var last error
	start := time.Now()
	pause := retry.NewBackoff(firstPause, maxPause)
	pause.Multiplier = 2
	for try := 1; ; try++ {
		began := time.Now()
		err := f(ctx)
		if err == nil {
			return nil
		}
		if ctx.Err() != nil {
			return contextError(ctx, last)
		}

		// An attempt on a frozen database lasts a whole timeout, so maxTries of them would take minutes.
		isSilent := b.gotNoAnswer(err, time.Since(began)) && time.Since(start) >= min(b.waitLimit, dialTimeout)
		hasTriedEnough := try >= maxTries || isSilent
		kind, result := classify(err)
		b.notePage(result)
		if b.awaitsStandby(result) && waits() && retry.Sleep(ctx, standbyPause) {
			continue
		}
		if kind == final || (hasTriedEnough && !(errors.Is(result, wire.ErrUnavailable) && waits())) {
			return result
		}

		last = result
		b.log.Debug("trying again", "what", op, "try", try, "error", err)
		if !pause.Sleep(ctx) {
			return contextError(ctx, last)
		}
	}
}

// gotNoAnswer reports whether an attempt has found no server, or has timed out. The driver has one error for
// a timeout and for a broken connection. One that breaks sooner may mean a failover, which a retry survives.
func (b *Backend) gotNoAnswer(err error, took time.Duration) bool {
	return isDialError(err) || (sqlconn.IsConnectionError(err) && took >= b.answerLimit)
}

// contextError returns ctx's error, combined with the last error before it.
func contextError(ctx context.Context, last error) error {
	_, err := classify(ctx.Err())
	if last == nil {
		return err
	}
	return fmt.Errorf("%w: %w", err, last)
}

// inSnapshot runs f on one state of the database, with retries. f must only read. The isolation level is
// explicit, because a server may have another default.
func (b *Backend) inSnapshot(ctx context.Context, op string, f func(ctx context.Context, snapshot querier) error) error {
	return b.withRetries(ctx, op, func(ctx context.Context) error {
		snapshot, err := b.db.BeginTx(ctx, &sql.TxOptions{Isolation: sql.LevelRepeatableRead})
		if err != nil {
			return err
		}
		defer snapshot.Rollback()

		return f(ctx, snapshot)
	})
}

// inTx runs f in a transaction, with retries. If uncertain is true, an earlier attempt may
// have committed; f must check that and must not apply its change twice. A *wire.Error
// from f stops the retries.
func (b *Backend) inTx(ctx context.Context, waits waitFunc, op string, f func(ctx context.Context, tx *sql.Tx, uncertain bool) error) error {
	return b.resumeTx(ctx, waits, op, false, f)
}

// resumeTx is like inTx, for a change that may have been committed before if uncertain is true.
func (b *Backend) resumeTx(ctx context.Context, waits waitFunc, op string, uncertain bool, f func(ctx context.Context, tx *sql.Tx, uncertain bool) error) error {
	err := b.retry(ctx, waits, op, func(ctx context.Context) error {
		tx, err := b.db.BeginTx(ctx, nil)
		if err != nil {
			return err
		}
		if err := f(ctx, tx, uncertain); err != nil {
			if lost := tx.Rollback(); b.embedded != nil && errors.As(lost, new(*wire.Error)) {
				return lost // see File
			}
			return err
		}
		err = tx.Commit()
		if err != nil {
			uncertain = uncertain || isUncertain(err)
		}
		return err
	})
	if err != nil && uncertain {
		return wire.Errorf(wire.CodeOutcomeUnknown, "%s: the change may or may not have been applied: %v", op, err)
	}
	return err
}

// isUncertain reports whether a COMMIT that ended with err may have happened.
func isUncertain(err error) bool {
	kind, result := classify(err)
	switch wire.CodeOf(result) {
	case wire.CodeInternal, wire.CodeTimeout:
		return true
	}
	return kind == unknown
}
