package sqlstore

import (
	"context"
	"database/sql"
	"errors"
	"maps"
	"slices"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// maxDeletedBytes bounds the rows of one deletion's transaction, because the server reads them for their checksums.
const maxDeletedBytes = 32 << 20

// DeleteBatch implements objects.Backend.
func (b *Backend) DeleteBatch(ctx context.Context, keys []objects.Key) map[objects.Key]error {
	return b.deleteAll(ctx, keys, nil)
}

// deleteAll stops at the first transaction that fails. If only is not nil, it has the version that each key must have.
func (b *Backend) deleteAll(ctx context.Context, keys []objects.Key, only map[objects.Key]bodies.Name) map[objects.Key]error {
	results := make(map[objects.Key]error, len(keys))

	// A batch should not fail for its traces, because MariaDB may abort if it must roll one back on a full disk.
	if !b.leavesCommonTrace() && b.cannotGrow(ctx) {
		b.switchToCommonTrace(ctx)
	}

	// In this order, all transactions lock their keys alike.
	for rest := slices.Sorted(slices.Values(keys)); len(rest) > 0 && !b.mustSparePages(); {
		d := &batchDeletion{b: b, keys: rest[:min(len(rest), maxList)], only: only}

		err := d.commit(ctx)
		// Single deletes find the keys that a damaged page concerns. On a full disk, they need less room, and wait for it.
		if isDamagedPage(err) || errors.Is(err, wire.ErrDiskFull) {
			break
		} else if err != nil {
			for _, key := range d.keys {
				results[key] = err
			}
			break
		}

		maps.Copy(results, d.results)
		rest = rest[len(d.keys):]
	}
	return results
}

// batchDeletion is one transaction of deleteAll, with its attempts.
type batchDeletion struct {
	b    *Backend
	keys []objects.Key // an attempt may shorten them
	only map[objects.Key]bodies.Name

	results map[objects.Key]error
	// deleted has the versions that an attempt has deleted. After a lost COMMIT, no other one may be deleted.
	deleted map[objects.Key]version
}

func (d *batchDeletion) commit(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		_, err = classify(err)
		return err
	}

	waits := d.b.keepWaiting(ctx)
	ctx, cancel := d.b.commitContext(ctx)
	defer cancel()
	return d.b.inTx(ctx, waits, "delete", d.attempt)
}

func (d *batchDeletion) attempt(ctx context.Context, tx *sql.Tx, uncertain bool) error {
	locked, now, err := d.lockMetas(ctx, tx)
	if err != nil {
		return err
	}
	if !uncertain {
		locked = locked[:countWithin(locked, maxDeletedBytes)]
		d.keys, d.results, d.deleted = d.keys[:len(locked)], map[objects.Key]error{}, map[objects.Key]version{}
	}

	rows, err := d.b.lockRows(ctx, tx, locked)
	if err != nil {
		return err
	}

	var metas []listed
	var rowKeys []any
	for _, l := range locked {
		if !d.decide(objects.Key(l.key), &l.meta, resolve(&l.meta, rows[l.key], now), uncertain) {
			continue
		}

		if l.exists() || l.damaged {
			metas = append(metas, l)
		}
		if rows[l.key].present {
			rowKeys = append(rowKeys, l.key)
		}
	}
	return d.b.dropAll(ctx, tx, now, metas, rowKeys)
}

// lockMetas returns an element for each key, in their order. Its metadata is zero if the key has none.
func (d *batchDeletion) lockMetas(ctx context.Context, tx *sql.Tx) (locked []listed, now int64, err error) {
	args := keyArguments[[]byte](d.keys)
	found, now, err := d.b.selectMeta(ctx, tx, "k "+inList(args)+d.b.dialect.forUpdate, args)

	byKey := make(map[string]meta, len(found))
	for _, l := range found {
		byKey[l.key] = l.meta
	}
	for _, key := range d.keys {
		locked = append(locked, listed{string(key), byKey[string(key)]})
	}
	return locked, now, err
}

// countWithin returns how many of the first objects have at most so many bytes in their rows. That is at least one.
func countWithin(all []listed, bytes int64) int {
	for i, l := range all {
		if l.chunks == 0 {
			bytes -= l.size
		}
		if bytes < 0 {
			return max(i, 1)
		}
	}
	return len(all)
}

// decide sets the result of a key as Delete does, and reports whether this attempt must drop its object.
func (d *batchDeletion) decide(key objects.Key, m *meta, st state, uncertain bool) bool {
	before, wasDeleted := d.deleted[key]

	switch {
	case uncertain && (!wasDeleted || st == stateAbsent): // the result of the earlier attempt holds
	case uncertain && (m.version != before || st == stateForeign):
		d.results[key] = errDeleteOvertaken(key)
		delete(d.deleted, key)
	case st == stateAbsent && m.exists(): // left to Delete, which also finds an object in a padded row
	case st == stateAbsent:
		d.results[key] = notFound(key)
	case d.only != nil && (m.version != version(d.only[key]) || st == stateForeign):
		d.results[key] = wire.Errorf(wire.CodePrecondition, "the object under this key has another version")
	default:
		d.results[key], d.deleted[key] = nil, m.version
		return true
	}
	return false
}

func errDeleteOvertaken(key objects.Key) error {
	return wire.Errorf(wire.CodeOutcomeUnknown, "delete %q: another writer changed the object meanwhile", key)
}

// dropAll is like lockedKey.drop for many keys. The transaction has locked them, and rowKeys names their rows.
func (b *Backend) dropAll(ctx context.Context, tx *sql.Tx, now int64, metas []listed, rowKeys []any) error {
	if len(rowKeys) > 0 {
		if _, err := tx.ExecContext(ctx, b.sql("DELETE FROM data_table WHERE `key` "+inList(rowKeys)), rowKeys...); err != nil {
			return err
		}
	}
	if len(metas) == 0 {
		return nil
	}

	var keys []any
	var traces [][]byte
	var freed int64
	for _, m := range metas {
		h := lockedKey{b: b, tx: tx, key: objects.Key(m.key), now: now, meta: m.meta}
		if err := h.retireParts(ctx); err != nil {
			return err
		}

		keys = append(keys, []byte(m.key))
		traces = append(traces, b.traceOf(h.key, m.created))
		freed += m.size
	}

	if _, err := tx.ExecContext(ctx, b.sql("DELETE FROM framedb_objects WHERE k "+inList(keys)), keys...); err != nil {
		return err
	}
	if err := b.leaveTraces(ctx, tx, now, traces...); err != nil {
		return err
	}
	return b.account(ctx, tx, -freed)
}

func (c catalog) DeleteVersions(ctx context.Context, versions map[objects.Key]bodies.Name) map[objects.Key]error {
	return c.b.deleteAll(ctx, slices.Collect(maps.Keys(versions)), versions)
}
