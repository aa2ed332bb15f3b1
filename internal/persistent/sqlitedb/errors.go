package sqlitedb

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"syscall"

	"modernc.org/sqlite"
	sqlite3 "modernc.org/sqlite/lib"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
)

func errClosed() error {
	return fmt.Errorf("%w: %w", wire.Errorf(wire.CodeUnavailable, "the database is not open"), sqlstore.ErrNotApplied)
}

// errBatchFailed is for the members of a batch that may not be to blame.
func errBatchFailed(cause error) error {
	return fmt.Errorf("%w: %w", wire.Errorf(wire.CodeUnavailable, "a concurrent transaction has failed: %v", cause), sqlstore.ErrNotApplied)
}

func errDamaged(path string, cause error) error {
	return sqlstore.PageError("the database %s is damaged: %v", path, cause)
}

// codeOf returns SQLite's extended code of an error, and its primary one. Both are 0 for other errors.
func codeOf(err error) (extended, primary int) {
	if refusal, isSQLite := errors.AsType[*sqlite.Error](err); isSQLite {
		return refusal.Code(), refusal.Code() & 0xff
	}
	return 0, 0
}

// leavesTransaction reports whether an error has undone only its own statement.
func leavesTransaction(err error) bool {
	_, primary := codeOf(err)
	return primary == sqlite3.SQLITE_CONSTRAINT || primary == sqlite3.SQLITE_ERROR
}

// explain turns an error of SQLite or of the disk into one that sqlstore knows. It remembers damage.
func (f *file) explain(err error) error {
	extended, primary := codeOf(err)
	folder := filepath.Dir(f.path)

	switch {
	case err == nil, errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return err
	case extended == sqlite3.SQLITE_IOERR_DATA:
		return f.noteDamage(errors.New("a page does not match its checksum"))
	case primary == sqlite3.SQLITE_CORRUPT, primary == sqlite3.SQLITE_NOTADB, extended == sqlite3.SQLITE_IOERR_CORRUPTFS, err == errHeader:
		return f.noteDamage(err)
	case primary == sqlite3.SQLITE_FULL, extended == sqlite3.SQLITE_IOERR_SHMSIZE, errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		return wire.Errorf(wire.CodeDiskFull, "the disk of the database %s is full: delete objects or free disk space", f.path)
	case primary == sqlite3.SQLITE_READONLY, errors.Is(err, syscall.EROFS), errors.Is(err, fs.ErrPermission):
		refusal := wire.Errorf(wire.CodeUnavailable, "cannot write to the database: %v. %s and its files must be writable for the agent's user", err, folder)
		return fmt.Errorf("%w: %w", refusal, fs.ErrPermission)
	case primary == sqlite3.SQLITE_BUSY:
		return fmt.Errorf("%w: %w", wire.Errorf(wire.CodeUnavailable, "another program has locked the database %s", f.path), sqlstore.ErrNotApplied)
	case extended == sqlite3.SQLITE_CONSTRAINT_PRIMARYKEY:
		return fmt.Errorf("%w: %w", sqlstore.ErrDuplicate, err)
	case primary == sqlite3.SQLITE_ERROR && strings.Contains(err.Error(), "no such table: "): // it has no code of its own
		return fmt.Errorf("%w: %w", sqlstore.ErrNoTable, err)
	case primary == sqlite3.SQLITE_CONSTRAINT, primary == sqlite3.SQLITE_ERROR:
		return wire.Errorf(wire.CodeInternal, "the database refused: %v", err)
	}
	return wire.Errorf(wire.CodeUnavailable, "the database %s failed: %v", f.path, err)
}

// explainCommit is like explain, for the COMMIT of a batch.
func (f *file) explainCommit(err error, members int) error {
	explained := f.explain(err)
	_, primary := codeOf(err)

	switch {
	case err == nil:
		return nil
	case primary == sqlite3.SQLITE_IOERR && !errors.Is(explained, wire.ErrCorrupt):
		// After a failed sync, the next start may find the commit in the WAL.
		return fmt.Errorf("%w: %w", explained, sqlstore.ErrMaybeApplied)
	case members > 1:
		return errBatchFailed(explained)
	}
	return explained
}
