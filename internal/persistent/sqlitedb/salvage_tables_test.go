//go:build !race

package sqlitedb_test

import (
	"bytes"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/sqlitedb"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

// fewObjects fit into one page of each table.
const fewObjects = 10

// newSQLite opens a database with this content, or an empty one for nil.
func newSQLite(t *testing.T, content []byte) (at sqlstore.Server, closeAndRead func() []byte) {
	t.Helper()
	files := &sqlitedb.Files{}
	t.Cleanup(func() { _ = files.CloseAll() })
	path, err := openWith(t, files, content)
	noFailure(t, err)

	return files.At(path).Server(), func() []byte {
		noFailure(t, files.CloseAll())
		content, err := os.ReadFile(path)
		noFailure(t, err)
		return content
	}
}

func withBackend(t *testing.T, at sqlstore.Server, f func(*sqlstore.Backend) error) error {
	backend, err := sqlstore.OpenServer(t.Context(), at, sqlstore.Config{Bucket: salvagedBucket()})
	if err != nil {
		return err
	}
	defer backend.Close()
	return f(backend)
}

// fillTables creates all tables of a bucket. It stores a number of objects, and a hidden one.
func fillTables(t *testing.T, at sqlstore.Server, count int) {
	t.Helper()
	swaps := make([]bodies.SmallSwap, count)
	for i := range swaps {
		swaps[i] = bodies.SmallSwap{Key: salvagedKey(i), Data: salvagedData(i)}
	}

	noFailure(t, withBackend(t, at, func(b *sqlstore.Backend) error {
		_, err := objects.New(b).Hidden().Put(t.Context(), "part", strings.NewReader("hidden"), objects.PutOptions{})
		catalog := sqlstore.CatalogOf(b)
		return errors.Join(err, catalog.SwapAll(t.Context(), swaps), catalog.Links().Prepare(t.Context()))
	}))
}

// salvageAll copies former databases into a new one, and returns the last report.
func salvageAll(t *testing.T, formers ...sqlstore.Former) (_ *objects.Store, report wire.BucketSalvage) {
	t.Helper()
	at, _ := newSQLite(t, nil)
	cfg := sqlstore.Config{Bucket: salvagedBucket()}
	rebuilder, err := sqlstore.OpenRebuilder(t.Context(), at, cfg)
	noFailure(t, err)

	for _, former := range formers {
		report, err = rebuilder.Salvage(t.Context(), former, func(int64) {})
		noFailure(t, err)
	}
	noFailure(t, errors.Join(rebuilder.Finish(t.Context()), rebuilder.Close()))

	backend, err := sqlstore.OpenServer(t.Context(), at, cfg)
	noFailure(t, err)
	t.Cleanup(func() { backend.Close() })
	return objects.New(backend), report
}

func wantIntactOrNamed(t *testing.T, store *objects.Store, report wire.BucketSalvage, count int) {
	t.Helper()
	for i := range count {
		key := salvagedKey(i)
		data, _, err := store.ReadAll(t.Context(), key, 1<<20)

		isNamed := errors.Is(err, wire.ErrNotFound) && slices.Contains(report.FirstLost, string(key))
		if !isNamed && (err != nil || !bytes.Equal(data, salvagedData(i))) {
			t.Fatalf("got %d bytes of %s and %v, want it intact or among the %d lost keys", len(data), key, err, report.Lost)
		}
	}
}

// wantSeenAndSalvaged examines a database of fillTables in which a table, or one of its indexes, is damaged.
func wantSeenAndSalvaged(t *testing.T, at sqlstore.Server, table string) {
	err := withBackend(t, at, func(b *sqlstore.Backend) error { return sqlstore.CatalogOf(b).CheckDatabase(t.Context()) })
	if !errors.Is(err, sqlstore.ErrDamagedPage) {
		t.Errorf("got %v from the check, want a damaged page", err)
	}

	store, report := salvageAll(t, sqlstore.Former{Server: at})
	wantIntactOrNamed(t, store, report, fewObjects)
	if report.Incomplete != "" || (report.Lost > 0 && table != "data_table") || (report.Bare > 0 && table != "framedb_objects") {
		t.Errorf("got %+v, want no loss outside the damaged table", report)
	}

	if data, _, err := store.Hidden().ReadAll(t.Context(), "part", 100); string(data) != "hidden" && table != "framedb_hidden_data" {
		t.Errorf("got %q and %v, want the hidden object", data, err)
	}
}

// tree is a table, or one of its indexes.
type tree struct {
	table, name string
	rootPage    int
}

func queryTrees(t *testing.T, driver, dsn, query string) (trees []tree) {
	t.Helper()
	db, err := sql.Open(driver, dsn)
	noFailure(t, err)
	defer db.Close()

	rows, err := db.Query(query)
	noFailure(t, err)
	for rows.Next() {
		var found tree
		noFailure(t, rows.Scan(&found.table, &found.name, &found.rootPage))
		trees = append(trees, found)
	}
	noFailure(t, rows.Err())

	if len(trees) < 15 {
		t.Fatalf("got %v, want all tables and indexes of a bucket", trees)
	}
	return trees
}

func TestDamageOfEachTableIsSeenAndSalvagedInSQLite(t *testing.T) {
	testkit.Slow(t)
	at, closeAndRead := newSQLite(t, nil)
	fillTables(t, at, fewObjects)
	whole := closeAndRead()

	path := filepath.Join(t.TempDir(), "copy.db")
	noFailure(t, os.WriteFile(path, whole, 0o600))

	for _, tree := range queryTrees(t, "sqlite", path, "SELECT tbl_name, name, rootpage - 1 FROM sqlite_master WHERE rootpage > 0") {
		t.Run(tree.name, func(t *testing.T) {
			content := slices.Clone(whole)
			content[tree.rootPage*pageBytes+200] ^= 1

			at, _ := newSQLite(t, content)
			wantSeenAndSalvaged(t, at, tree.table)
		})
	}
}

// MariaDB has a database for each tree, so that one restart serves all.
func TestDamageOfEachTableIsSeenAndSalvagedInMariaDB(t *testing.T) {
	testkit.Slow(t)
	const innoDBPage = 16 << 10

	server := mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0", "--innodb-doublewrite=0", "--innodb-buffer-pool-load-at-startup=OFF")
	fill := func(database string) sqlstore.Server {
		server.Exec("CREATE DATABASE " + database)
		at := sqlstore.Server{Socket: server.Socket, User: "root", Database: database}
		fillTables(t, at, fewObjects)
		return at
	}

	intact := fill("intact")
	trees := queryTrees(t, "mysql", server.SocketDSN(), "SELECT SUBSTRING_INDEX(t.name, '/', -1), i.name, i.page_no "+
		"FROM information_schema.innodb_sys_tables t JOIN information_schema.innodb_sys_indexes i USING (table_id) WHERE t.name LIKE 'intact/%'")

	var databases []sqlstore.Server
	for i := range trees {
		databases = append(databases, fill(fmt.Sprint("damaged", i)))
	}

	server.Stop()
	for i, tree := range trees {
		path := filepath.Join(filepath.Dir(server.Socket), "data", databases[i].Database, tree.table+".ibd")
		content, err := os.ReadFile(path)
		noFailure(t, err)

		content[tree.rootPage*innoDBPage+200] ^= 1
		noFailure(t, os.WriteFile(path, content, 0o600))
	}
	server.Restart()

	for i, tree := range trees {
		t.Run(tree.table+" "+tree.name, func(t *testing.T) { wantSeenAndSalvaged(t, databases[i], tree.table) })
	}

	t.Run("a row that differs from its checksum", func(t *testing.T) {
		server.Exec(fmt.Sprintf("UPDATE intact.data_table SET data = REVERSE(data) WHERE `key` = '%s'", salvagedKey(3)))
		store, report := salvageAll(t, sqlstore.Former{Server: intact})
		wantIntactOrNamed(t, store, report, fewObjects)
	})
}

func TestSalvageNamesTheLossesAmongManyKeys(t *testing.T) {
	const count = 450 // one statement of a walk reads 200
	at, closeAndRead := newSQLite(t, nil)
	fillTables(t, at, count)

	content := closeAndRead()
	content[bytes.Index(content, salvagedData(420))] ^= 1
	at, _ = newSQLite(t, content)

	store, report := salvageAll(t, sqlstore.Former{Server: at})
	wantIntactOrNamed(t, store, report, count)
	if report.Lost == 0 {
		t.Errorf("got %+v, want the objects of the damaged page lost", report)
	}
}

// A record, or an interrupted attempt, may have given a key to the new database.
func TestSalvageKeepsTheNewerVersionOfAKey(t *testing.T) {
	put := func(at sqlstore.Server, text string) (info objects.Info) {
		noFailure(t, withBackend(t, at, func(b *sqlstore.Backend) (err error) {
			info, err = objects.New(b).Put(t.Context(), "a", strings.NewReader(text), objects.PutOptions{})
			return err
		}))
		return info
	}

	older, _ := newSQLite(t, nil)
	newer, _ := newSQLite(t, nil)
	first := put(older, "older")
	testkit.Until(t, "the clock has moved", testkit.Holds(func() bool { return put(newer, "newer").Modified.After(first.Modified) }))

	for _, formers := range [][]sqlstore.Former{{{Server: older}, {Server: newer}}, {{Server: newer}, {Server: older}}} {
		store, _ := salvageAll(t, formers...)
		if data, _, err := store.ReadAll(t.Context(), "a", 100); string(data) != "newer" {
			t.Errorf("got %q and %v, want the newer version", data, err)
		}
	}
}

type notedPages struct{ atomic.Bool }

func (p *notedPages) NoteDamage()     { p.Store(true) }
func (p *notedPages) HasDamage() bool { return p.Load() }

func TestReadOfADamagedPageIsNoted(t *testing.T) {
	content := wholeDatabase(t)
	content[bytes.Index(content, salvagedData(100))] ^= 1
	at, _ := newSQLite(t, content)

	bucket := salvagedBucket()
	bucket.Pages = &notedPages{}
	backend, err := sqlstore.OpenServer(t.Context(), at, sqlstore.Config{Bucket: bucket})
	noFailure(t, err)
	defer backend.Close()

	for _, i := range []int{0, 100} {
		_, _, err := objects.New(backend).ReadAll(t.Context(), salvagedKey(i), pageBytes)
		if want := i == 100; bucket.Pages.HasDamage() != want || errors.Is(err, sqlstore.ErrDamagedPage) != want {
			t.Errorf("object %d: got %v and a note %t, want damage %t", i, err, bucket.Pages.HasDamage(), want)
		}
	}
}
