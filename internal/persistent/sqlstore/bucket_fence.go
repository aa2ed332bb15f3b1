package sqlstore

import (
	"context"
	"database/sql"
	"errors"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// Each put of a new key ends with a change of one row in framedb_usage, and fails without that row. So a fence
// deletes the rows: it waits for the puts that have changed one, and no other put can commit. The fence's number
// is the credit of the row of framedb_check with the id 3.

func (c catalog) FenceIfEmpty(ctx context.Context, fence bodies.Fence) error {
	b := c.b
	return b.inFenceTx(ctx, func(ctx context.Context, tx *sql.Tx) error {
		note := "INSERT INTO framedb_check VALUES (3, " + b.dialect.noBytes + ", ?, 0)" + b.dialect.orReplace("credit")
		if _, err := tx.ExecContext(ctx, note, int64(fence)); err != nil {
			return err
		}
		if _, err := tx.ExecContext(ctx, "DELETE FROM framedb_usage WHERE slot < ?", usageSlots); err != nil {
			return err
		}

		var hasObjects bool
		const query = "SELECT EXISTS (SELECT 1 FROM framedb_objects) OR EXISTS (SELECT 1 FROM data_table)"
		if err := tx.QueryRowContext(ctx, query).Scan(&hasObjects); err != nil || !hasObjects {
			return err
		}
		return wire.Errorf(wire.CodeConflict, "bucket %s has objects", b.bucket.ID)
	})
}

func (c catalog) StandingFence(ctx context.Context) (fence bodies.Fence, err error) {
	err = c.b.withRetries(ctx, "fence", func(ctx context.Context) error {
		return c.b.db.QueryRowContext(ctx, "SELECT credit FROM framedb_check WHERE id = 3").Scan(&fence)
	})
	if errors.Is(err, sql.ErrNoRows) {
		return 0, nil
	}
	return fence, err
}

func (c catalog) LiftFence(ctx context.Context, fence bodies.Fence) error {
	return c.b.inFenceTx(ctx, func(ctx context.Context, tx *sql.Tx) error {
		res, err := tx.ExecContext(ctx, "DELETE FROM framedb_check WHERE id = 3 AND credit = ?", int64(fence))
		if err != nil {
			return err
		}
		if n, err := res.RowsAffected(); err != nil || n == 0 {
			return err
		}

		_, err = tx.ExecContext(ctx, c.b.dialect.insertIgnore+" INTO "+emptySlots())
		return err
	})
}

// inFenceTx runs f with retries. Each statement sees the commits for which an earlier one has waited.
func (b *Backend) inFenceTx(ctx context.Context, f func(context.Context, *sql.Tx) error) error {
	return b.withRetries(ctx, "fence", func(ctx context.Context) error {
		tx, err := b.db.BeginTx(ctx, &sql.TxOptions{Isolation: b.dialect.readsCommitted})
		if err != nil {
			return err
		}
		defer tx.Rollback()

		if err := f(ctx, tx); err != nil {
			return err
		}
		return tx.Commit()
	})
}

func (b *Backend) errFenced() error {
	return wire.Errorf(wire.CodeUnavailable, "bucket %s takes no put while S3's DeleteBucket removes it: retry", b.bucket.ID)
}
