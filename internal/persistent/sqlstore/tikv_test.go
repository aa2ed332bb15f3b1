package sqlstore_test

import (
	"bytes"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/go-sql-driver/mysql"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/persistent/tikv"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

// TestTiKVsSpace runs on MariaDB, with ordinary tables in place of those in which TiDB
// describes TiKV and PD.
func TestTiKVsSpace(t *testing.T) {
	t.Parallel()
	dsn := mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0").Database()
	db := plain(t, dsn)
	mustExec(t, db,
		"CREATE TABLE tikv_store_status (store_state_name TEXT, label TEXT, capacity TEXT, available TEXT)",
		`INSERT INTO tikv_store_status VALUES ('Up', 'null', '10GiB', '9GiB'), ('Tombstone', NULL, '10GiB', '0B'),
			('Up', '[{"key": "engine", "value": "tiflash"}]', '10GiB', '0B')`,
		"CREATE TABLE cluster_config (type TEXT, `key` TEXT, value TEXT)",
		"INSERT INTO cluster_config VALUES ('pd', 'replication.max-replicas', '3'), ('tikv', 'storage.reserve-space', '1GiB')")
	var f *faulty
	newProcess := func(available string) *objects.Store {
		mustExec(t, db, "UPDATE tikv_store_status SET available = '"+available+"' WHERE label = 'null'")
		f = newFaulty(t, dsn)
		f.vars = map[string]string{"version": "8.0.11-TiDB-v8.5.2", "max_allowed_packet": "67108864", "tidb_config": `{"store": "tikv"}`}
		f.rewrite = strings.NewReplacer("information_schema.tikv_", "tikv_", "information_schema.cluster_", "cluster_").Replace
		return objects.New(open(t, dsn, sqlstore.Config{Connector: f}))
	}
	const large = 9 << 20
	put := func(store *objects.Store, size int) error {
		_, err := store.Put(t.Context(), objects.Key(fmt.Sprint(size)), bytes.NewReader(make([]byte, size)), objects.PutOptions{Size: new(int64(size))})
		return err
	}

	// TiKV reserves 1 GiB, and puts leave another.
	if err := put(newProcess("2058MiB"), large); err != nil {
		t.Fatalf("a put that fits: %v", err)
	}
	// TiKV reports only every ten seconds, so the meter counts what was taken since.
	var meter tikv.Meter
	synctest.Test(t, func(t *testing.T) {
		through := sql.OpenDB(f)
		defer through.Close()
		if !meter.Take(t.Context(), through, large, 0) || meter.Take(t.Context(), through, large, 0) {
			t.Error("the room for one put was not given to exactly one")
		}
	})
	if err := put(newProcess("2056MiB"), large); !errors.Is(err, wire.ErrDiskFull) {
		t.Errorf("a put that does not fit: %v", err)
	}

	// A TiKV inside its reserve lets each write wait for longer than the read timeout.
	store := newProcess("512MiB")
	f.set(func(f *faulty) {
		f.before = func(o op) error {
			if o.kind == "exec" {
				t.Errorf("a refused put has written: %s", o.text)
			}
			return nil
		}
	})
	if err := put(store, 1); !errors.Is(err, wire.ErrDiskFull) {
		t.Errorf("a put on a full TiKV: %v", err)
	}

	store = newProcess("2GiB")
	if err := store.Delete(t.Context(), objects.Key(fmt.Sprint(large)), objects.Condition{}); err != nil {
		t.Errorf("a delete while puts are refused: %v", err)
	}
	if swept, err := store.Sweep(t.Context(), objects.DefaultSweepAges()); err != nil || swept.Uploads != 1 {
		t.Errorf("the sweep keeps deleted parts while puts are refused: %+v, %v", swept, err)
	}

	// A user who may not read the settings is not limited, and gets TiKV's own refusal.
	mustExec(t, db, "DROP TABLE cluster_config")
	store = newProcess("2GiB")
	if err := put(store, 1); err != nil {
		t.Errorf("a put while the space is unknown: %v", err)
	}
	for _, text := range []string{"tikv disk full", `message:"propose failed" disk_full:<store_id:1 >`} {
		f.set(func(f *faulty) {
			f.before = func(o op) error {
				if o.kind == "commit" {
					return &mysql.MySQLError{Number: 1105, Message: text}
				}
				return nil
			}
		})
		if err := put(store, 2); wire.CodeOf(err) != wire.CodeDiskFull {
			t.Errorf("%s: %v", text, err)
		}
	}
}

// SET CONFIG succeeds with a warning if PD refuses the setting. Here a failed cast gives the warning.
func TestPDsRefusalOfASettingIsAnError(t *testing.T) {
	t.Parallel()
	f := newFaulty(t, mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0").Database())
	f.rewrite = strings.NewReplacer(
		"SET CONFIG pd `isolation-level` = 'host'", "DO (SELECT CAST(value AS SIGNED) FROM labels)",
		"SET CONFIG pd `location-labels` = 'zone,host'", "UPDATE labels SET value = '1'",
	).Replace
	db := sql.OpenDB(f)
	defer db.Close()
	mustExec(t, db, "CREATE TABLE labels AS SELECT 'no such label' AS value")
	settings := map[string]string{"isolation-level": `"host"`}
	err := tikv.ConfigurePD(t.Context(), db, settings)
	if !errors.Is(err, tikv.ErrRefused) || !strings.Contains(err.Error(), `"isolation-level"`) || !strings.Contains(err.Error(), "no such label") {
		t.Errorf("a refused setting: %v", err)
	}
	settings["location-labels"] = `["zone","host"]`
	if err := tikv.ConfigurePD(t.Context(), db, settings); err != nil {
		t.Errorf("a setting that depends on a later one: %v", err)
	}
}

// TiDB's statistics count blobs as empty. Here they count nothing at all.
func TestUsageCountsBlobsOnTiDB(t *testing.T) {
	t.Parallel()
	dsn := mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0").Database()
	f := newFaulty(t, dsn)
	f.vars, f.rewrite = tidbVars, strings.NewReplacer("data_length + index_length", "0").Replace
	b, db := open(t, dsn, sqlstore.Config{Connector: f}), plain(t, dsn)
	mustPut(t, objects.New(b), "a", 10, objects.PutOptions{})
	clone(t, db, "a", "b", 1499)
	expect := func(totals ...int64) {
		t.Helper()
		for i, want := range totals {
			if got, err := b.Usage(t.Context()); got != want || err != nil {
				t.Errorf("call %d: %d bytes, %v; want %d", i+1, got, err, want)
			}
		}
	}
	expect(10_000, 15_000, 15_000, 15_000) // each call reads a thousand keys
	mustExec(t, db, "DELETE FROM framedb_objects WHERE k > 'a'")
	expect(10)
}

// On TiDB, only the index by_key has keys without their data.
func TestListAndSweepReadKeysFromTheIndex(t *testing.T) {
	t.Parallel()
	dsn := mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0").Database()
	f, db := newFaulty(t, dsn), plain(t, dsn)
	f.rewrite = strings.NewReplacer("/*T!", "/*!").Replace
	store := objects.New(open(t, dsn, sqlstore.Config{Connector: f}))
	mustPut(t, store, "a", 1, objects.PutOptions{})
	number(t, db, "SELECT COUNT(*) FROM data_table USE INDEX (by_key)")
	queries := 0
	f.set(func(f *faulty) {
		f.before = func(o op) error {
			if o.kind == "query" && strings.Contains(o.text, "data_table") {
				if queries++; !strings.Contains(o.text, "USE_INDEX(data_table, by_key) */ `key` FROM") {
					t.Errorf("a query reads the rows: %s", o.text)
				}
			}
			return nil
		}
	})
	listAll(t, store, "", 10)
	if _, err := store.Sweep(t.Context(), objects.DefaultSweepAges()); err != nil || queries != 2 {
		t.Errorf("%d queries, %v", queries, err)
	}
}
