package sqlstore

import (
	"context"
	"database/sql"
	"fmt"
	"strings"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// A put that has lost the answer to its COMMIT may find its key unused. Either the commit has failed, or
// the object was deleted since. So each deletion leaves a trace: a row of framedb_uploads with dead = 2,
// which has a hash in place of a version. The hash is of the key and of the time at which the object was
// created, which a replacement keeps. So the put finds the end of its own object, and no earlier one.

const (
	// traceLife is the age at which the sweep deletes a trace.
	traceLife = 2 * time.Minute
	// traceTrust is how long a put relies on traces. The rest of traceLife allows for the clocks of two servers.
	traceTrust = time.Minute
	// sweepTraces is how many traces one statement deletes.
	sweepTraces = 256
)

// traceOf takes 0 for the time of an object whose metadata cannot be read.
func (b *Backend) traceOf(key objects.Key, created int64) []byte {
	sum := objects.SumOf(fmt.Appendf(nil, "%s/%d/%s", b.tables.metadata, created, key))
	return sum[:]
}

// leaveTrace belongs into each transaction that deletes the object, or drops the time of its creation.
func (h *lockedKey) leaveTrace(ctx context.Context) error {
	if !h.exists() && !h.damaged {
		return nil
	}
	return h.b.leaveTraces(ctx, h.tx, h.now, h.b.traceOf(h.key, h.created))
}

func (b *Backend) leaveTraces(ctx context.Context, tx *sql.Tx, now int64, traces ...[]byte) error {
	if b.leavesCommonTrace() {
		_, err := tx.ExecContext(ctx, upsertCommonTrace, now)
		return err
	}

	var args []any
	for _, trace := range traces {
		args = append(args, trace, now)
	}

	if len(traces) == 1 {
		_, err := tx.StmtContext(ctx, b.stmt.trace).ExecContext(ctx, args...)
		return err
	}
	_, err := tx.ExecContext(ctx, b.insertTraces(len(traces)), args...)
	return err
}

func (b *Backend) insertTraces(n int) string {
	return "INSERT INTO framedb_uploads (version, dead, touched) VALUES (?, 2, ?)" + strings.Repeat(", (?, 2, ?)", n-1) +
		b.dialect.orReplace("touched")
}

// checkNotDeleted returns ErrOutcomeUnknown if a put that began at some time may have stored an object
// that is gone again. The transaction must have locked the key.
func (b *Backend) checkNotDeleted(ctx context.Context, tx *sql.Tx, key objects.Key, m *meta, began time.Time) error {
	possible := []any{b.traceOf(key, 0)}
	for _, created := range m.attempts {
		possible = append(possible, b.traceOf(key, created))
	}

	var traces int
	query := "SELECT COUNT(*) FROM framedb_uploads WHERE version " + inList(possible) + b.dialect.forUpdate
	if err := tx.QueryRowContext(ctx, query, possible...).Scan(&traces); err != nil {
		return err
	}

	hasCommon, err := b.hasCommonTrace(ctx, tx)
	if err != nil {
		return err
	}

	if traces > 0 || hasCommon || time.Since(began) > traceTrust {
		return wire.Errorf(wire.CodeOutcomeUnknown, "put %q: the object may have been stored and deleted meanwhile", key)
	}
	return nil
}

func (b *Backend) sweepTraces(ctx context.Context, rules sweepRules, _ *objects.Swept) error {
	if rules.trusted == 0 {
		return nil
	}

	old, age := "touched <= "+b.dialect.now+" - ?", milliseconds(traceLife)
	if err := b.dropTraces(ctx, old, age); err != nil {
		return err
	}
	return b.sweepCommonTrace(ctx, old, age)
}

// dropTraces deletes the traces that meet a condition with one argument.
func (b *Backend) dropTraces(ctx context.Context, condition string, argument int64) error {
	condition = "dead = 2 AND " + condition
	for {
		traces, err := list[any](ctx, b, "SELECT version FROM framedb_uploads WHERE "+condition+" LIMIT ?", argument, sweepTraces)
		if err != nil || len(traces) == 0 {
			return err
		}

		_, err = b.change(ctx, "DELETE FROM framedb_uploads WHERE version "+inList(traces)+" AND "+condition, append(traces, argument)...)
		if err != nil || len(traces) < sweepTraces {
			return err
		}
	}
}
