package buckettest

import (
	"database/sql"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/go-sql-driver/mysql"

	"github.com/framedb/framedb/internal/persistent/sqlitedb"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

// sqlitePrefix and a path are the DSN of a database in SQLite.
const sqlitePrefix = "sqlite://"

// files has the SQLite databases of all tests in the process.
var files sqlitedb.Files

// NewDatabase returns the DSN of an empty database for a bucket. With FRAMEDB_TEST_ENGINE=sqlite, it is
// a file, and the server stays unused.
func NewDatabase(t testing.TB, server *mysqltest.Server) (dsn string) {
	t.Helper()
	if os.Getenv("FRAMEDB_TEST_ENGINE") != "sqlite" {
		return server.Database()
	}

	path := filepath.Join(t.TempDir(), "bucket.db")
	must(t, sqlitedb.Create(path))
	must(t, files.Open(path))
	t.Cleanup(func() { must(t, files.Close(path)) })
	return sqlitePrefix + path
}

// IsSQLite reports whether a DSN names a file. Such a DSN is also the URL in its bucket's status.
func IsSQLite(dsn string) bool { return strings.HasPrefix(dsn, sqlitePrefix) }

// Embedded returns the database in a file of NewDatabase.
func Embedded(path string) *sqlstore.Embedded { return files.At(path) }

// ServerOf returns the login for a DSN of NewDatabase or mysqltest.
func ServerOf(t testing.TB, dsn string) sqlstore.Server {
	t.Helper()
	if path, isFile := strings.CutPrefix(dsn, sqlitePrefix); isFile {
		return Embedded(path).Server()
	}

	cfg, err := mysql.ParseDSN(dsn)
	must(t, err)
	return sqlstore.Server{Socket: cfg.Addr, User: cfg.User, Database: cfg.DBName}
}

// openRaw connects to a database past sqlstore, until the test ends.
func openRaw(t testing.TB, dsn string) (db *sql.DB) {
	t.Helper()
	if path, isFile := strings.CutPrefix(dsn, sqlitePrefix); isFile {
		db = sql.OpenDB(Embedded(path).File())
	} else {
		var err error
		db, err = sql.Open("mysql", dsn)
		must(t, err)
	}

	t.Cleanup(func() { db.Close() })
	return db
}
