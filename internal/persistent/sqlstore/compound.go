package sqlstore

import (
	"context"
	"database/sql"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/objects"
)

// compound joins statements of a transaction, so that MariaDB runs them in one round trip. The first failure ends it.
//
// COMMIT must not be among them. After a lost COMMIT, the retry relies on the first attempt's lock on the key.
// A whole transaction that is still on its way holds none, and could store the object again after a delete.
func compound(statements ...string) string {
	return "BEGIN NOT ATOMIC " + strings.Join(statements, "; ") + "; END"
}

// failWithoutRow ends a compound statement if the step before has changed no row.
const failWithoutRow = "IF ROW_COUNT() = 0 THEN SIGNAL SQLSTATE '45000'; END IF"

// maxCompound is the size of the largest value that gains. MariaDB copies the parameters of such a statement several times.
const maxCompound = 32 << 10

// fitsCompound leaves out an empty object, whose count of bytes would change no row.
func (b *Backend) fitsCompound(in *insertion) bool {
	return b.stmt.wholeRow != nil && in.meta.size > 0 && in.size() <= maxCompound && in.meta.chunks <= 1
}

// insertByCompound has the steps of insertObjects and account, for one object.
func (b *Backend) insertByCompound(ctx context.Context, tx *sql.Tx, in *insertion) error {
	stmt, args := b.stmt.wholeRow, slices.Concat(valuesOf([]*insertion{in}))
	if in.hasBody() {
		locked, err := b.lockForBody(ctx, tx, in)
		if err != nil {
			return err
		}

		stmt = b.stmt.wholeBody
		args = slices.Concat([]any{in.body.version[:]}, in.body.extentValues(in.meta), locked.setMetaValues(in.meta, 0))
	}

	if _, err := tx.StmtContext(ctx, stmt).ExecContext(ctx, append(args, in.meta.size, b.chooseSlot())...); err != nil {
		return err
	}
	return b.checkLimit(ctx, tx, in.meta.size)
}

// lockKeyAndRow is like lockKey. It also locks the data row, if that takes no further round trip.
func (b *Backend) lockKeyAndRow(ctx context.Context, tx *sql.Tx, key objects.Key) (*lockedKey, error) {
	if b.stmt.placeAndLockBoth == nil {
		return b.lockKey(ctx, tx, key)
	}

	var none version
	var v, text []byte
	var expires int64
	h := &lockedKey{b: b, tx: tx, key: key, row: &row{}}

	locked := tx.StmtContext(ctx, b.stmt.placeAndLockBoth).QueryRowContext(ctx, []byte(key), none[:], string(key), []byte(key))
	if err := locked.Scan(&h.now, &v, &expires, &text, &h.row.present, &h.row.padded, &h.row.size, &h.row.crc); err != nil {
		return nil, err
	}
	h.meta = metaOfRow(v, expires, text)
	return h, nil
}

// dropsByCompound leaves out a key without bytes, as fitsCompound does. Each other key has an object, and so leaves a trace.
func (h *lockedKey) dropsByCompound() bool {
	return h.b.stmt.wholeDrop != nil && h.size > 0 && !h.b.leavesCommonTrace()
}

// dropByCompound has the steps of drop that follow retireParts.
func (h *lockedKey) dropByCompound(ctx context.Context) error {
	_, err := h.tx.StmtContext(ctx, h.b.stmt.wholeDrop).ExecContext(ctx,
		string(h.key), len(h.key), []byte(h.key), h.b.traceOf(h.key, h.created), h.now, -h.size, h.b.chooseSlot())
	return err
}
