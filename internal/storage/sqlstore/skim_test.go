package sqlstore_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/storage/bodies"
	"github.com/framedb/framedb/internal/storage/sqlstore"
	"github.com/framedb/framedb/internal/testkit/mysqltest"
	"github.com/framedb/framedb/internal/testkit/objecttest"
	"github.com/framedb/framedb/internal/testkit/soaktest"
	"github.com/framedb/framedb/internal/testkit/tiertest"
)

func newBucketConfig() *bodies.Bucket {
	return &bodies.Bucket{ID: "corpus", Identity: "0123456789abcdef", Creating: true, Store: unreadBodies{}}
}

func TestListingsEqualTheModel(t *testing.T) {
	tiertest.Slow(t)
	t.Parallel()
	server := mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0")

	for name, vars := range map[string]map[string]string{"in a loop": nil, "step by step": tidbVars} {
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
		model := objecttest.Listings{Store: store, Random: soaktest.Random(t)}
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

		var swaps []bodies.SmallSwap
		for i := range folders * keysInEach {
			swaps = append(swaps, smallSwap(fmt.Sprintf("%03d/%d", i/keysInEach, i), "x", bodies.Name{}))
		}
		wantSuccess(t, sqlstore.SwapAll(t.Context(), b, swaps))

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
		if hasLoops := strings.Contains(b.Limits().Engine, "MariaDB"); hasLoops && queries > 10 {
			t.Errorf("%s: got %d queries, want at most 10", name, queries)
		}
	}
}

func TestSweepGivesMetadataToForeignRowsOfAnOlderBucket(t *testing.T) {
	tiertest.Slow(t)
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
