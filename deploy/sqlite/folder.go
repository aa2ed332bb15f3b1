package sqlite

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/internal/lib/atomicfile"
	"github.com/framedb/framedb/internal/persistent/buckets/folders"
	"github.com/framedb/framedb/internal/persistent/sqlitedb"
	"github.com/framedb/framedb/internal/persistent/startfault"
)

// The files in a bucket's folder:
//
//	sqlite/IDENTITY.db         the database, with -wal and -shm while it is open
//	sqlite/converting          says that database/ is an unfinished copy
//	database/                  MariaDB, which the process driver keeps
//	.set-aside-sqlite-TIME/    sqlite/ after a conversion or a rebuild
const (
	fileSuffix     = ".db"
	convertingName = "converting"
	setAsidePrefix = ".set-aside-sqlite-"
)

// folder is the database of one bucket. What exists on the disk decides its engine.
type folder struct {
	d        *Driver
	id       wire.FrameDBID
	identity string
	path     string
	server   deploy.FolderStorage

	mu         sync.Mutex
	conversion *conversion // guarded by mu; the latest, or nil
	openErr    error       // guarded by mu; why the file is not open
}

func (f *folder) dir() string    { return filepath.Join(f.path, folders.SQLiteFolder) }
func (f *folder) file() string   { return filepath.Join(f.dir(), f.identity+fileSuffix) }
func (f *folder) marker() string { return filepath.Join(f.dir(), convertingName) }

// layout is what a folder has.
type layout struct {
	// label is the identity in the name of the SQLite file, which may be another bucket's. It is empty without one.
	label string
	// isConverting says that the marker exists.
	isConverting bool
	// hasServer says that MariaDB's directory exists.
	hasServer bool
}

// isEmbedded reports whether SQLite has the bucket. Beside a finished MariaDB, a file is a former one.
func (l layout) isEmbedded() bool { return l.label != "" && (l.isConverting || !l.hasServer) }

func (f *folder) readLayout() (l layout, err error) {
	entries, err := os.ReadDir(f.dir())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return l, err
	}

	for _, entry := range entries {
		label, isDatabase := strings.CutSuffix(entry.Name(), fileSuffix)
		if isDatabase && l.label != f.identity {
			l.label = label
		}
		l.isConverting = l.isConverting || entry.Name() == convertingName
	}

	_, err = os.Stat(filepath.Join(f.path, deploy.DatabaseFolder))
	if errors.Is(err, fs.ErrNotExist) {
		return l, nil
	}
	l.hasServer = err == nil
	return l, err
}

func (f *folder) observeLocked(ctx context.Context) (deploy.Storage, error) {
	seen := deploy.Storage{
		Exists: true, Engine: wire.EngineSQLite, Node: f.d.cfg.Node, Wanted: wire.StorageReplicas{TiDB: 1},
		Data: deploy.StorageData{Place: f.dir(), Bucket: f.identity},
	}
	if f.conversion.isRunning() {
		seen.Reason = fmt.Sprintf("its database is being converted to MariaDB for the other nodes: %d rows are copied", f.conversion.rows.Load())
		return seen, nil
	}

	found, err := f.readLayout()
	if err != nil {
		return deploy.Storage{}, err
	}
	if !found.isEmbedded() {
		return f.observeServer(ctx, found)
	}

	seen.Data.Bucket, seen.File = found.label, f.file()
	seen.Running = f.d.cfg.Files.IsOpen(f.file())
	seen.NeedsApply = !seen.Running || found.isConverting || f.isConversionDueLocked()
	switch {
	case seen.Running:
		seen.Ready.TiDB = 1
	case f.openErr != nil:
		seen.Reason = wire.AsError(f.openErr).Message
	default:
		seen.Reason = "its database is being opened"
	}
	return seen, nil
}

func (f *folder) observeServer(ctx context.Context, found layout) (deploy.Storage, error) {
	// A file that is gone would still take puts, which no disk keeps.
	if err := f.d.cfg.Files.Close(f.file()); err != nil {
		f.d.cfg.Logger.Warn("a missing database could not be closed", "framedb_id", f.id, "err", err)
	}

	seen, err := f.server.ObserveStorage(ctx, f.id)
	seen.NeedsApply = seen.NeedsApply || (found.label != "" && seen.Data.Place != "")
	return seen, err
}

func (f *folder) applyLocked(ctx context.Context, spec wire.StorageSpec, password deploy.StoragePassword) error {
	if f.conversion.isRunning() {
		return wire.Errorf(wire.CodeUnavailable, "its database is being converted to MariaDB, and takes the change afterwards")
	}

	found, err := f.readLayout()
	switch {
	case err != nil:
		return err
	case found.isEmbedded():
		if found.isConverting {
			f.discardCopy(ctx)
		}
	case found.hasServer:
		return f.applyServer(ctx, found, spec, password)
	case f.d.cfg.IsPreferred() && f.mayUseSQLite(&spec):
		if err := f.create(); err != nil {
			return err
		}
	default:
		failure := f.applyServer(ctx, found, spec, password)
		if !errors.Is(failure, startfault.ErrConfined) || !f.d.cfg.IsFallback || !f.mayUseSQLite(&spec) {
			return failure
		}
		if err := f.createInstead(ctx, failure); err != nil {
			return err
		}
	}

	f.openErr = f.d.cfg.Files.Open(f.file())
	if f.openErr == nil && f.isConversionDueLocked() {
		f.conversion = f.startConversion(spec, password)
	}
	return f.openErr
}

// mayUseSQLite decides for a new database. Parameters are settings of a server.
func (f *folder) mayUseSQLite(spec *wire.StorageSpec) bool {
	return !f.d.cfg.IsShared() && len(spec.Parameters.TiDB) == 0
}

// createInstead replaces a server's new directory, which has never had an object.
func (f *folder) createInstead(ctx context.Context, failure error) error {
	f.d.cfg.Logger.Warn("a new bucket gets SQLite in place of MariaDB", "framedb_id", f.id, "err", failure)
	if err := f.server.RemoveStorage(ctx, f.id); err != nil {
		return err
	}
	return f.create()
}

func (f *folder) create() error {
	f.d.cfg.Logger.Info("creating a database", "framedb_id", f.id, "engine", wire.EngineSQLite, "dir", f.dir())
	if err := sqlitedb.Create(f.file()); err != nil {
		return err
	}
	return atomicfile.TrySyncDir(f.path)
}

// applyServer first finishes a conversion that was killed before its last step.
func (f *folder) applyServer(ctx context.Context, found layout, spec wire.StorageSpec, password deploy.StoragePassword) error {
	if found.label != "" {
		seen, err := f.server.ObserveStorage(ctx, f.id)
		if err != nil {
			return err
		}
		if seen.Data.Place == "" {
			return wire.Errorf(wire.CodeConflict, "%s has a SQLite database, and a directory %s without data. "+
				"Put the data of MariaDB back there, or move that directory away to use SQLite's", f.path, deploy.DatabaseFolder)
		}

		if _, err := f.moveAside(); err != nil {
			return err
		}
	}
	return f.server.ApplyStorage(ctx, f.id, spec, password)
}

// stopLocked ends a conversion, and closes the file.
func (f *folder) stopLocked() error {
	f.conversion.stop()
	f.conversion = nil
	return f.d.cfg.Files.Close(f.file())
}

func (f *folder) removeLocked(ctx context.Context) error {
	if err := f.stopLocked(); err != nil {
		return err
	}
	if err := f.server.RemoveStorage(ctx, f.id); err != nil {
		return err
	}
	return os.RemoveAll(f.dir())
}

func (f *folder) setAsideLocked(ctx context.Context) (string, error) {
	if err := f.stopLocked(); err != nil {
		f.d.cfg.Logger.Warn("the former database could not be closed", "framedb_id", f.id, "err", err)
	}
	found, err := f.readLayout()
	if err != nil {
		return "", err
	}

	// What does not have the bucket goes first, or it would take over after a kill in between.
	if found.isEmbedded() {
		if err := f.server.RemoveStorage(ctx, f.id); err != nil {
			return "", err
		}
		return f.moveAside()
	}
	if _, err := f.moveAside(); err != nil {
		return "", err
	}
	return f.server.SetAsideStorage(ctx, f.id)
}

// moveAside renames SQLite's directory, and returns the new path, or "" if there is none.
func (f *folder) moveAside() (string, error) {
	kept := filepath.Join(f.path, setAsidePrefix+time.Now().UTC().Format("20060102T150405.000Z"))
	if err := os.Rename(f.dir(), kept); errors.Is(err, fs.ErrNotExist) {
		return "", nil
	} else if err != nil {
		return "", err
	}
	return kept, atomicfile.TrySyncDir(f.path)
}
