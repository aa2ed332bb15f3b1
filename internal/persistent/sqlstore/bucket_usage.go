package sqlstore

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/units"
)

// usageSlots is how many rows of framedb_usage count each key space: first the visible objects,
// then the hidden ones. A transaction holds its row until it is synced, so one row would make all
// puts take turns.
const usageSlots = 64

// emptySlots returns the table and the rows of an INSERT.
func emptySlots() string {
	rows := make([]string, 2*usageSlots)
	for slot := range rows {
		rows[slot] = fmt.Sprintf("(%d, 0)", slot)
	}
	return "framedb_usage (slot, bytes) VALUES " + strings.Join(rows, ", ")
}

// firstSlot returns the first row of b's key space.
func (b *Backend) firstSlot() int {
	if b.tables == hiddenTables {
		return usageSlots
	}
	return 0
}

// account adds to the bytes of a bucket's objects. It must be the transaction's last change, so
// that no deadlock includes its row. With a limit, all transactions take the same row, and so each
// sees the others' bytes.
//
// The parts of a multipart upload must fit beside the visible objects, but do not count against
// those. Otherwise the upload would need twice its size when it is completed.
//
// Errors: ErrDiskFull, ErrUnavailable (a fence stands).
func (b *Backend) account(ctx context.Context, tx *sql.Tx, added int64) error {
	if b.bucket == nil {
		return nil
	}

	if err := b.addToSlot(ctx, tx, b.chooseSlot(), added); err != nil {
		return err
	}
	return b.checkLimit(ctx, tx, added)
}

func (b *Backend) chooseSlot() int {
	if b.bucket.Limit != 0 {
		return b.firstSlot()
	}
	return b.firstSlot() + rand.N(usageSlots)
}

// checkLimit follows the change of the count.
func (b *Backend) checkLimit(ctx context.Context, tx *sql.Tx, added int64) error {
	if b.bucket.Limit == 0 || added <= 0 {
		return nil
	}

	used, err := b.used(ctx, tx.StmtContext(ctx, b.stmt.usage))
	if err == nil && used > b.bucket.Limit {
		return b.bucketFull()
	}
	return err
}

// addToSlot changes the row even for no bytes, because empty objects must meet a fence too.
func (b *Backend) addToSlot(ctx context.Context, tx *sql.Tx, slot int, added int64) error {
	steps := []int64{added}
	if added == 0 {
		steps = []int64{1, -1}
	}

	for _, step := range steps {
		res, err := tx.StmtContext(ctx, b.stmt.addUsage).ExecContext(ctx, step, slot)
		if err != nil {
			return err
		}
		if n, err := res.RowsAffected(); err != nil || n == 0 {
			return cmp.Or(err, b.errFenced())
		}
	}
	return nil
}

// used returns the bytes that count against the limit in b's key space. usage is the statement of that name.
func (b *Backend) used(ctx context.Context, usage *sql.Stmt) (bytes int64, err error) {
	err = usage.QueryRowContext(ctx, b.firstSlot()+usageSlots).Scan(&bytes)
	return bytes, err
}

func (b *Backend) bucketUsage(ctx context.Context) (bytes int64, err error) {
	err = b.withRetries(ctx, "usage", func(ctx context.Context) error {
		bytes, err = b.used(ctx, b.stmt.usage)
		return err
	})
	return bytes, err
}

// roomFor returns how large an object under this key may be now. It lets a put fail early, but the
// commit decides.
func (b *Backend) roomFor(ctx context.Context, key objects.Key) (int64, error) {
	if b.bucket.Limit == 0 {
		return math.MaxInt64, nil
	}

	var text []byte
	var used int64
	err := b.withRetries(ctx, "usage", func(ctx context.Context) error {
		return b.stmt.usageWithMeta.QueryRowContext(ctx, []byte(key), b.firstSlot()+usageSlots).Scan(&text, &used)
	})
	if err != nil {
		return 0, err
	}

	var replaced int64
	if old, err := committedMeta(text); err == nil { // a damaged object can be replaced too
		replaced = old.size
	}
	return max(b.bucket.Limit-used, 0) + replaced, nil
}

func (b *Backend) bucketFull() error {
	return wire.Errorf(wire.CodeDiskFull, "bucket %s is full: the object does not fit into its size of %s. Delete objects, or raise that with framedb bucket update %[1]s --size SIZE",
		b.bucket.ID, units.FormatSize(b.bucket.Limit))
}
