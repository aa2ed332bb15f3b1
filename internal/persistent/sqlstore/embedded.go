package sqlstore

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"sync"

	"github.com/framedb/framedb/client/wire"
)

// File is a SQLite database that this process runs. Its errors have a code, or wrap one of those below.
// A transaction with an isolation level only reads. A Rollback that fails with a code means that the
// transaction may have read what was never committed.
type File interface {
	driver.Connector
	// Check reads the whole database.
	//
	// Errors: ErrCorrupt, ErrUnavailable, ctx.Err().
	Check(ctx context.Context) error
}

// The errors of a File.
var (
	// ErrNoTable is returned for a statement that names a missing table.
	ErrNoTable = errors.New("missing table")
	// ErrDuplicate is returned for an INSERT of a key that exists.
	ErrDuplicate = errors.New("duplicate key")
	// ErrNotApplied accompanies a code if the transaction can be repeated.
	ErrNotApplied = errors.New("this attempt changed nothing")
	// ErrMaybeApplied accompanies a code if a commit may have succeeded.
	ErrMaybeApplied = errors.New("the change may have been applied")
)

// Embedded is the database of a bucket without a server. All its backends must share one value.
type Embedded struct {
	file File

	// These take the place of the table framedb_room, which would cost a sync each second.
	mu        sync.Mutex
	isLimited bool   // guarded by mu
	room      int64  // guarded by mu
	whyFull   string // guarded by mu
}

// NewEmbedded returns the database in a file.
func NewEmbedded(file File) *Embedded { return &Embedded{file: file} }

// File returns the file, for statements past this package.
func (e *Embedded) File() File { return e.file }

// Server returns what opens the database in place of an address.
func (e *Embedded) Server() Server { return Server{embedded: e} }

// IsEmbedded reports whether this process runs the database.
func (s Server) IsEmbedded() bool { return s.embedded != nil }

// ask implements Server.Ask.
func (e *Embedded) ask(ctx context.Context) (About, error) {
	db := sql.OpenDB(e.file)
	defer db.Close()

	about := About{Engine: wire.EngineSQLite}
	if err := db.QueryRowContext(ctx, "SELECT sqlite_version()").Scan(&about.Version); err != nil {
		return About{}, err
	}
	return about, nil
}

// embeddedLimits are those of MariaDB's defaults, so that a converted bucket has the same layout.
func embeddedLimits() Limits {
	limits := Limits{Engine: "SQLite", Packet: 64 << 20}
	limits.derive()
	return limits
}

// setRoom implements Backend.SetRoom. All tables share the free pages of the file.
func (e *Embedded) setRoom(ctx context.Context, db *sql.DB, disk Disk) (int64, error) {
	var unused int64
	err := db.QueryRowContext(ctx, "SELECT freelist_count * page_size FROM pragma_freelist_count, pragma_page_size").Scan(&unused)
	if err != nil {
		return 0, err
	}

	e.mu.Lock()
	defer e.mu.Unlock()
	e.isLimited, e.room = true, unused+max(disk.Free-disk.MinFree, 0)
	e.whyFull = disk.WhyFull
	return e.room, nil
}

// takeRoom subtracts n bytes from the room, if it has them.
func (e *Embedded) takeRoom(n int64) bool {
	e.mu.Lock()
	defer e.mu.Unlock()

	if e.isLimited && n > e.room {
		return false
	}
	e.room -= n
	return true
}
