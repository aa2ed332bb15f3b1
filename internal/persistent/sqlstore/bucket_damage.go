package sqlstore

import (
	"context"
	"database/sql"
	"errors"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// A bucket remembers damage. The mark is meta.flaw, so it ends with its version, and costs a read
// no further statement. The table framedb_damage is an index of the marked objects. It also has
// those whose metadata is damaged, which cannot take a mark.

// marksDamage is false for the hidden objects, which are soon replaced or deleted.
func (b *Backend) marksDamage() bool { return b.bucket != nil && b.tables == visibleTables }

// flawError returns the error of an object that has a mark.
func flawError(f *lookupResult) error {
	return wire.Errorf(wire.CodeCorrupt, "%s. If you have repaired it in place, run framedb bucket check", f.meta.flaw)
}

// noteDamage marks a version of an object if cause is an ErrCorrupt, and returns cause. The zero
// version stands for the one whose metadata is damaged.
func (b *Backend) noteDamage(ctx context.Context, key objects.Key, v version, cause error) error {
	if !b.marksDamage() || !errors.Is(cause, wire.ErrCorrupt) {
		return cause
	}

	if err := b.setFlaw(ctx, key, v, wire.AsError(cause).Message); err != nil && ctx.Err() == nil {
		b.log.Warn("the damage of an object could not be noted", "bucket", b.bucket.ID, "key", key, "damage", cause, "error", err)
	}
	return cause
}

// setFlaw sets the mark of a version, or clears it if flaw is empty. It leaves other versions alone.
func (b *Backend) setFlaw(ctx context.Context, key objects.Key, v version, flaw string) error {
	return b.inTx(ctx, b.keepWaiting(ctx), "note damage", func(ctx context.Context, tx *sql.Tx, _ bool) error {
		metas, _, err := b.selectMeta(ctx, tx, "k = ?"+b.dialect.forUpdate, []any{[]byte(key)})
		if err != nil || len(metas) == 0 {
			return err
		}

		m := metas[0].meta
		if !m.damaged {
			if m.version != v {
				return nil
			}

			m.flaw = flaw
			if _, err := tx.ExecContext(ctx, "UPDATE framedb_objects SET meta = ? WHERE k = ?", m.encode(), []byte(key)); err != nil {
				return err
			}
		}

		if m.isKnownDamaged() {
			_, err = tx.ExecContext(ctx, "REPLACE INTO framedb_damage (k, version) VALUES (?, ?)", []byte(key), m.version[:])
		} else {
			_, err = tx.ExecContext(ctx, "DELETE FROM framedb_damage WHERE k = ?", []byte(key))
		}
		return err
	})
}

func (m *meta) isKnownDamaged() bool { return m.damaged || m.flaw != "" }

// forgetDamage takes a version that ends out of the index.
func (h *lockedKey) forgetDamage(ctx context.Context) error {
	if !h.b.marksDamage() || !h.isKnownDamaged() {
		return nil
	}

	_, err := h.tx.ExecContext(ctx, "DELETE FROM framedb_damage WHERE k = ?", []byte(h.key))
	return err
}

func (c catalog) Damaged(ctx context.Context, limit int) ([]objects.Key, error) {
	// With a plain JOIN, a server with stale statistics might begin with all objects.
	query := "SELECT d.k FROM framedb_damage d " + c.b.dialect.orderedJoin + " framedb_objects o ON o.k = d.k AND o.version = d.version ORDER BY d.k LIMIT ?"
	return list[objects.Key](ctx, c.b, query, limit)
}
