package sqlstore_test

import (
	"database/sql"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
	"github.com/framedb/framedb/internal/test/testkit/objecttest"
)

func newBucketConfig() *bodies.Bucket {
	return &bodies.Bucket{ID: "corpus", Identity: "0123456789abcdef", Creating: true, Store: unreadBodies{}}
}

func TestListingsEqualTheModel(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	server := mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0")

	for name, vars := range map[string]map[string]string{"in one query": nil, "step by step": tidbVars} {
		t.Run(name, func(t *testing.T) { checkListings(t, server.Database, vars) })
	}
}

func TestTiDBListingsEqualTheModel(t *testing.T) {
	onTiDB(t, func(dsn string) {
		checkListings(t, func() string { return freshDatabase(t, dsn) }, nil)
	})
}

// checkListings checks an instance and a bucket. vars are those of faulty.
func checkListings(t *testing.T, database func() string, vars map[string]string) {
	for _, bucket := range []*bodies.Bucket{nil, newBucketConfig()} {
		dsn := database()
		f := newFaulty(t, dsn)
		f.vars = vars

		store := objects.New(open(t, dsn, sqlstore.Config{Connector: f, Bucket: bucket}))
		model := objecttest.Listings{Store: store, Random: testkit.Random(t)}
		if bucket == nil {
			model.WriteForeign = rawSQL{DB: plain(t, dsn)}.Write
		}
		model.Check(t)
	}
}

func TestFoldersTakeFewStatements(t *testing.T) {
	t.Parallel()
	server := mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0")
	const folders, keysInEach = 100, 20

	for name, bucket := range map[string]*bodies.Bucket{"an instance": nil, "a bucket": newBucketConfig()} {
		dsn := server.Database()
		f := newFaulty(t, dsn)
		b := open(t, dsn, sqlstore.Config{Connector: f, Bucket: bucket})
		putAll(t, b, treeKeys(folders, keysInEach))

		queries := 0
		f.set(func(f *faulty) {
			f.before = func(o op) error {
				if o.kind == "query" {
					queries++
				}
				return nil
			}
		})

		page, err := objects.New(b).List(t.Context(), objects.ListOptions{Delimiter: "/"})
		if err != nil || len(page.Folders) != folders {
			t.Errorf("%s: got %d folders and %v, want %d", name, len(page.Folders), err, folders)
		}
		if isMariaDB := strings.Contains(b.Limits().Engine, "MariaDB"); isMariaDB && queries > 10 {
			t.Errorf("%s: got %d queries, want at most 10", name, queries)
		}
	}
}

// The server counts the rows that it reads. Statistics must not change its plan, so the test also updates them.
func TestFoldersTakeFewRowReads(t *testing.T) {
	t.Parallel()
	server := mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0")
	const folders, keysInEach = objects.MaxPage + 10, 30
	keys := treeKeys(folders, keysInEach)

	for name, bucket := range map[string]*bodies.Bucket{"an instance": nil, "a bucket": newBucketConfig()} {
		dsn := server.Database()
		b, db := open(t, dsn, sqlstore.Config{Bucket: bucket}), plain(t, dsn)
		if !strings.Contains(b.Limits().Engine, "MariaDB") {
			t.Skip("the count of reads is MariaDB's")
		}
		putAll(t, b, keys)

		tables := "data_table, framedb_objects"
		listings := map[string]func(prefix string) (int, error){name: func(prefix string) (int, error) {
			page, err := objects.New(b).List(t.Context(), objects.ListOptions{Prefix: prefix, Delimiter: "/", Limit: objects.MaxPage})
			return len(page.Folders), err
		}}
		if bucket != nil {
			links := linkAll(t, b, keys)
			tables += ", framedb_linked"
			listings["a link"] = func(prefix string) (int, error) {
				files, err := links.SkimFiles(t.Context(), 2, prefix, "/", "", objects.MaxPage+1)
				return len(files) - 1, err
			}
		}

		for range 2 {
			for name, list := range listings {
				for _, prefix := range []string{"", "0"} {
					before := rowReads(t, db)
					got, err := list(prefix)
					if read := rowReads(t, db) - before; got != objects.MaxPage || err != nil || read > 15*folders {
						t.Errorf("%s, prefix %q: got %d folders and %v by %d reads, want a full page by at most %d",
							name, prefix, got, err, read, 15*folders)
					}
				}
			}
			mustExec(t, db, "ANALYZE TABLE "+tables)
		}
	}
}

// rowReads returns how many rows MariaDB has read in ranges and in whole tables.
func rowReads(t *testing.T, db *sql.DB) int {
	return number(t, db, "SELECT CAST(SUM(variable_value) AS SIGNED) FROM information_schema.global_status"+
		" WHERE variable_name IN ('HANDLER_READ_NEXT', 'HANDLER_READ_RND_NEXT')")
}

func TestSkimOfALinkEndsWithItsFiles(t *testing.T) {
	t.Parallel()
	dsn := mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0").Database()
	links := linkAll(t, open(t, dsn, sqlstore.Config{Bucket: newBucketConfig()}), []string{"a/1", "b/1"})
	wantSuccess(t, links.PutFiles(t.Context(), 2, []bodies.LinkedFile{{Key: "c/1"}}))

	if files, err := links.SkimFiles(t.Context(), 1, "", "/", "", 10); len(files) != 2 || err != nil {
		t.Errorf("got %+v and %v, want the two folders of the first link", files, err)
	}
}

func treeKeys(folders, keysInEach int) (keys []string) {
	for i := range folders * keysInEach {
		keys = append(keys, fmt.Sprintf("%05d/%02d", i/keysInEach, i%keysInEach))
	}
	return keys
}

func putAll(t testing.TB, b *sqlstore.Backend, keys []string) {
	for some := range slices.Chunk(keys, 2000) {
		var swaps []bodies.SmallSwap
		for _, key := range some {
			swaps = append(swaps, smallSwap(key, "x", bodies.Name{}))
		}
		if err := sqlstore.SwapAll(t.Context(), b, swaps); err != nil {
			t.Fatal(err)
		}
	}
}

// linkAll gives the links 1 and 2 a file for each key.
func linkAll(t *testing.T, b *sqlstore.Backend, keys []string) bodies.LinkTables {
	files := make([]bodies.LinkedFile, len(keys))
	for i, key := range keys {
		files[i].Key = objects.Key(key)
	}

	links := sqlstore.CatalogOf(b).Links()
	wantSuccess(t, links.Prepare(t.Context()), links.PutFiles(t.Context(), 1, files), links.PutFiles(t.Context(), 2, files))
	return links
}

func TestSweepGivesMetadataToForeignRowsOfAnOlderBucket(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	ctx, server := t.Context(), mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0")

	for last, isMigrated := range map[string]bool{"z": true, "z/../invalid": false, "z?0?0__1__8x8": false} {
		dsn, config := server.Database(), newBucketConfig()
		config.Limit, config.Keep = 1<<20, time.Hour
		db := plain(t, dsn)
		store := objects.New(open(t, dsn, sqlstore.Config{Bucket: config}))

		want := []string{"a body", "b/theirs", "ours", last}
		mustPut(t, store, "a body", bodies.MaxInline+1, objects.PutOptions{})
		mustPut(t, store, "ours", 6, objects.PutOptions{ContentType: "text/plain"})
		for i := range 250 { // more than a page
			want = append(want, fmt.Sprint("many/", i))
		}
		for _, key := range want {
			if key != "ours" {
				rawSQL{DB: db}.Write(t, key, []byte("theirs"))
			}
		}
		slices.Sort(want)
		mustExec(t, db, "DELETE FROM framedb_check WHERE id = 2")

		for _, when := range []string{"before", "after"} {
			if got := listAll(t, store, "", objects.MaxPage); !slices.Equal(got, want) {
				t.Errorf("%s the sweep: got %q, want %q", when, got, want)
			}
			_, err := store.Sweep(ctx, objects.SweepAges{Replaced: time.Hour, Abandoned: time.Hour, Quick: true})
			wantSuccess(t, err)
		}

		if done := number(t, db, "SELECT COUNT(*) FROM framedb_check WHERE id = 2 AND credit = 1") == 1; done != isMigrated {
			t.Errorf("with the row %q: got that the migration is done: %v, want %v", last, done, isMigrated)
		}
		if data, info, err := store.ReadAll(ctx, "a body", 6); string(data) != "theirs" || info.Foreign || err != nil {
			t.Errorf("got %q, %+v and %v, want the row as an object", data, info, err)
		}
		if info, err := store.Stat(ctx, "ours"); info.ContentType != "text/plain" || err != nil {
			t.Errorf("got %+v and %v, want the object as it was", info, err)
		}
		if counted := number(t, db, "SELECT SUM(bytes) FROM framedb_usage"); isMigrated && counted != 6*len(want) {
			t.Errorf("got a size of %d bytes, want %d", counted, 6*len(want))
		}
	}
}
