package buckets

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/feature"
	"github.com/framedb/framedb/internal/netfs"
	"github.com/framedb/framedb/internal/storage/sqlstore"
)

const (
	// databaseFolder is deploy.DatabaseFolder, which the driver fills.
	databaseFolder = "database"
	// SQLiteFolder takes its place while the bucket is in SQLite.
	SQLiteFolder = "sqlite"
	// lockFile is locked by the agent that serves the folder. A disk may be mounted on several machines.
	lockFile = "lock"
)

// HasDatabase reports whether the folder has a directory for a database. It may be incomplete.
func (d *Dir) HasDatabase() bool {
	return slices.ContainsFunc([]string{databaseFolder, SQLiteFolder}, func(name string) bool {
		_, err := os.Stat(filepath.Join(d.path, name))
		return err == nil
	})
}

// Embedded returns the SQLite database in a file.
func (s *Service) Embedded(path string) *sqlstore.Embedded { return s.cfg.Embedded(path) }

// TakesDatabases reports whether a new bucket of this node gets its database in its folder. An agent
// of data format 6 would not find it there, and MariaDB must not run on a network file system.
func (s *Service) TakesDatabases() bool {
	if s.cfg.Features != nil && !s.cfg.Features.Allows(feature.Links) {
		return false
	}

	existing := s.cfg.Dir
	for existing != filepath.Dir(existing) {
		if _, err := os.Stat(existing); !errors.Is(err, fs.ErrNotExist) {
			break
		}
		existing = filepath.Dir(existing)
	}
	return !netfs.IsRemote(existing)
}

// LimitDatabase tells the database in a bucket's folder how much it may write, so that not even its
// first puts can fill the disk. The agent renews that each second, and so also makes up for a failure.
func (s *Service) LimitDatabase(ctx context.Context, p *wire.PersistentInstance, at sqlstore.Server) error {
	database, err := sqlstore.OpenServer(ctx, at, sqlstore.Config{PoolSize: 1})
	if err != nil {
		return err
	}
	defer database.Close()

	dir := s.Dir(p)
	free, err := dir.free()
	if err == nil {
		_, err = database.SetRoom(ctx, sqlstore.Disk{Free: free + dir.minFree + dir.cache.Reclaimable(dir.path), MinFree: dir.minFree})
	}
	if err != nil && s.cfg.Logger != nil {
		s.cfg.Logger.Warn("a new database is not limited by storage_min_free yet", "framedb_id", p.ID, "err", err)
	}
	return nil
}

// keepUp locks the folder of a bucket that this agent serves, and renews its description. A full or
// read-only disk refuses both, and must still be read, so the next round just tries again.
func (s *Service) keepUp(p *wire.PersistentInstance) {
	dir := s.Dir(p)
	if dir == nil {
		return
	}

	s.locks.take(dir.path)
	if err := dir.describe(p); err != nil && s.cfg.Logger != nil {
		s.cfg.Logger.Debug("the description of a bucket could not be written", "framedb_id", p.ID, "err", err)
	}
}

// KeepFolder leaves the folder of a removed bucket ready for an adoption.
func (s *Service) KeepFolder(p *wire.PersistentInstance) {
	dir := s.Dir(p)
	if dir == nil {
		return
	}

	if p.Status.Adoption == "" && dir.Probe() == nil {
		s.keepUp(p)
	}
	s.locks.release(dir.path)
}

// folderLocks has the open lock files of the folders that this agent serves.
type folderLocks struct {
	mu   sync.Mutex
	held map[string]*os.File // by folder
}

// take locks a folder if it can.
func (l *folderLocks) take(folder string) {
	if l.holds(folder) {
		return
	}

	file, err := lock(folder, os.O_CREATE)
	if err != nil {
		return
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	if l.held == nil {
		l.held = map[string]*os.File{}
	}
	l.held[folder] = file
}

// holds is false if the lock is that of another folder, which has had this path.
func (l *folderLocks) holds(folder string) bool {
	l.mu.Lock()
	file := l.held[folder]
	l.mu.Unlock()
	if file == nil {
		return false
	}

	ours, ourErr := file.Stat()
	now, err := os.Stat(filepath.Join(folder, lockFile))
	if ourErr == nil && err == nil && os.SameFile(ours, now) {
		return true
	}

	l.release(folder)
	return false
}

// isTaken reports whether another agent holds the lock of a folder. It changes nothing.
func (l *folderLocks) isTaken(folder string) bool {
	if l.holds(folder) {
		return false
	}

	file, err := lock(folder, 0)
	if err == nil {
		file.Close()
	}
	return errors.Is(err, syscall.EWOULDBLOCK)
}

func (l *folderLocks) release(folder string) {
	l.releaseIf(func(held string) bool { return held == folder })
}

func (l *folderLocks) releaseIf(isDone func(folder string) bool) {
	l.mu.Lock()
	defer l.mu.Unlock()

	for folder, file := range l.held {
		if isDone(folder) {
			file.Close()
			delete(l.held, folder)
		}
	}
}

func lock(folder string, flags int) (*os.File, error) {
	file, err := os.OpenFile(filepath.Join(folder, lockFile), os.O_RDWR|flags, 0o600)
	if err != nil {
		return nil, err
	}

	if err := syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		file.Close()
		return nil, err
	}
	return file, nil
}
