package sqlstore_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/lib/clocks"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

func TestSweepDeletesByAgeOnlyUpToATrustedTime(t *testing.T) {
	t.Parallel()
	ctx, dsn := t.Context(), mysqltest.Start(t).Database()
	right, db := objects.New(open(t, dsn, sqlstore.Config{})), plain(t, dsn)
	for _, store := range []*objects.Store{right, right.Hidden()} {
		if _, err := store.Put(ctx, "k", strings.NewReader("data"), objects.PutOptions{TTL: time.Hour}); err != nil {
			t.Fatal(err)
		}
	}

	// One upload is running, and another version was deleted.
	const versions = "INSERT INTO framedb_uploads (version, dead, touched) VALUES ('running', 0, ?), ('deleted', 1, 0)"
	if _, err := db.Exec(versions, time.Now().UnixMilli()); err != nil {
		t.Fatal(err)
	}

	// The variable timestamp sets the clock of a session.
	future := time.Now().Add(48 * time.Hour).Truncate(time.Second)
	fast := open(t, fmt.Sprint(dsn, "&timestamp=", future.Unix()), sqlstore.Config{})
	expect := func(b *sqlstore.Backend, trusts func(time.Time) bool, want objects.Swept) {
		t.Helper()
		ages := objects.DefaultSweepAges()
		ages.Limit = &objects.SweepLimit{Trusts: trusts}
		got, err := b.Sweep(ctx, ages)
		if got != want || err != nil {
			t.Errorf("got %+v and %v, want %+v", got, err, want)
		}
	}
	expect(fast, func(now time.Time) bool { return !now.Equal(future) }, objects.Swept{Uploads: 1})
	expect(fast, nil, objects.Swept{})
	expect(fast, func(time.Time) bool { return true }, objects.Swept{Expired: 2, Uploads: 1})
}

func TestPutOutlivesTheCorrectionOfASlowClock(t *testing.T) {
	t.Parallel()
	dsn := mysqltest.Start(t).Database()
	now := time.Now().Truncate(time.Second)
	past := now.Add(-48 * time.Hour)
	slow := objects.New(open(t, fmt.Sprint(dsn, "&timestamp=", past.Unix()), sqlstore.Config{}))

	for name, c := range map[string]struct{ present, countsFrom time.Time }{
		"right":   {now, now},
		"unknown": {time.Time{}, past},
		"close":   {past.Add(clocks.Tolerance / 2), past},
		"earlier": {past.Add(-time.Hour), past},
	} {
		// The second put replaces the first, which takes another way.
		for _, text := range []string{"new", "replaced"} {
			opts := objects.PutOptions{TTL: time.Hour, Present: c.present}
			info, err := slow.Put(t.Context(), objects.Key(name), strings.NewReader(text), opts)

			if want := c.countsFrom.Add(time.Hour); err != nil || info.Expires.Sub(want).Abs() > clocks.Tolerance/4 {
				t.Errorf("%s, %s: got the expiry %v and %v, want %v", name, text, info.Expires, err, want)
			}
		}
	}
}

func TestPutIsNeverOlderThanTheOneBefore(t *testing.T) {
	t.Parallel()
	dsn := mysqltest.Start(t).Database()

	// The inserter leaves a large object to a commit, which reads the server's time.
	for _, size := range []int{1, 7 << 20} {
		b := open(t, dsn, sqlstore.Config{})
		put := func(name string, length int) time.Time {
			key, data := objects.Key(fmt.Sprint(name, size)), strings.NewReader(strings.Repeat("x", length))
			info, err := objects.New(b).Put(t.Context(), key, data, objects.PutOptions{})
			if err != nil {
				t.Fatal(err)
			}
			return info.Modified
		}

		first := put("first", size)
		b.DelayClock(time.Hour)
		if second := put("second", 1); second.Before(first) {
			t.Errorf("got the time %v after a put of %d bytes at %v", second, size, first)
		}
	}
}
