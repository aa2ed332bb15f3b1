package sqlstore_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

func smallSwap(key, text string, old bodies.Name) bodies.SmallSwap {
	return bodies.SmallSwap{Key: objects.Key(key), Data: []byte(text), SwapOptions: bodies.SwapOptions{Old: old}}
}

// unreadBodies is a store for bodies that a test neither reads nor removes.
type unreadBodies struct{ bodies.Store }

func (unreadBodies) Write(_ context.Context, _ bodies.Name, r io.Reader, _ int64) error {
	_, err := io.Copy(io.Discard, r)
	return err
}

func TestSwapAllStoresAllOrNone(t *testing.T) {
	t.Parallel()
	dsn := mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0").Database()
	config := bodies.Bucket{ID: "corpus", Identity: "0123456789abcdef", Creating: true, Store: unreadBodies{}, Limit: 200 << 10}
	backend := open(t, dsn, sqlstore.Config{Bucket: &config})
	b, db := objects.New(backend), plain(t, dsn)
	ctx, none := t.Context(), bodies.Name{}

	nameOf := func(key string) bodies.Name {
		var version []byte
		if err := db.QueryRow("SELECT version FROM framedb_objects WHERE k = ?", []byte(key)).Scan(&version); err != nil {
			t.Fatal(err)
		}
		return bodies.Name(version)
	}
	put := func(key string, size int) bodies.Name {
		if _, err := b.Put(ctx, objects.Key(key), bytes.NewReader(make([]byte, size)), objects.PutOptions{}); err != nil {
			t.Fatal(err)
		}
		return nameOf(key)
	}
	row, body, deleted := put("row", 10), put("body", bodies.MaxInline+1), put("deleted", 0)
	if _, err := db.Exec("DELETE FROM data_table WHERE `key` = 'deleted'"); err != nil {
		t.Fatal(err)
	}

	// With a row at its key, only the metadata shows that the object has a body to retire.
	if _, err := db.Exec("INSERT INTO data_table VALUES ('body', 'foreign')"); err != nil {
		t.Fatal(err)
	}

	for name, c := range map[string]struct {
		swap bodies.SmallSwap
		want error
	}{
		"a key in use":                 {smallSwap("row", "x", none), wire.ErrPrecondition},
		"another version":              {smallSwap("row", "x", body), wire.ErrPrecondition},
		"a version that is gone":       {smallSwap("missing", "x", row), wire.ErrPrecondition},
		"a body":                       {smallSwap("body", "x", body), wire.ErrPrecondition},
		"a row that a program deleted": {smallSwap("deleted", "x", deleted), wire.ErrPrecondition},
		"a bad key":                    {smallSwap(strings.Repeat("k", 5000), "x", none), wire.ErrInvalidArgument},
		"too much for the bucket":      {smallSwap("large", strings.Repeat("x", 100<<10), none), wire.ErrDiskFull},
	} {
		err := sqlstore.CatalogOf(backend).SwapAll(ctx, []bodies.SmallSwap{smallSwap("new", "x", none), c.swap})
		if _, statErr := b.Stat(ctx, "new"); !errors.Is(err, c.want) || !errors.Is(statErr, wire.ErrNotFound) || nameOf("row") != row {
			t.Errorf("%s: got %v, and %v for the other key; want %v and no change", name, err, statErr, c.want)
		}
	}

	// The answer to the commit is lost, so that the transaction is tried again.
	f := newFaulty(t, dsn)
	catalog := sqlstore.CatalogOf(open(t, dsn, sqlstore.Config{Connector: f, Bucket: &config}))
	commits := 0
	f.set(func(f *faulty) {
		f.after = func(o op) bool {
			if o.kind == "commit" {
				commits++
			}
			return o.kind == "commit" && commits == 1
		}
	})

	before, _ := b.Stat(ctx, "row")
	expires := time.Now().Add(time.Hour).Truncate(time.Millisecond)
	swaps := []bodies.SmallSwap{smallSwap("row", "replaced", row), smallSwap("new", "added", none), {Key: "empty"}}
	swaps[0].ContentType, swaps[0].Expires = "text/plain", expires
	if err := catalog.SwapAll(ctx, swaps); err != nil || commits != 2 {
		t.Fatalf("got %v after %d commits, want success after 2", err, commits)
	}

	for _, swap := range swaps {
		data, info, err := b.ReadAll(ctx, swap.Key, 100)
		if err != nil || !bytes.Equal(data, swap.Data) || info.ContentType != swap.ContentType || !info.Expires.Equal(swap.Expires) {
			t.Errorf("%s: got %q, %+v, %v; want %+v", swap.Key, data, info, err, swap)
		}
	}
	if after, _ := b.Stat(ctx, "row"); !after.Created.Equal(before.Created) {
		t.Errorf("got the creation time %v, want %v", after.Created, before.Created)
	}

	var used int
	want := bodies.MaxInline + 1 + len("replaced") + len("added")
	if err := db.QueryRow("SELECT SUM(bytes) FROM framedb_usage").Scan(&used); err != nil || used != want {
		t.Errorf("got a usage of %d, %v; want %d", used, err, want)
	}
}
