package sqlstore_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

// interruptedBodies calls during after it has read a body, and before the commit.
type interruptedBodies struct {
	unreadBodies
	during func()
}

func (s *interruptedBodies) Write(ctx context.Context, name bodies.Name, r io.Reader, size int64) error {
	defer s.during()
	return s.unreadBodies.Write(ctx, name, r, size)
}

func TestLonePutIntoABucket(t *testing.T) {
	t.Parallel()
	server := mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0")

	for name, test := range map[string]func(*testing.T, faultyBucket, *interruptedBodies){
		"takes few round trips":       testLonePutTakesFewRoundTrips,
		"obeys the size":              testLonePutObeysTheSize,
		"commits no swept body":       testLonePutCommitsNoSweptBody,
		"leaves no row beside a body": testLonePutLeavesNoRowBesideABody,
	} {
		t.Run(name, func(t *testing.T) {
			dsn, files := server.Database(), &interruptedBodies{during: func() {}}
			faults := newFaulty(t, dsn)
			config := bodies.Bucket{ID: "corpus", Identity: "0123456789abcdef", Creating: true, Store: files, Limit: smallestBody + 1000}
			test(t, faultyBucket{open(t, dsn, sqlstore.Config{Connector: faults, Bucket: &config}), faults, dsn}, files)
		})
	}
}

// countRoundTrips returns a number that each commit sets to the round trips of its transaction.
func (f *faulty) countRoundTrips() *atomic.Int32 {
	var sinceBegin, trips atomic.Int32
	f.set(func(f *faulty) {
		f.before = func(o op) error {
			switch o.kind {
			case "begin":
				sinceBegin.Store(1)
			case "exec", "query":
				sinceBegin.Add(1)
			case "commit":
				trips.Store(sinceBegin.Load() + 1)
			}
			return nil
		}
	})
	return &trips
}

func testLonePutTakesFewRoundTrips(t *testing.T, b faultyBucket, _ *interruptedBodies) {
	trips := b.faults.countRoundTrips()

	// Each transaction has one round trip for the bucket's size.
	want := map[int]int32{1000: 4, smallestBody: 5}
	if !strings.Contains(b.Limits().Engine, "MariaDB") {
		want = map[int]int32{1000: 6, smallestBody: 9}
	}

	for size, want := range want {
		mustPut(t, objects.New(b.Backend), strconv.Itoa(size), size, objects.PutOptions{})
		if got := trips.Load(); got != want {
			t.Errorf("%d bytes: got %d round trips in the transaction, want %d", size, got, want)
		}
	}
	if got := b.number(t, "SELECT SUM(bytes) FROM framedb_usage"); got != smallestBody+1000 {
		t.Errorf("got a count of %d bytes, want %d", got, smallestBody+1000)
	}
}

func testLonePutObeysTheSize(t *testing.T, b faultyBucket, files *interruptedBodies) {
	store := objects.New(b.Backend)
	files.during = func() { mustPut(t, store, "rival", 1001, objects.PutOptions{}) }
	if _, err := b.putNew(t, "body"); !errors.Is(err, wire.ErrDiskFull) {
		t.Errorf("got %v for a body whose room was taken meanwhile, want ErrDiskFull", err)
	}

	files.during = func() {}
	wantSuccess(t, store.Delete(t.Context(), "rival", objects.Condition{}))
	mustPut(t, store, "body", smallestBody, objects.PutOptions{})

	if _, err := store.Put(t.Context(), "row", bytes.NewReader(make([]byte, 1001)), objects.PutOptions{}); !errors.Is(err, wire.ErrDiskFull) {
		t.Errorf("got %v for a row, want ErrDiskFull", err)
	}
	b.wantBodies(t, 1)
}

func testLonePutCommitsNoSweptBody(t *testing.T, b faultyBucket, files *interruptedBodies) {
	files.during = func() { mustExec(t, plain(t, b.dsn), "UPDATE framedb_uploads SET dead = 1") }
	if _, err := b.putNew(t, "a"); !errors.Is(err, wire.ErrConflict) {
		t.Errorf("got %v, want ErrConflict", err)
	}
	b.wantBodies(t, 0)
}

func testLonePutLeavesNoRowBesideABody(t *testing.T, b faultyBucket, _ *interruptedBodies) {
	mustExec(t, plain(t, b.dsn), "INSERT INTO data_table VALUES ('a', 'foreign')")
	mustPut(t, objects.New(b.Backend), "a", smallestBody, objects.PutOptions{})

	b.wantBodies(t, 1)
	if got := b.number(t, "SELECT COUNT(*) FROM data_table"); got != 0 {
		t.Errorf("got %d rows, want none", got)
	}
}

func TestDeleteFromABucketTakesFewRoundTrips(t *testing.T) {
	t.Parallel()
	dsn := mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0").Database()
	f := newFaulty(t, dsn)
	b := open(t, dsn, sqlstore.Config{Connector: f, Bucket: newBucketConfig()})
	store, db, trips := objects.New(b), plain(t, dsn), f.countRoundTrips()

	want := map[int]int32{1000: 4, smallestBody: 5}
	if !strings.Contains(b.Limits().Engine, "MariaDB") {
		want = map[int]int32{1000: 9, smallestBody: 10}
	}

	for size, want := range want {
		mustPut(t, store, strconv.Itoa(size), size, objects.PutOptions{})
		wantSuccess(t, store.Delete(t.Context(), objects.Key(strconv.Itoa(size)), objects.Condition{IfPresent: true}))
		if got := trips.Load(); got != want {
			t.Errorf("%d bytes: got %d round trips, want %d", size, got, want)
		}
	}

	for query, want := range map[string]int{
		"SELECT COUNT(*) FROM data_table":                     0,
		"SELECT COUNT(*) FROM framedb_objects":                0,
		"SELECT SUM(bytes) FROM framedb_usage":                0,
		"SELECT COUNT(*) FROM framedb_uploads WHERE dead = 1": 1,
		"SELECT COUNT(*) FROM framedb_uploads WHERE dead = 2": 2,
	} {
		if got := number(t, db, query); got != want {
			t.Errorf("%s: got %d, want %d", query, got, want)
		}
	}
}
