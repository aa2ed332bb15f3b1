package sqlstore_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/go-sql-driver/mysql"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/storage/bodies"
	"github.com/framedb/framedb/internal/storage/sqlstore"
	"github.com/framedb/framedb/internal/testkit/mysqltest"
)

func TestFoldersOnADiskWithoutFreeBytes(t *testing.T) {
	t.Parallel()
	server := mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0")

	t.Run("a batch is deleted key by key", func(t *testing.T) { testDeletesWithoutRoom(t, server.Database()) })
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
