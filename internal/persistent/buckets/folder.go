package buckets

import (
	"context"
	"os"
	"path/filepath"
	"slices"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/netfs"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
)

const (
	// databaseFolder is deploy.DatabaseFolder, which the driver fills.
	databaseFolder = "database"
	// SQLiteFolder takes its place while the bucket is in SQLite.
	SQLiteFolder = "sqlite"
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

// TakesDatabases reports whether a new bucket of this node gets its database in its folder. MariaDB
// must not run on a network file system.
func (s *Service) TakesDatabases() bool {
	return !netfs.IsRemote(existingAncestor(s.cfg.Dir))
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
		minFree, whyFull := dir.limit()
		_, err = database.SetRoom(ctx, sqlstore.Disk{Free: free + minFree + dir.cache.Reclaimable(dir.path), MinFree: minFree, WhyFull: whyFull})
	}
	if err != nil && s.cfg.Logger != nil {
		s.cfg.Logger.Warn("a new database is not limited by storage_min_free yet", "framedb_id", p.ID, "err", err)
	}
	return nil
}
