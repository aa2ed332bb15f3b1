package sqlstore

import (
	"context"
	"database/sql"
	"errors"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// lockedKey is a key whose metadata this transaction has locked.
type lockedKey struct {
	b   *Backend
	tx  *sql.Tx
	key objects.Key
	now int64
	row *row // nil until the transaction has locked the data row too
	meta
}

// commit makes an object visible. In one transaction it locks the key, checks the
// condition, calls store to put the bytes in place, and writes the metadata. tried is the
// inserter's attempt, or nil.
func (b *Backend) commit(ctx context.Context, key objects.Key, m *meta, opts objects.PutOptions, tried *insertion,
	store func(context.Context, *sql.Tx) error) (objects.Info, error) {
	began, uncertain := time.Now(), tried != nil && tried.outcome == maybeInserted
	if uncertain {
		began = tried.began
	}

	if err := ctx.Err(); err != nil && !uncertain {
		_, err = classify(err)
		return objects.Info{}, err
	}
	waits := b.keepWaiting(ctx)
	ctx, cancel := b.commitContext(ctx)
	defer cancel()
	var before version // the version that the previous attempt found
	err := b.resumeTx(ctx, waits, "put", uncertain, func(ctx context.Context, tx *sql.Tx, uncertain bool) error {
		h, err := b.lockKey(ctx, tx, key)
		if err != nil {
			return err
		}
		switch {
		case h.version == m.version: // an earlier attempt was committed
			*m = h.meta
			return nil
		case uncertain && h.version != before:
			return wire.Errorf(wire.CodeOutcomeUnknown, "put %q: another writer changed the object meanwhile", key)
		case uncertain && h.version == (version{}):
			if err := b.checkNotDeleted(ctx, tx, key, m, began); err != nil {
				return err
			}
		}
		before = h.version
		b.inserts.replacing.Store(h.exists())
		if err := h.replace(ctx, m, opts, store); err != nil {
			return err
		}
		if h.exists() && m.size == h.size { // no fence stands beside an object
			return nil
		}
		return b.account(ctx, tx, m.size-h.size)
	})
	if err != nil {
		return objects.Info{}, err
	}
	return m.info(key), nil
}

// lockKey locks the key for this transaction.
func (b *Backend) lockKey(ctx context.Context, tx *sql.Tx, key objects.Key) (*lockedKey, error) {
	var none version
	place := []any{[]byte(key), none[:]}

	lock, args := b.stmt.lock, []any{[]byte(key)}
	if b.stmt.placeAndLock != nil {
		lock, args = b.stmt.placeAndLock, append(place, args...)
	} else if _, err := tx.StmtContext(ctx, b.stmt.place).ExecContext(ctx, place...); err != nil {
		return nil, err
	}

	h := &lockedKey{b: b, tx: tx, key: key}
	var v, text []byte
	var expires int64
	if err := tx.StmtContext(ctx, lock).QueryRowContext(ctx, args...).Scan(&h.now, &v, &expires, &text); err != nil {
		return nil, err
	}
	h.meta = metaOfRow(v, expires, text)
	return h, nil
}

// replace leaves the count of bytes to its caller.
func (h *lockedKey) replace(ctx context.Context, m *meta, opts objects.PutOptions, store func(context.Context, *sql.Tx) error) error {
	if err := h.check(ctx, opts.Condition); err != nil {
		return err
	}
	if err := m.swap.check(h.version); err != nil {
		return err
	}
	h.b.clock.stamp(m, h.now, opts.TTL)
	if h.exists() && !h.damaged && !h.expired(h.now) {
		m.created = h.created
	} else if err := h.leaveTrace(ctx); err != nil {
		return err
	}
	if err := store(ctx, h.tx); err != nil {
		return err
	}
	if err := h.retireParts(ctx); err != nil {
		return err
	}
	isSet, err := h.setMeta(ctx, m, len(h.key))
	if err == nil && !isSet {
		return h.collisionError(ctx)
	}
	return err
}

// setMeta changes nothing if data_table has the key in a row whose own key is longer than maxLength.
func (h *lockedKey) setMeta(ctx context.Context, m *meta, maxLength int) (isSet bool, err error) {
	res, err := h.tx.StmtContext(ctx, h.b.stmt.setMeta).ExecContext(ctx, h.setMetaValues(m, maxLength)...)
	if err != nil {
		return false, err
	}

	n, err := res.RowsAffected()
	return n > 0, err
}

func (h *lockedKey) setMetaValues(m *meta, maxLength int) []any {
	return []any{m.version[:], m.expires, m.encode(), []byte(h.key), string(h.key), maxLength}
}

// collisionError returns an error that names the row with which the key collides. The error rolls
// back the write to that row.
func (h *lockedKey) collisionError(ctx context.Context) error {
	var row string
	if err := h.tx.QueryRowContext(ctx, h.b.sql("SELECT `key` FROM data_table WHERE `key` = ?"+h.b.dialect.forUpdate), string(h.key)).Scan(&row); err != nil {
		return err
	}
	return wire.InField("key", wire.Errorf(wire.CodeConflict,
		"another program has the row %q, which data_table treats as equal to %q: use another key, or rename that row", row, h.key))
}

// retireParts hands the previous version's parts to the sweep. Its damage ends with it.
func (h *lockedKey) retireParts(ctx context.Context) error {
	if err := h.forgetDamage(ctx); err != nil {
		return err
	}
	if h.chunks == 0 && !h.damaged {
		return nil
	}
	since := h.now
	if h.b.tables == hiddenTables {
		since = 0 // due at once
	}
	_, err := h.tx.StmtContext(ctx, h.b.stmt.retire).ExecContext(ctx, h.version[:], since)
	return err
}

// check evaluates cond. It also locks the data row, because other programs ignore the
// metadata lock. An object that is cut off exists, with the checksum that it was stored with.
func (h *lockedKey) check(ctx context.Context, cond objects.Condition) error {
	if cond.Always() {
		return nil
	}
	st, err := h.state(ctx)
	if err != nil {
		return err
	}
	sum := h.sum
	if st == stateForeign && len(cond.IfMatch) > 0 {
		if sum, err = h.foreignSum(ctx); err != nil {
			return err
		}
	}
	return cond.Check(st != stateAbsent, sum)
}

// state describes the key as the transaction has found it.
func (h *lockedKey) state(ctx context.Context) (state, error) {
	if h.row == nil {
		if err := h.lockRow(ctx); err != nil {
			return stateAbsent, err
		}
	}
	return resolve(&h.meta, *h.row, h.now), nil
}

func (h *lockedKey) lockRow(ctx context.Context) error {
	r := row{present: true}
	err := h.tx.StmtContext(ctx, h.b.stmt.lockRow).QueryRowContext(ctx, string(h.key)).Scan(&r.padded, &r.size, &r.crc)
	if errors.Is(err, sql.ErrNoRows) {
		r = row{}
	} else if err != nil {
		return err
	}

	h.row = &r
	return nil
}

func (h *lockedKey) foreignSum(ctx context.Context) (objects.Sum, error) {
	var data []byte
	err := h.tx.StmtContext(ctx, h.b.stmt.lockData).QueryRowContext(ctx, string(h.key)).Scan(&data)
	return objects.SumOf(data), err
}

// Delete removes an object's row, metadata and parts in one transaction.
func (b *Backend) Delete(ctx context.Context, key objects.Key, opts objects.DeleteOptions) error {
	return b.deleteOnFullDisk(ctx, func() error { return b.tryDelete(ctx, key, opts.Condition) })
}

func (b *Backend) tryDelete(ctx context.Context, key objects.Key, cond objects.Condition) error {
	if err := ctx.Err(); err != nil {
		_, err = classify(err)
		return err
	}
	if err := b.sparePages(ctx, key); err != nil {
		return err
	}
	waits := b.keepWaiting(ctx)
	ctx, cancel := b.commitContext(ctx)
	defer cancel()
	var before version
	return b.inTx(ctx, waits, "delete", func(ctx context.Context, tx *sql.Tx, uncertain bool) error {
		h, err := b.lockKeyAndRow(ctx, tx, key)
		if err != nil {
			return err
		}
		st, err := h.state(ctx)
		switch {
		case err != nil:
			return err
		case uncertain && st == stateAbsent: // an earlier attempt was committed
			return h.drop(ctx)
		case uncertain && (h.version != before || st == stateForeign):
			return errDeleteOvertaken(key)
		}
		before = h.version
		if err := h.check(ctx, cond); err != nil {
			return err
		}
		if st == stateAbsent {
			return wire.Errorf(wire.CodeNotFound, "there is no object %q", key)
		}
		return h.drop(ctx)
	})
}

// drop removes everything under the key, including a placeholder row that hold inserted.
func (h *lockedKey) drop(ctx context.Context) error {
	if err := h.retireParts(ctx); err != nil {
		return err
	}
	if h.dropsByCompound() {
		return h.dropByCompound(ctx)
	}

	if _, err := h.tx.StmtContext(ctx, h.b.stmt.dropRow).ExecContext(ctx, string(h.key), len(h.key)); err != nil {
		return err
	}
	return h.dropMeta(ctx)
}

func (h *lockedKey) dropMeta(ctx context.Context) error {
	if _, err := h.tx.StmtContext(ctx, h.b.stmt.dropMeta).ExecContext(ctx, []byte(h.key)); err != nil {
		return err
	}
	if err := h.leaveTrace(ctx); err != nil {
		return err
	}
	return h.b.account(ctx, h.tx, -h.size)
}
