package sqlstore_test

import (
	"bytes"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

// TestObjectWithAChangedBitOnDiskIsNotServed, in httpapi/s3, damages real pages.
func TestRowThatEndsWithAPageIsDamage(t *testing.T) {
	const page = 16330
	ctx, dsn := t.Context(), mysqltest.Start(t).Database()
	store, db := objects.New(open(t, dsn, sqlstore.Config{})), plain(t, dsn)

	for _, c := range []struct {
		stored, left int
		want         error // nil for another program's write
	}{
		{50_000, 2 * page, wire.ErrCorrupt},
		{2 * page, page, wire.ErrCorrupt},
		{10_000, 0, wire.ErrCorrupt},
		{50_000, page + 1, nil},
		{page, page, nil},
		{10_000, page, nil},
		{100, 0, nil},
	} {
		t.Run(fmt.Sprint(c.left, " of ", c.stored), func(t *testing.T) {
			key := objects.Key(fmt.Sprint(c.stored, "-", c.left))
			put := func(cond objects.Condition) (objects.Info, error) {
				return store.Put(ctx, key, bytes.NewReader(make([]byte, c.stored)), objects.PutOptions{Condition: cond})
			}
			stored, err := put(objects.Condition{})
			if err != nil {
				t.Fatal(err)
			}
			left := bytes.Repeat([]byte{1}, c.left)
			if _, err := db.Exec("UPDATE data_table SET data = ? WHERE `key` = ?", left, string(key)); err != nil {
				t.Fatal(err)
			}

			if _, info, err := store.ReadAll(ctx, key, objects.MaxSize); !errors.Is(err, c.want) || info.Foreign != (c.want == nil) {
				t.Errorf("read: got %+v, %v; want the error %v", info, err, c.want)
			}
			if _, err := store.Stat(ctx, key); !errors.Is(err, c.want) {
				t.Errorf("stat: got %v, want %v", err, c.want)
			}

			matching, other := objects.SumOf(left), stored.Sum
			if c.want != nil {
				matching, other = other, matching
			}
			for _, cond := range []objects.Condition{{IfAbsent: true}, {IfMatch: []objects.Sum{other}}} {
				if _, err := put(cond); !errors.Is(err, wire.ErrPrecondition) {
					t.Errorf("put with %+v: got %v, want ErrPrecondition", cond, err)
				}
			}
			if _, err := put(objects.Condition{IfMatch: []objects.Sum{matching}}); err != nil {
				t.Errorf("put with the object's checksum: %v", err)
			}
		})
	}
}

func TestRowThatIsCutOffExpires(t *testing.T) {
	ctx, dsn := t.Context(), mysqltest.Start(t).Database()
	store := objects.New(open(t, dsn, sqlstore.Config{}))
	if _, err := store.Put(ctx, "short-lived", bytes.NewReader(make([]byte, 20_000)), objects.PutOptions{TTL: time.Millisecond}); err != nil {
		t.Fatal(err)
	}
	if _, err := plain(t, dsn).Exec("UPDATE data_table SET data = LEFT(data, 16330)"); err != nil {
		t.Fatal(err)
	}

	testkit.Until(t, "the object expires", testkit.Holds(func() bool {
		_, err := store.Stat(ctx, "short-lived")
		return errors.Is(err, wire.ErrNotFound)
	}))
	if _, _, err := store.ReadAll(ctx, "short-lived", objects.MaxSize); !errors.Is(err, wire.ErrNotFound) {
		t.Errorf("got %v, want ErrNotFound", err)
	}
}
