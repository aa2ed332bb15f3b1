package sqlstore_test

import (
	"bytes"
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/go-sql-driver/mysql"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/persistent/tikv"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
	"github.com/framedb/framedb/internal/test/testkit/objecttest"
)

// TestTiDBPassesStoreSuite runs the suite against a real TiDB; see onTiDB.
func TestTiDBPassesStoreSuite(t *testing.T) {
	onTiDB(t, func(dsn string) {
		objecttest.Run(t, suite(t, func() string { return freshDatabase(t, dsn) }))
	})
}

// TestTiDBPassesStoreSuiteInOptimisticMode is the same where transactions find conflicts at COMMIT.
func TestTiDBPassesStoreSuiteInOptimisticMode(t *testing.T) {
	onTiDB(t, func(dsn string) {
		setGlobal(t, plain(t, dsn), "tidb_txn_mode", "optimistic")
		objecttest.Run(t, suite(t, func() string { return freshDatabase(t, dsn) }))
	})
}

// TiDB's row limit is lowered after Open, which causes error 8025.
func TestTiDBHandlesLoweredEntryLimit(t *testing.T) {
	onTiDB(t, func(dsn string) {
		db := plain(t, dsn)
		dsn = freshDatabase(t, dsn)
		f := newFaulty(t, dsn)
		b := open(t, dsn, sqlstore.Config{Connector: f, PoolSize: 1})
		store, old := objects.New(b), rawSQL{DB: plain(t, dsn)}
		data := make([]byte, b.Limits().Row)
		put := func() error {
			data[0]++ // TiDB writes no row that stays as it is
			_, err := store.Put(t.Context(), "o", bytes.NewReader(data), objects.PutOptions{})
			return err
		}
		if err := put(); err != nil || !bytes.Equal(old.Read(t, "o"), data) {
			t.Fatalf("an object of the row limit: %v", err)
		}
		setGlobal(t, db, "tidb_txn_entry_size_limit", fmt.Sprint(b.Limits().Chunk+8<<10))
		f.breakOnce() // the setting applies only to new connections
		if err := put(); err != nil || old.Read(t, "o") != nil {
			t.Errorf("a row that does not fit any more, for which parts do: %v", err)
		}
		if got, _, err := store.ReadAll(t.Context(), "o", 1<<30); err != nil || !bytes.Equal(got, data) {
			t.Errorf("got %d, %v", len(got), err)
		}
		setGlobal(t, db, "tidb_txn_entry_size_limit", fmt.Sprint(b.Limits().Chunk-8<<10))
		f.breakOnce()
		err := put()
		var me *mysql.MySQLError
		if !errors.Is(err, wire.ErrTooLarge) || !errors.As(err, &me) || me.Number != 8025 {
			t.Errorf("parts that fit nowhere: %v", err)
		}
	})
}

// Two writers of one key conflict at COMMIT (error 9007) and retry until both succeed.
func TestTiDBWriteConflictsAreRetried(t *testing.T) {
	onTiDB(t, func(dsn string) {
		setGlobal(t, plain(t, dsn), "tidb_txn_mode", "optimistic")
		c, err := sqlstore.Connector(freshDatabase(t, dsn))
		if err != nil {
			t.Fatal(err)
		}
		var log bytes.Buffer
		b, err := sqlstore.Open(t.Context(), sqlstore.Config{
			Connector: c, Logger: slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug})),
		})
		if err != nil {
			t.Fatal(err)
		}
		defer b.Close()
		var wg sync.WaitGroup
		for range 2 {
			wg.Go(func() {
				for range 30 {
					if _, err := objects.New(b).Put(t.Context(), "o", strings.NewReader("x"), objects.PutOptions{}); err != nil {
						t.Error(err)
					}
				}
			})
		}
		wg.Wait()
		if !strings.Contains(log.String(), "Error 9007") {
			t.Error("there was no write conflict")
		}
	})
}

// TestTiDBReachesTiKVAndPD needs TiKV and PD for its results. The embedded store shows only
// that TiDB accepts the statements.
func TestTiDBReachesTiKVAndPD(t *testing.T) {
	onTiDB(t, func(dsn string) {
		db := plain(t, dsn)
		var name, config string
		if err := db.QueryRow("SHOW VARIABLES LIKE 'tidb_config'").Scan(&name, &config); err != nil {
			t.Fatal(err)
		}
		space, err := new(tikv.Meter).Measure(t.Context(), db)
		set := func(name string) error { return tikv.ConfigurePD(t.Context(), db, map[string]string{name: "3"}) }
		if strings.Contains(config, `"store": "unistore"`) {
			var me *mysql.MySQLError
			if !errors.As(err, &me) || me.Number != 1105 {
				t.Errorf("the space without PD: %+v, %v", space, err)
			}
			if err := set("schedule.max-snapshot-count"); errors.As(err, &me) && me.Number != 1105 {
				t.Errorf("a setting without PD: %v", err)
			}
			return
		}
		if err != nil || space.Used <= 0 || space.Usable <= 0 || !open(t, freshDatabase(t, dsn), sqlstore.Config{}).OnTiKV() {
			t.Errorf("the space: %+v, %v", space, err)
		}
		if known, unknown := set("schedule.max-snapshot-count"), set("schedule.unknown"); known != nil || unknown == nil {
			t.Errorf("a setting of PD: %v; an unknown one: %v", known, unknown)
		}
	})
}

// onTiDB runs do with the DSN in FRAMEDB_TEST_TIDB, whose user may do everything, or else with a
// new server of the program in FRAMEDB_TEST_TIDB_SERVER. Without both, the test is skipped.
func onTiDB(t *testing.T, do func(dsn string)) {
	t.Helper()
	dsn := os.Getenv("FRAMEDB_TEST_TIDB")
	if dsn == "" && os.Getenv("FRAMEDB_TEST_TIDB_SERVER") != "" {
		dsn = mysqltest.Start(t).SocketDSN()
	}
	if dsn == "" {
		t.Skip("run make test-tidb, or set FRAMEDB_TEST_TIDB to the DSN of a TiDB")
	}
	do(dsn)
}

// setGlobal sets a variable for the time of the test.
func setGlobal(t *testing.T, db *sql.DB, name, value string) {
	t.Helper()
	var before string
	if err := db.QueryRow("SELECT @@GLOBAL." + name).Scan(&before); err != nil {
		t.Fatal(err)
	}
	set := func(value string) {
		if _, err := db.Exec("SET GLOBAL " + name + " = '" + value + "'"); err != nil {
			t.Error(err)
		}
	}
	set(value)
	t.Cleanup(func() { set(before) })
}

func freshDatabase(t *testing.T, dsn string) string {
	t.Helper()
	cfg, err := mysql.ParseDSN(dsn)
	if err != nil {
		t.Fatal("FRAMEDB_TEST_TIDB is no DSN")
	}
	cfg.DBName = "framedb_test_" + strings.ToLower(rand.Text())
	name := cfg.DBName
	cfg.DBName = ""
	db := plain(t, cfg.FormatDSN())
	if _, err := db.Exec("CREATE DATABASE `" + name + "`"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Exec("DROP DATABASE `" + name + "`") })
	cfg.DBName = name
	return cfg.FormatDSN()
}
