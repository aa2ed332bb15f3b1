package folders

import (
	"os"
	"path/filepath"
	"slices"

	"github.com/framedb/framedb/internal/lib/netfs"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/persistent/startfault"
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

// TakesDatabases reports whether a new bucket of this node gets its database in its folder. MariaDB
// must not run on a network file system.
func (s *Service) TakesDatabases() bool {
	return !netfs.IsRemote(existingAncestor(s.cfg.Dir))
}

// DiskOfDatabase returns the space that limits the database in the folder.
func (d *Dir) DiskOfDatabase() (sqlstore.Disk, error) {
	free, err := d.free()
	if err != nil {
		return sqlstore.Disk{}, err
	}

	minFree, whyFull := d.limit()
	return sqlstore.Disk{Free: free + minFree + d.cache.Reclaimable(d.path), MinFree: minFree, WhyFull: whyFull}, nil
}

// damagedFile is empty. It makes the next agent check the database, which the one before found damaged.
const damagedFile = "database-damaged"

// SetDamaged reports no failure, because the next read of the damaged page finds it again.
func (d *Dir) SetDamaged(isDamaged bool) {
	path := filepath.Join(d.path, damagedFile)
	switch {
	case d.WasDamaged() == isDamaged, d.Probe() != nil, d.CheckOwner() != nil:
	case isDamaged:
		_ = os.WriteFile(path, nil, 0o600)
	default:
		_ = os.Remove(path)
	}
}

// WasDamaged returns what SetDamaged has noted.
func (d *Dir) WasDamaged() bool {
	_, err := os.Stat(filepath.Join(d.path, damagedFile))
	return err == nil
}

// OwnerCure returns the remedy if the agent cannot open a file of the database, or "". MariaDB reports
// such a table as it does a damaged one.
func (d *Dir) OwnerCure() string {
	return startfault.OwnerCure(filepath.Join(d.path, databaseFolder)) + startfault.OwnerCure(filepath.Join(d.path, SQLiteFolder))
}
