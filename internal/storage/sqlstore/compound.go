package sqlstore

import (
	"context"
	"database/sql"
	"slices"
	"strings"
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
