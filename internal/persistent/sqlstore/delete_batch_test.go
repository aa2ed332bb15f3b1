package sqlstore_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/go-sql-driver/mysql"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

func TestDeleteBatch(t *testing.T) {
	t.Parallel()
	server := mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0")

	for name, test := range map[string]func(*testing.T, string){
		"takes 200 keys in a transaction":       testBatchesOfDeletes,
		"deletes no object that is put later":   testDeletesAfterALostCommit,
		"stops after a transaction has failed":  testDeletesAfterAFailure,
		"deletes only the rows of its own keys": testDeletesOfForeignRows,
		"deletes only the given versions":       testDeletesOfVersions,
	} {
		t.Run(name, func(t *testing.T) { test(t, server.Database()) })
	}
}

// putNumbered stores n objects of one byte, and returns their keys in order.
func putNumbered(t *testing.T, b *sqlstore.Backend, n int) (keys []objects.Key) {
	var swaps []bodies.SmallSwap
	for i := range n {
		swaps = append(swaps, smallSwap(fmt.Sprintf("%0255d", i), "x", bodies.Name{}))
		keys = append(keys, swaps[i].Key)
	}
	wantSuccess(t, sqlstore.SwapAll(t.Context(), b, swaps))
	return keys
}

func wantCodes(t *testing.T, results []error, want ...wire.Code) {
	t.Helper()
	var got []wire.Code
	for _, err := range results {
		got = append(got, wire.CodeOf(err))
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func testBatchesOfDeletes(t *testing.T, dsn string) {
	f, db := newFaulty(t, dsn), plain(t, dsn)
	b := open(t, dsn, sqlstore.Config{Connector: f, Bucket: newBucketConfig()})
	keys := putNumbered(t, b, 402)

	commits := 0
	f.set(func(f *faulty) {
		f.before = func(o op) error {
			if o.kind == "commit" {
				commits++
			}
			return nil
		}
	})
	if _, err := objects.New(b).DeleteMany(t.Context(), keys[1:]); err != nil || commits != 3 {
		t.Errorf("got %v and %d commits, want 3", err, commits)
	}

	for _, query := range []string{"SELECT COUNT(*) FROM data_table", "SELECT COUNT(*) FROM framedb_objects", "SELECT SUM(bytes) FROM framedb_usage"} {
		if got := number(t, db, query); got != 1 {
			t.Errorf("%s: got %d, want 1", query, got)
		}
	}
}

func testDeletesAfterALostCommit(t *testing.T, dsn string) {
	f := newFaulty(t, dsn)
	store, other := objects.New(open(t, dsn, sqlstore.Config{Connector: f})), objects.New(open(t, dsn, sqlstore.Config{}))
	mustPut(t, other, "gone", 1, objects.PutOptions{})
	mustPut(t, other, "put again", 1, objects.PutOptions{})

	f.loseNextCommit(func() {
		mustPut(t, other, "new", 1, objects.PutOptions{})
		mustPut(t, other, "put again", 1, objects.PutOptions{})
	})
	results, _ := store.DeleteMany(t.Context(), []objects.Key{"gone", "new", "put again"})

	wantCodes(t, results, "", wire.CodeNotFound, wire.CodeOutcomeUnknown)
	if got, want := listAll(t, other, "", 10), []string{"new", "put again"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func testDeletesAfterAFailure(t *testing.T, dsn string) {
	f := newFaulty(t, dsn)
	b := open(t, dsn, sqlstore.Config{Connector: f})
	keys := putNumbered(t, b, 201)

	// The database takes no further statement after the lost answer.
	f.loseNextCommit(func() {
		f.set(func(f *faulty) { f.before = func(op) error { return &mysql.MySQLError{Number: 1045} } })
	})
	results, err := objects.New(b).DeleteMany(t.Context(), keys)

	wantCodes(t, results[199:], wire.CodeOutcomeUnknown, wire.CodeUnavailable)
	if left := number(t, plain(t, dsn), "SELECT COUNT(*) FROM framedb_objects"); left != 1 || !errors.Is(err, wire.ErrOutcomeUnknown) {
		t.Errorf("got %d objects and %v, want the last one and an unknown outcome", left, err)
	}
}

func testDeletesOfForeignRows(t *testing.T, dsn string) {
	store, old := objects.New(open(t, dsn, sqlstore.Config{})), rawSQL{DB: plain(t, dsn)}
	mustPut(t, store, "removed", 1, objects.PutOptions{})
	old.Remove(t, "removed")
	old.Write(t, "padded ", []byte("theirs"))
	old.Write(t, "theirs", []byte("theirs"))

	results, _ := store.DeleteMany(t.Context(), []objects.Key{"padded", "removed", "theirs"})

	wantCodes(t, results, wire.CodeNotFound, wire.CodeNotFound, "")
	if got := listAll(t, store, "", 10); !slices.Equal(got, []string{"padded "}) {
		t.Errorf("got %q, want only the padded row", got)
	}
}

func testDeletesOfVersions(t *testing.T, dsn string) {
	b := open(t, dsn, sqlstore.Config{Bucket: newBucketConfig()})
	keys, catalog := putNumbered(t, b, 2), sqlstore.CatalogOf(b)
	found, err := catalog.FindAll(t.Context(), keys)
	wantSuccess(t, err)
	mustPut(t, objects.New(b), string(keys[1]), 1, objects.PutOptions{})

	results := catalog.DeleteVersions(t.Context(), map[objects.Key]bodies.Name{keys[0]: found[keys[0]].Name, keys[1]: found[keys[1]].Name})

	wantCodes(t, []error{results[keys[0]], results[keys[1]]}, "", wire.CodePrecondition)
	if got := listAll(t, objects.New(b), "", 10); !slices.Equal(got, []string{string(keys[1])}) {
		t.Errorf("got %q, want only the replaced object", got)
	}
}
