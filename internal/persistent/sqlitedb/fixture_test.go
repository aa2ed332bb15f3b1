package sqlitedb

import (
	"database/sql"
	"path/filepath"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
)

func TestMain(m *testing.M) { testkit.RunAndCheckLeaks(m) }

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// database is an open file with the table t(k, v).
type database struct {
	*sql.DB
	t     testing.TB
	files *Files
	path  string
}

func newDatabase(t testing.TB, dir string) *database {
	t.Helper()
	path := filepath.Join(dir, "a folder?with#marks%20", "test.db")
	must(t, Create(path))

	d := at(t, path)
	must(t, d.files.Open(path))
	d.exec("CREATE TABLE t (k BLOB NOT NULL PRIMARY KEY, v BLOB) STRICT")
	return d
}

// at returns a database that is not open yet.
func at(t testing.TB, path string) *database {
	d := &database{t: t, files: &Files{}, path: path}
	d.DB = sql.OpenDB(d.files.slotOf(path))
	t.Cleanup(func() {
		d.Close()
		d.files.CloseAll()
	})
	return d
}

func (d *database) exec(query string, args ...any) {
	d.t.Helper()
	_, err := d.Exec(query, args...)
	must(d.t, err)
}

func (d *database) count(where string, args ...any) (n int) {
	d.t.Helper()
	must(d.t, d.QueryRow("SELECT COUNT(*) FROM t WHERE "+where, args...).Scan(&n))
	return n
}

// waiting returns how many transactions wait for their turn.
func (d *database) waiting() int {
	w := d.files.slotOf(d.path).open.Load().writer
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.waiting)
}
