package sqlstore_test

import (
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

func TestFoldersOnADiskWithoutFreeBytes(t *testing.T) {
	t.Parallel()
	server := mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0")

	t.Run("a batch is deleted key by key", func(t *testing.T) { testDeletesWithoutRoom(t, server.Database()) })
	t.Run("deletes leave a common trace", func(t *testing.T) { testCommonTrace(t, server.Database()) })
	t.Run("each delete renews the common trace", func(t *testing.T) { testCommonTraceIsRenewed(t, server.Database()) })
	t.Run("expired objects are swept", func(t *testing.T) { testExpiryWithoutRoom(t, server.Database()) })
	t.Run("a sweep adds the table that had no room", func(t *testing.T) { testOpenWithoutRoom(t, server.Database()) })
	t.Run("a delete that finds no room ends", func(t *testing.T) { testDeleteWithoutAnyRoom(t, server.Database()) })
	t.Run("a watch writes nothing", func(t *testing.T) { testWatchWithoutRoom(t, server.Database()) })
	t.Run("a batch of puts is refused in spite of leased room", func(t *testing.T) { testBatchWithoutRoom(t, server.Database()) })
}

func testBatchWithoutRoom(t *testing.T, dsn string) {
	b := open(t, dsn, sqlstore.Config{Bucket: newBucketConfig()})
	put := func(key objects.Key) error {
		return sqlstore.SwapAll(t.Context(), b, []bodies.SmallSwap{{Key: key, Data: []byte("x")}})
	}

	_, err := b.SetRoom(t.Context(), sqlstore.Disk{Free: 1 << 30, MinFree: 256 << 20})
	wantSuccess(t, err)
	wantSuccess(t, put("before"))

	_, err = b.SetRoom(t.Context(), sqlstore.Disk{MinFree: 256 << 20})
	wantSuccess(t, err)
	if err := put("after"); !errors.Is(err, wire.ErrDiskFull) {
		t.Errorf("got %v, want a full disk", err)
	}
}

func testDeletesWithoutRoom(t *testing.T, dsn string) {
	f := newFaulty(t, dsn)
	b := open(t, dsn, sqlstore.Config{Connector: f, Bucket: newBucketConfig()})
	keys := putNumbered(t, b, 3)

	f.set(func(f *faulty) {
		f.before = func(o op) error {
			if strings.HasPrefix(o.text, "INSERT INTO framedb_uploads") && strings.Contains(o.text, "), (") {
				return &mysql.MySQLError{Number: 1114}
			}
			return nil
		}
	})
	results, _ := objects.New(b).DeleteMany(t.Context(), keys)

	wantCodes(t, results, "", "", "")
}

// refuseAsFull fails each statement that has this text.
func (f *faulty) refuseAsFull(text string) {
	f.set(func(f *faulty) {
		f.before = func(o op) error {
			if o.kind == "exec" && strings.Contains(o.text, text) {
				return &mysql.MySQLError{Number: 1114}
			}
			return nil
		}
	})
}

const ownTrace = "VALUES (?, 2, ?)"

func testCommonTrace(t *testing.T, dsn string) {
	ctx, db := t.Context(), plain(t, dsn)
	lossy, full := newFaulty(t, dsn), newFaulty(t, dsn)
	producer := objects.New(open(t, dsn, sqlstore.Config{Connector: lossy, Bucket: newBucketConfig()}))
	consumer := objects.New(open(t, dsn, sqlstore.Config{Connector: full, Bucket: newBucketConfig()}))
	mustPut(t, consumer, "other", 1, objects.PutOptions{})

	// The trace of the first key is deleted with all others, and the second key never gets one.
	for _, key := range []objects.Key{"first", "second"} {
		lossy.loseNextCommit(func() {
			wantSuccess(t, consumer.Delete(ctx, key, objects.Condition{}))
			if key == "first" {
				full.refuseAsFull(ownTrace)
				wantSuccess(t, consumer.Delete(ctx, "other", objects.Condition{}))
			}
		})

		_, err := producer.Put(ctx, key, strings.NewReader("a task"), objects.PutOptions{})
		if isBack, _ := consumer.Exists(ctx, key); isBack || !errors.Is(err, wire.ErrOutcomeUnknown) {
			t.Errorf("%s: got %v, and that the object exists: %v; want an unknown outcome, and no object", key, err, isBack)
		}
		if got := number(t, db, "SELECT COUNT(*) FROM framedb_uploads"); got != 0 {
			t.Errorf("%s: got %d traces of single objects, want none", key, got)
		}

		for _, want := range []int{1, 0} {
			_, err = consumer.Sweep(ctx, objects.SweepAges{})
			if got := number(t, db, "SELECT COUNT(*) FROM framedb_common_trace"); got != want || err != nil {
				t.Errorf("%s: got %d common traces and %v after a sweep, want %d", key, got, err, want)
			}
			mustExec(t, db, "UPDATE framedb_common_trace SET touched = touched - 121000")
		}
	}
}

func testCommonTraceIsRenewed(t *testing.T, dsn string) {
	ctx, db := t.Context(), plain(t, dsn)
	b := open(t, dsn, sqlstore.Config{Bucket: newBucketConfig()})
	store, keys := objects.New(b), putNumbered(t, b, 3)
	_, err := b.SetRoom(ctx, sqlstore.Disk{MinFree: 256 << 20})
	wantSuccess(t, err)

	// A batch does not wait for a refusal.
	_, err = store.DeleteMany(ctx, keys[:2])
	if got := number(t, db, "SELECT COUNT(*) FROM framedb_uploads"); got != 0 || err != nil {
		t.Errorf("got %d traces of single objects and %v, want none", got, err)
	}

	mustExec(t, db, "UPDATE framedb_common_trace SET touched = touched - 121000")
	wantSuccess(t, store.Delete(ctx, keys[2], objects.Condition{}))

	_, err = store.Sweep(ctx, objects.SweepAges{})
	if got := number(t, db, "SELECT COUNT(*) FROM framedb_common_trace"); got != 1 || err != nil {
		t.Errorf("got %d common traces and %v after a sweep, want 1", got, err)
	}
}

func testExpiryWithoutRoom(t *testing.T, dsn string) {
	f := newFaulty(t, dsn)
	store := objects.New(open(t, dsn, sqlstore.Config{Connector: f}))
	mustPut(t, store, "expired", 1, objects.PutOptions{Expires: time.Unix(1, 0)})
	f.refuseAsFull(ownTrace)

	if _, err := store.Sweep(t.Context(), objects.SweepAges{}); !errors.Is(err, wire.ErrDiskFull) {
		t.Errorf("got %v for the first sweep, want a full disk", err)
	}
	if swept, err := store.Sweep(t.Context(), objects.SweepAges{}); swept.Expired != 1 || err != nil {
		t.Errorf("got %d objects and %v for the second sweep, want 1", swept.Expired, err)
	}
}

func testOpenWithoutRoom(t *testing.T, dsn string) {
	f := newFaulty(t, dsn)
	f.refuseAsFull("EXISTS framedb_common_trace")
	store := objects.New(open(t, dsn, sqlstore.Config{Connector: f, Patience: time.Second}))
	mustPut(t, store, "a", 1, objects.PutOptions{})

	_, err := store.Sweep(t.Context(), objects.SweepAges{})
	wantSuccess(t, err)

	f.refuseAsFull(ownTrace)
	_, err = store.Sweep(t.Context(), objects.SweepAges{})
	wantSuccess(t, err, store.Delete(t.Context(), "a", objects.Condition{}))
}

func testDeleteWithoutAnyRoom(t *testing.T, dsn string) {
	f := newFaulty(t, dsn)
	store := objects.New(open(t, dsn, sqlstore.Config{Connector: f, Patience: time.Millisecond}))
	mustPut(t, store, "a", 1, objects.PutOptions{})
	f.refuseAsFull("DELETE FROM framedb_objects")

	if err := store.Delete(t.Context(), "a", objects.Condition{}); !errors.Is(err, wire.ErrDiskFull) {
		t.Errorf("got %v, want a full disk", err)
	}
}

func testWatchWithoutRoom(t *testing.T, dsn string) {
	b := open(t, dsn, sqlstore.Config{Bucket: newBucketConfig()})
	catalog := sqlstore.CatalogOf(b)
	putNumbered(t, b, 3)

	_, err := b.SetRoom(t.Context(), sqlstore.Disk{MinFree: 256 << 20})
	wantSuccess(t, err)
	_, fromNow := catalog.WatchFromNow(t.Context(), "")
	_, existing := catalog.PutsAfter(t.Context(), "", bodies.WatchPosition{})
	if !errors.Is(fromNow, wire.ErrDiskFull) || !errors.Is(existing, wire.ErrDiskFull) {
		t.Errorf("got %v and %v, want a full disk", fromNow, existing)
	}

	// A program that watches in order to delete must go on while puts are refused.
	_, err = b.SetRoom(t.Context(), sqlstore.Disk{Free: 100 << 20, MinFree: 256 << 20})
	wantSuccess(t, err)
	if puts, err := catalog.PutsAfter(t.Context(), "", bodies.WatchPosition{}); len(puts.Puts) != 3 {
		t.Errorf("got %d puts and %v, want 3", len(puts.Puts), err)
	}
}

// MariaDB answers some queries through a temporary file, which a full disk refuses.
func TestFoldersAreListedAndDeletedWithoutTemporaryFiles(t *testing.T) {
	t.Parallel()
	ctx, temporary := t.Context(), t.TempDir()
	server := mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0", "--tmpdir="+temporary)

	buckets := map[string]*bodies.Bucket{server.Database(): nil, server.Database(): newBucketConfig()}
	for dsn, bucket := range buckets {
		putAll(t, open(t, dsn, sqlstore.Config{Bucket: bucket}), treeKeys(objects.MaxPage, 2))
	}
	wantSuccess(t, os.RemoveAll(temporary))

	for dsn, bucket := range buckets {
		store := objects.New(open(t, dsn, sqlstore.Config{Bucket: bucket}))

		page, err := store.List(ctx, objects.ListOptions{Delimiter: "/", Limit: objects.MaxPage})
		if len(page.Folders) != objects.MaxPage || err != nil {
			t.Errorf("got %d folders and %v, want %d", len(page.Folders), err, objects.MaxPage)
		}
		wantSuccess(t, store.Delete(ctx, "00000/00", objects.Condition{}))
	}
}
