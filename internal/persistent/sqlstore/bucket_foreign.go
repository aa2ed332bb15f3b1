package sqlstore

import (
	"context"
	"database/sql"
	"errors"
	"hash/crc32"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// A bucket is listed by its metadata alone. One from before data format 14 may have rows that SQL has written,
// so the sweep first gives metadata to those. Until it is done, the bucket is listed from both tables.
// The progress is the row of framedb_check with the id 2: last_key is the last row that was examined, and
// credit is a migrationState.

type migrationState int32

const (
	migrationPending migrationState = iota
	migrationDone
	// migrationImpossible means that a row cannot be an object. The bucket keeps being listed from both tables.
	migrationImpossible
)

// migratedPerSweep is how many rows one sweep examines.
const migratedPerSweep = 100 * maxList

// migration returns the state of a bucket's migration, and the key after which a pending one continues.
func (b *Backend) migration(ctx context.Context) (state migrationState, after string, err error) {
	if state := migrationState(b.migrated.Load()); state != migrationPending {
		return state, "", nil
	}

	err = b.withRetries(ctx, "list", func(ctx context.Context) error {
		return b.db.QueryRowContext(ctx, "SELECT credit, last_key FROM framedb_check WHERE id = 2").Scan(&state, &after)
	})
	if errors.Is(err, sql.ErrNoRows) {
		return migrationPending, "", nil
	} else if err != nil {
		return migrationPending, "", err
	}

	b.migrated.Store(int32(state))
	return state, after, nil
}

// listsByMetadata reports whether the metadata alone says which objects exist.
func (b *Backend) listsByMetadata(ctx context.Context) (bool, error) {
	if b.bucket == nil {
		return false, nil
	}
	if b.tables == hiddenTables {
		return true, nil
	}

	state, _, err := b.migration(ctx)
	if b.survives(err) {
		return false, nil
	}
	return state == migrationDone, err
}

// sweepForeign continues the migration. A damaged page postpones it until the repair.
func (b *Backend) sweepForeign(ctx context.Context, _ sweepRules, _ *objects.Swept) error {
	if b.bucket == nil || b.mustSparePages() {
		return nil
	}

	err := b.continueMigration(ctx)
	if b.survives(err) {
		return nil
	}
	return err
}

func (b *Backend) continueMigration(ctx context.Context) error {
	state, after, err := b.migration(ctx)
	if err != nil || state != migrationPending {
		return err
	}

	for seen := 0; seen < migratedPerSweep && state == migrationPending; seen += maxList {
		if state, after, err = b.migratePage(ctx, after); err != nil {
			return err
		}
	}

	return b.saveMigration(ctx, state, after)
}

func (b *Backend) saveMigration(ctx context.Context, state migrationState, after string) error {
	save := "INSERT INTO framedb_check VALUES (2, ?, ?, 0)" + b.dialect.orReplace("last_key", "credit")
	_, err := b.change(ctx, save, append([]byte{}, after...), int64(state))
	return err
}

// migratePage gives metadata to the foreign rows among the next ones, and returns the last key that it has examined.
func (b *Backend) migratePage(ctx context.Context, after string) (state migrationState, last string, err error) {
	next := span{op: ">", from: after}
	if after == "" {
		next = span{op: ">=", from: b.order.lowerBound("")}
	}
	condition, args := where[string]("`key`", next)

	keys, err := list[objects.Key](ctx, b, selectKeys+condition+" ORDER BY `key` LIMIT ?", append(args, maxList)...)
	if err != nil || len(keys) == 0 {
		return migrationDone, "", err
	}
	for _, key := range keys {
		if key.Validate() != nil {
			return migrationImpossible, "", nil
		}
	}

	described, err := catalog{b}.FindAll(ctx, keys)
	if err != nil {
		return migrationPending, "", err
	}
	for _, key := range keys {
		if entry, isDescribed := described[key]; isDescribed && !entry.HasBody {
			continue
		}

		if err := b.describeRow(ctx, key); errors.Is(err, errNoObject) {
			return migrationImpossible, "", nil
		} else if err != nil {
			return migrationPending, "", err
		}
	}

	if len(keys) < maxList {
		return migrationDone, "", nil
	}
	return migrationPending, string(keys[len(keys)-1]), nil
}

// errNoObject is returned for a row that is a frame, or larger than the rows of objects.
var errNoObject = wire.Errorf(wire.CodeTooLarge, "the row cannot be an object")

// describeRow gives metadata to a row if it is foreign. The row counts against the bucket's size, but is never refused.
func (b *Backend) describeRow(ctx context.Context, key objects.Key) error {
	err := b.inTx(ctx, b.keepWaiting(ctx), "sweep", func(ctx context.Context, tx *sql.Tx, _ bool) error {
		h, err := b.lockKey(ctx, tx, key)
		if err != nil {
			return err
		}
		state, err := h.state(ctx)
		if err != nil {
			return err
		}
		if isChanged := h.exists() && h.chunks == 0; state != stateForeign || isChanged { // a changed row is damage
			return errNotForeign
		}

		var data []byte
		if err := tx.StmtContext(ctx, b.stmt.lockData).QueryRowContext(ctx, string(key)).Scan(&data); err != nil {
			return err
		}
		if key.NamesFrame() || len(data) > b.limits.Row {
			return errNoObject
		}

		m := &meta{version: newVersion(), size: int64(len(data)), sum: objects.SumOf(data), crc: crc32.ChecksumIEEE(data)}
		keepRow := func(context.Context, *sql.Tx) error { return nil }
		if err := h.replace(ctx, m, objects.PutOptions{}, keepRow); err != nil {
			return err
		}
		_, err = tx.StmtContext(ctx, b.stmt.addUsage).ExecContext(ctx, m.size-h.size, b.firstSlot())
		return err
	})

	if errors.Is(err, errNotForeign) {
		return nil
	}
	return err
}

// errNotForeign rolls back the placeholder of a locked key.
var errNotForeign = wire.Errorf(wire.CodePrecondition, "the row is not foreign")
