package sqlstore_test

import (
	"bytes"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

func mustExec(t testing.TB, db *sql.DB, statements ...string) {
	t.Helper()
	for _, s := range statements {
		if _, err := db.Exec(s); err != nil {
			t.Fatalf("%s: %v", s, err)
		}
	}
}

func number(t *testing.T, db *sql.DB, query string) (n int) {
	t.Helper()
	if err := db.QueryRow(query).Scan(&n); err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	return n
}

func mustPut(t *testing.T, store *objects.Store, key string, size int, opts objects.PutOptions) {
	t.Helper()
	if _, err := store.Put(t.Context(), objects.Key(key), bytes.NewReader(make([]byte, size)), opts); err != nil {
		t.Fatal(err)
	}
}

// sequence returns a derived table with the numbers from 1 to n, at most 100,000, in the column seq.
func sequence(n int) string {
	return fmt.Sprintf(`(WITH RECURSIVE r (i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM r WHERE i < 499)
		SELECT 500 * a.i + b.i + 1 AS seq FROM r a, r b WHERE 500 * a.i + b.i < %d) s`, n)
}

// clone copies the object under key to prefix1 … prefix<n>.
func clone(t *testing.T, db *sql.DB, key, prefix string, n int) {
	t.Helper()
	mustExec(t, db,
		fmt.Sprintf("INSERT INTO data_table SELECT CONCAT('%s', seq), data FROM %s, (SELECT data FROM data_table WHERE `key` = '%s') d", prefix, sequence(n), key),
		fmt.Sprintf("INSERT INTO framedb_objects SELECT CONCAT('%s', seq), version, expires, meta FROM %s, (SELECT * FROM framedb_objects WHERE k = '%s') m", prefix, sequence(n), key))
}

func TestListCostIsProportionalToResult(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	dsn := mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0").Database()
	store, db := objects.New(open(t, dsn, sqlstore.Config{})), plain(t, dsn)
	for i := range 10 {
		mustPut(t, store, fmt.Sprint("few/", i), 1, objects.PutOptions{})
	}
	clone(t, db, "few/0", "many/", 100_000)
	rowsRead := func() (sum int) {
		for _, name := range []string{"Handler_read_key", "Handler_read_next"} {
			var n int
			if err := db.QueryRow("SHOW GLOBAL STATUS LIKE '"+name+"'").Scan(&name, &n); err != nil {
				t.Fatal(err)
			}
			sum += n
		}
		return sum
	}
	check := func(list func(objects.ListOptions) (objects.Page, error)) {
		for opts, want := range map[objects.ListOptions]int{{Prefix: "few/"}: 10, {Delimiter: "/"}: 2, {After: "many/5", Limit: 10}: 10} {
			before := rowsRead()
			page, err := list(opts)
			got, rows := len(page.Objects)+len(page.Folders), rowsRead()-before
			if err != nil || got != want || rows > 150 {
				t.Errorf("%+v: %d entries for %d rows, %v; want %d entries", opts, got, rows, err, want)
			}
		}
	}
	check(func(opts objects.ListOptions) (objects.Page, error) { return store.List(t.Context(), opts) })
	mustExec(t, db, "INSERT INTO data_table SELECT CONCAT('cam?0?0__', seq, '__8x8'), '' FROM "+sequence(20_000))
	check(func(opts objects.ListOptions) (objects.Page, error) { return store.ListSorted(t.Context(), opts) })
}

func TestSweepFreesAllExpiredObjects(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	dsn := mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0").Database()
	store, old := objects.New(open(t, dsn, sqlstore.Config{})), rawSQL{DB: plain(t, dsn)}
	mustPut(t, store, "stays", 1, objects.PutOptions{TTL: time.Hour})
	mustPut(t, store, "frame", 1, objects.PutOptions{TTL: time.Millisecond})
	clone(t, old.DB, "frame", "frame", 15_000)
	old.Write(t, "frame7", []byte("overwritten"))
	old.DamageMetadata(t, "frame8")
	testkit.Until(t, "the objects expire", func() error {
		if found, err := store.Exists(t.Context(), "frame"); found || err != nil {
			return fmt.Errorf("found %v, %v", found, err)
		}
		return nil
	})
	swept, err := store.Sweep(t.Context(), objects.SweepAges{Quick: true})
	rows, metas := number(t, old.DB, "SELECT COUNT(*) FROM data_table"), number(t, old.DB, "SELECT COUNT(*) FROM framedb_objects")
	if err != nil || swept.Expired != 15_001 || rows != 2 || metas != 1 || string(old.Read(t, "frame7")) != "overwritten" {
		t.Errorf("%+v, %v; %d rows and %d of metadata are left", swept, err, rows, metas)
	}
}

// Concurrent puts of new keys share transactions. Each gets its own result, also if one of
// them fails or the answer to a COMMIT is lost.
func TestConcurrentPutsShareTransactions(t *testing.T) {
	t.Parallel()
	s := mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0")
	for _, fault := range []string{"none", "a key in use", "lost answers"} {
		dsn := s.Database()
		f := newFaulty(t, dsn)
		b := open(t, dsn, sqlstore.Config{Connector: f})
		store := objects.New(b)
		if fault == "a key in use" {
			rawSQL{DB: plain(t, dsn)}.Write(t, "taken", []byte("theirs"))
		}
		const puts = 50
		var commits atomic.Int64
		release := make(chan struct{})
		f.set(func(f *faulty) {
			f.after = func(o op) bool {
				if o.kind != "commit" {
					return false
				}
				<-release
				return commits.Add(1) <= 3 && fault == "lost answers"
			}
		})
		var wg sync.WaitGroup
		put := func(key string) {
			_, err := store.Put(t.Context(), objects.Key(key), strings.NewReader(key), objects.PutOptions{Condition: objects.Condition{IfAbsent: true}})
			want := key
			if refused := key == "taken" && fault == "a key in use"; refused && errors.Is(err, wire.ErrPrecondition) {
				want, err = "theirs", nil
			}
			if got, _, readErr := store.ReadAll(t.Context(), objects.Key(key), 100); err != nil || readErr != nil || string(got) != want {
				t.Errorf("%s: put %s: %v; read %q, %v", fault, key, err, got, readErr)
			}
		}
		waiting := func(n int) {
			testkit.Until(t, "the puts wait", func() error {
				if got := b.WaitingInserts(); got != n {
					return fmt.Errorf("%d of %d", got, n)
				}
				return nil
			})
		}
		for i := range puts {
			wg.Go(func() { put(fmt.Sprint(i)) })
		}
		waiting(puts - 2)
		wg.Go(func() { put("taken") })
		waiting(puts - 1)
		close(release)
		wg.Wait()
		if fault == "none" && commits.Load() != 3 {
			t.Errorf("%d commits, want 3", commits.Load())
		}
	}
}

// MySQL 8 answers from a cache unless the session turns it off. MariaDB lacks the variable.
func TestUsageBypassesMySQLsCache(t *testing.T) {
	t.Parallel()
	dsn := mysqltest.Start(t).Database()
	f := newFaulty(t, dsn)
	f.vars = map[string]string{"version": "8.0.36", "max_allowed_packet": "67108864"}
	b := open(t, dsn, sqlstore.Config{Connector: f})
	var first string
	f.set(func(f *faulty) {
		f.before = func(o op) error {
			if first == "" {
				first = o.text
			}
			return nil
		}
	})
	if n, err := b.Usage(t.Context()); err != nil || n <= 0 || first != "SET SESSION information_schema_stats_expiry = 0" {
		t.Errorf("%d bytes, %v; the first statement was %q", n, err, first)
	}
}
