// Package sqlite gives the buckets of a single machine a SQLite database in their folder, and
// converts that to MariaDB once other nodes must reach it. All other databases are the process
// driver's. internal/persistent/sqlitedb/DESIGN.md describes the files and the conversion.
package sqlite

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"sync"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/deploy/process"
	"github.com/framedb/framedb/internal/persistent/buckets"
	"github.com/framedb/framedb/internal/persistent/sqlitedb"
)

// Config configures a Driver.
type Config struct {
	Node wire.NodeName
	// Dir is the setting bodies_dir, as an absolute path.
	Dir   string
	Files *sqlitedb.Files
	// Password is the deployment's, and the default of a database.
	Password string
	// IsPreferred reports whether a new bucket gets SQLite while its node is alone.
	IsPreferred func() bool
	// IsFallback says that such a bucket also gets SQLite if MariaDB is not allowed to use its folder.
	IsFallback bool
	// PrefersTiDB says that the process driver gives each new database TiDB.
	PrefersTiDB bool
	// IsShared reports whether the deployment has other nodes.
	IsShared func() bool
	// Room returns the bytes that may still be written below Dir.
	Room   func() (int64, error)
	Logger *slog.Logger
}

// Driver is safe for concurrent use. Each conversion has a goroutine, which Close waits for.
type Driver struct {
	*process.Driver
	cfg Config

	mu      sync.Mutex
	folders map[string]*folder // guarded by mu; by path

	// beforeStep lets a test interrupt a conversion.
	beforeStep func(step string)
}

var _ deploy.FolderDriver = (*Driver)(nil)

// New returns a Driver; it starts nothing.
func New(servers *process.Driver, cfg Config) *Driver {
	return &Driver{Driver: servers, cfg: cfg, folders: map[string]*folder{}, beforeStep: func(string) {}}
}

// InFolder implements deploy.FolderDriver.
func (d *Driver) InFolder(identity string) deploy.FolderStorage {
	return folderStorage{d, identity}
}

// StopFolders implements deploy.FolderDriver.
func (d *Driver) StopFolders(ctx context.Context, id wire.FrameDBID) error {
	err := d.stopIf(func(f *folder) bool { return f.id == id })
	return errors.Join(err, d.Driver.StopFolders(ctx, id))
}

// Close ends the conversions, and closes the files. It then closes the process driver.
func (d *Driver) Close(ctx context.Context) error {
	err := d.stopIf(func(*folder) bool { return true })
	return errors.Join(err, d.Driver.Close(ctx))
}

func (d *Driver) stopIf(isMeant func(*folder) bool) (err error) {
	var meant []*folder
	d.mu.Lock()
	for _, f := range d.folders {
		if isMeant(f) {
			meant = append(meant, f)
		}
	}
	d.mu.Unlock()

	for _, f := range meant {
		f.mu.Lock()
		err = errors.Join(err, f.stopLocked())
		f.mu.Unlock()
	}
	return err
}

func (d *Driver) folderOf(id wire.FrameDBID, identity string) *folder {
	path := filepath.Join(d.cfg.Dir, string(id)+"."+identity)

	d.mu.Lock()
	defer d.mu.Unlock()
	if d.folders[path] == nil {
		d.folders[path] = &folder{d: d, id: id, identity: identity, path: path, server: d.Driver.InFolder(identity)}
	}
	return d.folders[path]
}

// folderStorage is the driver for the database in the folder of the bucket with this identity.
type folderStorage struct {
	d        *Driver
	identity string
}

// lock returns the folder, which the caller must unlock.
func (s folderStorage) lock(id wire.FrameDBID) *folder {
	f := s.d.folderOf(id, s.identity)
	f.mu.Lock()
	return f
}

func (s folderStorage) StorageNodeBound() bool { return true }

func (s folderStorage) ObserveStorage(ctx context.Context, id wire.FrameDBID) (deploy.Storage, error) {
	f := s.lock(id)
	defer f.mu.Unlock()
	return f.observeLocked(ctx)
}

func (s folderStorage) ApplyStorage(ctx context.Context, id wire.FrameDBID, spec wire.StorageSpec, password deploy.StoragePassword) error {
	f := s.lock(id)
	defer f.mu.Unlock()
	return f.applyLocked(ctx, spec, password)
}

func (s folderStorage) StopStorage(ctx context.Context, id wire.FrameDBID) error {
	f := s.lock(id)
	defer f.mu.Unlock()
	return errors.Join(f.stopLocked(), f.server.StopStorage(ctx, id))
}

// AbandonStorage implements buckets.Abandoner.
func (s folderStorage) AbandonStorage(ctx context.Context, id wire.FrameDBID) error {
	f := s.lock(id)
	defer f.mu.Unlock()
	return errors.Join(f.stopLocked(), f.server.(buckets.Abandoner).AbandonStorage(ctx, id))
}

func (s folderStorage) RemoveStorage(ctx context.Context, id wire.FrameDBID) error {
	f := s.lock(id)
	defer f.mu.Unlock()
	return f.removeLocked(ctx)
}

func (s folderStorage) SetAsideStorage(ctx context.Context, id wire.FrameDBID) (string, error) {
	f := s.lock(id)
	defer f.mu.Unlock()
	return f.setAsideLocked(ctx)
}
