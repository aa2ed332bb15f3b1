// Package buckettest gives tests a bucket on a real database, without an agent, and lets them
// damage its files.
package buckettest

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets"
	"github.com/framedb/framedb/internal/persistent/buckets/folders"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
	"github.com/framedb/framedb/internal/test/testkit/objecttest"
)

// Bucket is a bucket named "corpus", whose files are on the node n1.
type Bucket struct {
	*objects.Store
	Files
	Backend *sqlstore.Backend
	Catalog bodies.Catalog
	DSN     string
	// Config is what Backend was opened with.
	Config bodies.Bucket
}

// New returns an empty bucket. Each function may change its configuration, for example to wrap the store.
func New(t testing.TB, server *mysqltest.Server, configure ...func(*bodies.Bucket)) *Bucket {
	t.Helper()
	row := &wire.PersistentInstance{ID: "corpus"}
	row.Bodies = &wire.Bodies{Node: "n1", Identity: "0123456789abcdef"}

	service := buckets.New(buckets.Config{Node: "n1", Dir: t.TempDir()})
	t.Cleanup(service.Close)
	dir := service.Folders().Dir(row)
	must(t, dir.Create())

	b := &Bucket{DSN: NewDatabase(t, server), Config: bodies.Bucket{ID: row.ID, Identity: row.Bodies.Identity, Creating: true, Store: dir, Recorder: dir, Linker: dir}}
	b.Config.Recorded, b.Config.SpareLife = dir.Recorded, func() time.Duration { return time.Hour }
	for _, change := range configure {
		change(&b.Config)
	}

	backend, err := Open(t, b.DSN, b.Config)
	must(t, err)

	b.Backend, b.Store, b.Catalog = backend, objects.New(backend), sqlstore.CatalogOf(backend)
	b.Files = FilesOf(t, b.DSN, dir)
	return b
}

// Open opens a database as a bucket, as another agent would, until the test ends.
func Open(t testing.TB, dsn string, bucket bodies.Bucket) (*sqlstore.Backend, error) {
	t.Helper()
	backend, err := sqlstore.OpenServer(t.Context(), ServerOf(t, dsn), sqlstore.Config{Bucket: &bucket})
	if err == nil {
		t.Cleanup(func() { backend.Close() })
	}
	return backend, err
}

// Files reaches the database and the files of a bucket directly. It implements objecttest.RawAccess.
type Files struct {
	objecttest.SQL
	Dir *folders.Dir

	isSQLite bool
}

// FilesOf returns the Files of a bucket with this database and folder.
func FilesOf(t testing.TB, dsn string, dir *folders.Dir) Files {
	t.Helper()
	return Files{SQL: objecttest.SQL{DB: openRaw(t, dsn)}, Dir: dir, isSQLite: IsSQLite(dsn)}
}

// TablesQuery returns a statement that selects the names of the database's tables.
func (f Files) TablesQuery() string {
	if f.isSQLite {
		return "SELECT name FROM sqlite_schema WHERE type = 'table'"
	}
	return "SELECT table_name FROM information_schema.tables WHERE table_schema = DATABASE()"
}

// NameOf returns the name of an object's body.
func (f Files) NameOf(t testing.TB, key string) bodies.Name {
	t.Helper()
	var version []byte
	must(t, f.DB.QueryRow("SELECT version FROM framedb_objects WHERE k = ?", []byte(key)).Scan(&version))

	return bodies.Name(version)
}

// PathOf returns the file of an object.
func (f Files) PathOf(t testing.TB, key string) string {
	t.Helper()
	name := f.NameOf(t, key).String()
	return filepath.Join(f.Dir.Path(), name[:2], name)
}

// Damage changes a bit in the middle of an object's file.
func (f Files) Damage(t testing.TB, key string) {
	t.Helper()
	FlipBit(t, f.PathOf(t, key))
}

// Hidden counts the rows and the files that belong to no object.
func (f Files) Hidden(t testing.TB) int {
	t.Helper()
	var withBody int
	must(t, f.DB.QueryRow("SELECT COUNT(DISTINCT version) FROM framedb_chunks").Scan(&withBody))

	return f.SQL.Hidden(t) + max(len(Bodies(t, f.Dir.Path()))-withBody, 0)
}

// Bodies returns the paths of all bodies below a folder.
func Bodies(t testing.TB, folder string) (paths []string) {
	t.Helper()
	must(t, filepath.WalkDir(folder, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}

		if _, invalid := bodies.ParseName(entry.Name()); invalid == nil {
			paths = append(paths, path)
		}
		return nil
	}))
	return paths
}

// FlipBit changes a bit in the middle of a file, in place. A second call undoes that.
func FlipBit(t testing.TB, path string) {
	t.Helper()
	info, err := os.Stat(path)
	must(t, err)
	must(t, os.Chmod(path, 0o600))

	file, err := os.OpenFile(path, os.O_RDWR, 0)
	must(t, err)
	defer file.Close()

	var one [1]byte
	_, err = file.ReadAt(one[:], info.Size()/2)
	must(t, err)
	one[0] ^= 4
	_, err = file.WriteAt(one[:], info.Size()/2)
	must(t, err)

	must(t, file.Chmod(info.Mode()))
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
