// Package sqlitedb runs SQLite databases for sqlstore. It adds what SQLite lacks beside a server:
// shared commits, checksums of pages, and deletes on a full disk. Only the agent imports it, so that
// users' programs do not carry SQLite. See DESIGN.md.
package sqlitedb

import (
	"context"
	"database/sql/driver"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
)

// Files has the databases of a process. The zero value has none, and is safe for concurrent use.
type Files struct {
	mu    sync.Mutex
	slots map[string]*slot // guarded by mu; by path
}

// slot is the place of one database, whether or not that is open. It implements sqlstore.File.
type slot struct {
	path     string
	embedded *sqlstore.Embedded

	changing sync.Mutex // held while the file is opened or closed
	open     atomic.Pointer[file]
	failure  atomic.Pointer[error] // why the latest Open has failed, or what Retire has set
}

var _ sqlstore.File = (*slot)(nil)

func (fs *Files) slotOf(path string) *slot {
	fs.mu.Lock()
	defer fs.mu.Unlock()

	if fs.slots == nil {
		fs.slots = map[string]*slot{}
	}
	if fs.slots[path] == nil {
		s := &slot{path: path}
		s.embedded = sqlstore.NewEmbedded(s)
		fs.slots[path] = s
	}
	return fs.slots[path]
}

// At returns the database at a path. It does no I/O. While the file is not open, statements fail
// with the error of Open, or else as unavailable.
func (fs *Files) At(path string) *sqlstore.Embedded { return fs.slotOf(path).embedded }

// Open opens a file that [Create] has made, unless it is open. It first closes a file that was
// moved or replaced.
//
// Errors: ErrUnavailable, ErrDiskFull, ErrCorrupt.
func (fs *Files) Open(path string) error {
	s := fs.slotOf(path)
	s.changing.Lock()
	defer s.changing.Unlock()

	if s.isOpen() {
		return nil
	}
	if err := s.closeLocked(); err != nil {
		return err
	}

	f, err := openFile(path)
	if err != nil {
		s.failure.Store(&err)
		return err
	}
	s.open.Store(f)
	s.failure.Store(nil)
	return nil
}

// IsOpen reports whether the file that is now at this path is open.
func (fs *Files) IsOpen(path string) bool { return fs.slotOf(path).isOpen() }

// Damage returns the first error by which an open file has shown damage, or nil.
func (fs *Files) Damage(path string) error {
	if f := fs.slotOf(path).open.Load(); f != nil {
		return f.knownDamage()
	}
	return nil
}

// Close waits for the transactions and reads in progress, and closes a file if it is open.
func (fs *Files) Close(path string) error {
	s := fs.slotOf(path)
	s.changing.Lock()
	defer s.changing.Unlock()

	return s.closeLocked()
}

// Retire says that a closed file will not be opened again, so that its callers stop waiting for that.
func (fs *Files) Retire(path string) {
	var err error = wire.Errorf(wire.CodeUnavailable, "the bucket has moved to another database; repeat the call")
	fs.slotOf(path).failure.Store(&err)
}

// Paths returns those of the open files.
func (fs *Files) Paths() []string {
	fs.mu.Lock()
	defer fs.mu.Unlock()

	paths := slices.Sorted(maps.Keys(fs.slots))
	return slices.DeleteFunc(paths, func(path string) bool { return fs.slots[path].open.Load() == nil })
}

// CloseAll closes all files.
func (fs *Files) CloseAll() (err error) {
	for _, path := range fs.Paths() {
		err = errors.Join(err, fs.Close(path))
	}
	return err
}

func (s *slot) isOpen() bool {
	f := s.open.Load()
	return f != nil && f.isInPlace()
}

func (s *slot) closeLocked() error {
	if f := s.open.Swap(nil); f != nil {
		return f.close()
	}
	return nil
}

// enter returns the open file, which stays open until the caller leaves it.
func (s *slot) enter() (*file, error) {
	if f := s.open.Load(); f != nil {
		if err := f.enter(); err != errGone {
			return f, f.explain(err)
		}
	}
	if err := s.failure.Load(); err != nil {
		return nil, *err
	}
	return nil, errClosed()
}

func (s *slot) Connect(context.Context) (driver.Conn, error) { return &conn{slot: s}, nil }

// Driver is nil, because database/sql only hands it to callers.
func (s *slot) Driver() driver.Driver { return nil }

func (s *slot) Check(ctx context.Context) error {
	f, err := s.enter()
	if err != nil {
		return err
	}
	defer f.leave()

	return f.check(ctx, "quick_check")
}
