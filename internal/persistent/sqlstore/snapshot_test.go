package sqlstore_test

import (
	"bytes"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

func TestAnswerComesFromOneState(t *testing.T) {
	t.Parallel()
	server := mysqltest.Start(t, "--max-allowed-packet=1M", "--innodb-flush-log-at-trx-commit=0")

	for name, test := range map[string]func(*testing.T, *mysqltest.Server){
		"a listing": testListingOfReplacedObject, "a get": testGetOfReplacedObject,
		"an expiry": testGetReadsTheClockWithTheRow, "the room in a bucket": testRoomBesideReplacedObject,
	} {
		t.Run(name, func(t *testing.T) { test(t, server) })
	}
}

// inParts is above the size of a row, for a server with packets of 1 MiB.
const inParts = 1 << 20

// replacedBeforeEachQuery returns a store whose object "o" keeps taking these sizes in turn.
func replacedBeforeEachQuery(t *testing.T, server *mysqltest.Server, sizes ...int) *objects.Store {
	dsn := server.Database()
	f := newFaulty(t, dsn)
	reader, writer := open(t, dsn, sqlstore.Config{Connector: f}), objects.New(open(t, dsn, sqlstore.Config{}))

	puts := 0
	f.set(func(f *faulty) {
		f.before = func(o op) error {
			if o.kind == "query" {
				mustPut(t, writer, "o", sizes[puts%len(sizes)], objects.PutOptions{})
				puts++
			}
			return nil
		}
	})
	return objects.New(reader)
}

func testListingOfReplacedObject(t *testing.T, server *mysqltest.Server) {
	for _, sizes := range [][]int{{inParts, 1}, {1, inParts}} {
		store := replacedBeforeEachQuery(t, server, sizes...)

		page, err := store.List(t.Context(), objects.ListOptions{})
		if err != nil || len(page.Objects) != 1 || page.Objects[0].Foreign {
			t.Errorf("sizes %v: got %+v and %v, want the object with its metadata", sizes, page, err)
		}
	}
}

func testGetOfReplacedObject(t *testing.T, server *mysqltest.Server) {
	store := replacedBeforeEachQuery(t, server, inParts, 1)

	r, err := store.Get(t.Context(), "o", objects.GetOptions{})
	if err != nil {
		t.Fatalf("got %v, want one of the versions", err)
	}
	r.Close()
}

// By a later clock, a version may have expired although another has replaced it in time.
func testGetReadsTheClockWithTheRow(t *testing.T, server *mysqltest.Server) {
	dsn := server.Database()
	f := newFaulty(t, dsn)
	store := objects.New(open(t, dsn, sqlstore.Config{Connector: f}))
	mustPut(t, store, "o", 1, objects.PutOptions{TTL: time.Hour})

	var queries []string
	f.set(func(f *faulty) {
		f.before = func(o op) error {
			if o.kind == "query" {
				queries = append(queries, o.text)
			}
			return nil
		}
	})

	if _, _, err := store.ReadAll(t.Context(), "o", 1); err != nil || len(queries) != 1 {
		t.Errorf("got %v and the queries %q, want one query", err, queries)
	}
}

func testRoomBesideReplacedObject(t *testing.T, server *mysqltest.Server) {
	const limit, size = 300_000, 200_000
	dsn := server.Database()
	bucket := bodies.Bucket{ID: "corpus", Identity: "0123456789abcdef", Creating: true, Store: unreadBodies{}, Limit: limit}
	rival := objects.New(open(t, dsn, sqlstore.Config{Bucket: &bucket}))
	mustPut(t, rival, "o", size, objects.PutOptions{})

	f := newFaulty(t, dsn)
	store := objects.New(open(t, dsn, sqlstore.Config{Connector: f, Bucket: &bucket}))
	shrink := sync.OnceFunc(func() { mustPut(t, rival, "o", 1, objects.PutOptions{}) })
	f.set(func(f *faulty) {
		f.after = func(o op) bool {
			if o.kind == "query" && strings.Contains(o.text, "framedb_usage") {
				shrink()
			}
			return false
		}
	})

	if _, err := store.Put(t.Context(), "o", bytes.NewReader(make([]byte, size)), objects.PutOptions{}); err != nil {
		t.Errorf("got %v, want that the object fits in place of either version", err)
	}
}
