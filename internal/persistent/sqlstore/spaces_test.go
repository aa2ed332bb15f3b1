package sqlstore_test

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

// utf8mb4_bin treats "a" and "a " as equal, so another program's row "a " blocks the
// object "a". The row is neither served as that object nor changed.
func TestKeyWithTrailingSpaceConflicts(t *testing.T) {
	t.Parallel()
	dsn := mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0").Database()
	f := newFaulty(t, dsn)
	f.rewrite = compareLikeTiDB
	b := open(t, dsn, sqlstore.Config{Connector: f})
	store, old := objects.New(b), rawSQL{DB: plain(t, dsn)}
	old.Write(t, "a ", []byte("theirs"))

	if got, _, err := store.ReadAll(t.Context(), "a", 100); !errors.Is(err, wire.ErrNotFound) {
		t.Errorf("get: %q, %v", got, err)
	}
	if info, err := store.Stat(t.Context(), "a"); !errors.Is(err, wire.ErrNotFound) {
		t.Errorf("stat: %+v, %v", info, err)
	}
	if err := store.Delete(t.Context(), "a", objects.Condition{}); !errors.Is(err, wire.ErrNotFound) {
		t.Errorf("delete: %v", err)
	}
	if err := store.Delete(t.Context(), "a", objects.Condition{IfPresent: true}); !errors.Is(err, wire.ErrPrecondition) {
		t.Errorf("delete if present: %v", err)
	}
	for _, size := range []int{1, b.Limits().Row + 1} {
		for _, cond := range []objects.Condition{{}, {IfAbsent: true}} {
			_, err := store.Put(t.Context(), "a", bytes.NewReader(make([]byte, size)), objects.PutOptions{Condition: cond})
			if e := wire.AsError(err); !errors.Is(err, wire.ErrConflict) || e.Field != "key" || !strings.Contains(e.Message, `"a "`) {
				t.Errorf("put of %d bytes, %+v: %v", size, cond, err)
			}
		}
	}
	if _, err := store.Sweep(t.Context(), objects.SweepAges{}); err != nil {
		t.Error(err)
	}
	if got := old.Read(t, "a "); string(got) != "theirs" {
		t.Errorf("the other program's row holds %q", got)
	}
}

// TestListHandlesTrailingSpaces: every object and every row is on one page,
// whatever the pages' size, though the table sorts "a\t" before "a".
func TestListHandlesTrailingSpaces(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	s := mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0")
	var noPad string // MariaDB and MySQL have different names for it
	const query = "SELECT collation_name FROM information_schema.collations WHERE collation_name IN ('utf8mb4_nopad_bin', 'utf8mb4_0900_bin')"
	if err := plain(t, s.SocketDSN()).QueryRow(query).Scan(&noPad); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name, collation string
		rewrite         func(string) string
	}{{"the default", "utf8mb4_bin", nil}, {"bytewise", noPad, nil}, {"like TiDB", "utf8mb4_bin", compareLikeTiDB}} {
		collation, pads := c.collation, c.collation != noPad
		dsn := s.Database()
		db := plain(t, dsn)
		if _, err := db.Exec("CREATE TABLE data_table (`key` VARCHAR(255) COLLATE " + collation + " PRIMARY KEY, data LONGBLOB)"); err != nil {
			t.Fatal(err)
		}
		f := newFaulty(t, dsn)
		f.rewrite = c.rewrite
		b := open(t, dsn, sqlstore.Config{Connector: f})
		store, old := objects.New(b), rawSQL{DB: db}
		for _, key := range []objects.Key{"a", "a b", "a b/1", "a!", "b"} { // "a" and "b" are in parts
			size := 1
			if len(key) == 1 {
				size = b.Limits().Row + 1
			}
			if _, err := store.Put(t.Context(), key, bytes.NewReader(make([]byte, size)), objects.PutOptions{}); err != nil {
				t.Fatal(err)
			}
		}
		for _, key := range []string{"a\t", "a ", "a b ", "a b\x01", "c "} {
			if !pads || key != "a b " { // the row "a b" is there
				old.Write(t, key, []byte("theirs"))
			}
		}
		all := []string{"a", "a\t", "a ", "a b", "a b\x01", "a b/1", "a!", "b", "c "}
		if !pads {
			all = append(all, "a b ")
		}
		for _, prefix := range []string{"", "a", "a ", "a b", "a b ", "b", "c ", "d"} {
			want := slices.DeleteFunc(slices.Clone(all), func(k string) bool { return !strings.HasPrefix(k, prefix) })
			slices.Sort(want)
			for limit := 1; limit <= len(all)+1; limit++ {
				if got := listAll(t, store, prefix, limit); !slices.Equal(got, want) {
					t.Errorf("%s, prefix %q, %d a page: %q, want %q", c.name, prefix, limit, got, want)
				}
			}
		}
	}
}

// listAll gives the sorted keys of all pages.
func listAll(t testing.TB, store *objects.Store, prefix string, limit int) (keys []string) {
	t.Helper()
	opts := objects.ListOptions{Prefix: prefix, Limit: limit}
	for range 100 {
		page, err := store.List(t.Context(), opts)
		if err != nil {
			t.Fatal(err)
		}
		for _, o := range page.Objects {
			keys = append(keys, string(o.Key))
		}
		if opts.Cursor = page.Next; opts.Cursor == "" {
			slices.Sort(keys)
			return keys
		}
	}
	t.Fatalf("prefix %q, %d a page: the listing does not end", prefix, limit)
	return nil
}

// TestObjectInForeignRowIsServed: the version before stored "a" in the row "a " of
// another program. That object is served until somebody changes the row.
func TestObjectInForeignRowIsServed(t *testing.T) {
	t.Parallel()
	dsn := mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0").Database()
	store, old := objects.New(open(t, dsn, sqlstore.Config{})), rawSQL{DB: plain(t, dsn)}
	put := objects.PutOptions{ContentType: "text/plain"}
	if _, err := store.Put(t.Context(), "a", strings.NewReader("acknowledged"), put); err != nil {
		t.Fatal(err)
	}
	if _, err := old.DB.Exec("UPDATE data_table SET `key` = 'a ' WHERE `key` = 'a'"); err != nil {
		t.Fatal(err)
	}
	if _, err := store.Sweep(t.Context(), objects.SweepAges{}); err != nil {
		t.Error(err)
	}
	if got, info, err := store.ReadAll(t.Context(), "a", 100); string(got) != "acknowledged" || info.ContentType != "text/plain" || err != nil {
		t.Errorf("%q, %+v, %v", got, info, err)
	}
	if info, err := store.Stat(t.Context(), "a"); info.Size != 12 || err != nil {
		t.Errorf("%+v, %v", info, err)
	}
	if got := listAll(t, store, "", 1); !slices.Equal(got, []string{"a", "a "}) {
		t.Errorf("listed: %q", got)
	}
	old.Write(t, "a ", []byte("theirs"))
	if got, _, err := store.ReadAll(t.Context(), "a", 100); !errors.Is(err, wire.ErrNotFound) {
		t.Errorf("changed by its program: %q, %v", got, err)
	}
}

// MariaDB refuses to compare such a cursor, and the other servers list what follows it.
func TestListBlamesACursorThatIsNotText(t *testing.T) {
	t.Parallel()
	store := objects.New(open(t, mysqltest.Start(t).Database(), sqlstore.Config{}))

	_, err := store.List(t.Context(), objects.ListOptions{Cursor: "\xff"})
	if err != nil && (!errors.Is(err, wire.ErrInvalidArgument) || wire.AsError(err).Field != "cursor") {
		t.Errorf("got %v, want a page or an error in the field cursor", err)
	}
}
