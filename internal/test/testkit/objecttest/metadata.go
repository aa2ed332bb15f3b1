package objecttest

import (
	"bytes"
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
)

func testMetadata(t *testing.T, e *env) {
	user := map[string]string{"camera": "north 7", "x.y-z_1": "ü∂ 100%", "empty": ""}
	for _, n := range []int64{100, e.Largest} {
		e.put(t, "o", testkit.Noise("m", n), objects.PutOptions{ContentType: "image/png; q=\"ü\"", User: user})
		page, err := e.List(e.ctx, objects.ListOptions{})
		if err != nil || len(page.Objects) != 1 {
			t.Fatalf("list: %+v, %v", page, err)
		}
		stat, err := e.Stat(e.ctx, "o")
		if err != nil {
			t.Fatal(err)
		}
		for _, info := range []objects.Info{stat, page.Objects[0]} {
			if info.ContentType != "image/png; q=\"ü\"" || fmt.Sprint(info.User) != fmt.Sprint(user) || info.Size != n {
				t.Errorf("metadata %+v", info)
			}
		}
	}
	for _, opts := range []objects.PutOptions{
		{ContentType: "a\nb"}, {User: map[string]string{"Upper": ""}}, {User: map[string]string{"": "x"}},
		{User: map[string]string{"a": "b\x00"}}, {User: map[string]string{"a": string(make([]byte, 9000))}}, {TTL: -1},
		{Expires: time.Date(10000, 1, 1, 0, 0, 0, 0, time.UTC)},
	} {
		_, err := e.Put(e.ctx, "o", bytes.NewReader(nil), opts)
		wantCode(t, fmt.Sprintf("%.50v", opts), err, wire.CodeInvalidArgument)
	}
	e.expect(t, "o", testkit.Noise("m", e.Largest))
}

func testConditions(t *testing.T, e *env) {
	for _, n := range []int64{100, e.Largest} {
		key := objects.Key(fmt.Sprint("o", n))
		one, two := testkit.Noise("1", n), testkit.Noise("2", n)
		try := func(data []byte, c objects.Condition) error {
			_, err := e.Put(e.ctx, key, bytes.NewReader(data), objects.PutOptions{Condition: c})
			return err
		}
		match := func(data []byte) objects.Condition {
			return objects.Condition{IfMatch: []objects.Sum{{1}, objects.SumOf(data)}}
		}
		wantCode(t, "if-match of nothing", try(one, match(one)), wire.CodePrecondition)
		wantCode(t, "if-present of nothing", try(one, objects.Condition{IfPresent: true}), wire.CodePrecondition)
		e.absent(t, key)
		wantCode(t, "if-absent of nothing", try(one, objects.Condition{IfAbsent: true}), "")
		wantCode(t, "if-absent of something", try(two, objects.Condition{IfAbsent: true}), wire.CodePrecondition)
		wantCode(t, "if-match of another", try(two, match(two)), wire.CodePrecondition)
		e.expect(t, key, one)
		wantCode(t, "if-match", try(two, match(one)), "")
		wantCode(t, "if-present", try(two, objects.Condition{IfPresent: true}), "")
		e.expect(t, key, two)
		wantCode(t, "delete if-match of another", e.Store.Delete(e.ctx, key, match(one)), wire.CodePrecondition)
		_, err := e.Get(e.ctx, key, objects.GetOptions{IfMatch: []objects.Sum{objects.SumOf(one)}})
		wantCode(t, "get if-match of another", err, wire.CodePrecondition)
		wantCode(t, "delete if-match", e.Store.Delete(e.ctx, key, match(two)), "")
		e.absent(t, key)
	}
	e.clean(t)
}

func testDelete(t *testing.T, e *env) {
	wantCode(t, "delete nothing", e.Store.Delete(e.ctx, "o", objects.Condition{}), wire.CodeNotFound)
	for _, n := range []int64{0, 100, e.Largest} {
		e.put(t, "o", testkit.Noise("d", n), objects.PutOptions{})
		if err := e.Store.Delete(e.ctx, "o", objects.Condition{}); err != nil {
			t.Fatal(err)
		}
		e.absent(t, "o")
		wantCode(t, "delete twice", e.Store.Delete(e.ctx, "o", objects.Condition{}), wire.CodeNotFound)
	}
	e.clean(t)
	if page, err := e.List(e.ctx, objects.ListOptions{}); err != nil || len(page.Objects) > 0 || page.Next != "" {
		t.Errorf("list %+v, %v", page, err)
	}
}

func testDeleteMany(t *testing.T, e *env) {
	for key, size := range map[objects.Key]int64{"empty": 0, "small": 100, "large": e.Largest, "damaged": 1, "kept": 1} {
		e.put(t, key, testkit.Noise("d", size), objects.PutOptions{})
	}
	e.DamageMetadata(t, "damaged")

	keys := []objects.Key{"small", "missing", "large", "a/../b", "empty", "small", "damaged"}
	want := []wire.Code{"", wire.CodeNotFound, "", wire.CodeInvalidArgument, "", "", ""}
	results, err := e.DeleteMany(e.ctx, keys)
	wantCode(t, "the first failure", err, wire.CodeInvalidArgument)
	for i, key := range keys {
		wantCode(t, "delete "+string(key), results[i], want[i])
	}

	_, err = e.DeleteMany(e.ctx, []objects.Key{"small", "missing"})
	wantCode(t, "delete only missing objects", err, "")
	if page, err := e.List(e.ctx, objects.ListOptions{}); err != nil || len(page.Objects) != 1 || page.Objects[0].Key != "kept" {
		t.Errorf("got %+v and %v, want only the object kept", page, err)
	}
	e.clean(t)
}

func testExpires(t *testing.T, e *env) {
	want := time.Now().Add(time.Hour).Truncate(time.Millisecond)
	for _, n := range []int64{100, e.Largest} {
		data := testkit.Noise("e", n)
		e.put(t, "later", data, objects.PutOptions{TTL: time.Millisecond, Expires: want})
		e.expect(t, "later", data)
		if stat, err := e.Stat(e.ctx, "later"); err != nil || !e.keepsExpiry(stat.Expires, want) {
			t.Errorf("got the expiry %v, %v, want %v", stat.Expires, err, want)
		}

		for _, past := range []time.Time{time.Now().Add(-time.Hour), time.UnixMilli(0)} {
			e.put(t, "past", data, objects.PutOptions{Expires: past})
			testkit.Until(t, "the object has expired", testkit.Holds(func() bool {
				found, err := e.Exists(e.ctx, "past")
				return !found && err == nil
			}))
		}
	}
}

func testDistantExpiry(t *testing.T, e *env) {
	for _, opts := range []objects.PutOptions{{TTL: math.MaxInt64}, {Expires: time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)}} {
		e.put(t, "distant", []byte("x"), opts)
		if stat, err := e.Stat(e.ctx, "distant"); err != nil || stat.Expires.Before(time.Now().AddDate(290, 0, 0)) {
			t.Errorf("%+v: got the expiry %v, %v, want one in 290 years or later", opts, stat.Expires, err)
		}
	}
}

// keepsExpiry allows for the time that a put through an agent takes.
func (e *env) keepsExpiry(got, want time.Time) bool {
	return got.Equal(want) || !e.Direct && got.Sub(want).Abs() <= time.Minute
}

func testTTL(t *testing.T, e *env) {
	for _, n := range []int64{100, e.Largest} {
		data := testkit.Noise("t", n)
		info := e.put(t, "long", data, objects.PutOptions{TTL: time.Hour})
		if remaining := info.Expires.Sub(info.Modified); remaining != time.Hour {
			t.Errorf("it expires after %v, want 1h", remaining)
		}
		e.expect(t, "long", data)
		e.put(t, "short", data, objects.PutOptions{TTL: 10 * time.Millisecond})
		testkit.Until(t, "the object expires", func() error {
			if found, err := e.Exists(e.ctx, "short"); found || err != nil {
				return fmt.Errorf("found %v, %v", found, err)
			}
			return nil
		})
		e.absent(t, "short")
		wantCode(t, "delete an expired one", e.Store.Delete(e.ctx, "short", objects.Condition{}), wire.CodeNotFound)
		_, err := e.Put(e.ctx, "short", bytes.NewReader(data), objects.PutOptions{TTL: time.Millisecond, Condition: objects.Condition{IfAbsent: true}})
		wantCode(t, "if-absent of an expired one", err, "")
		e.put(t, "long", data[:50], objects.PutOptions{}) // no TTL: it stays
		if stat, err := e.Stat(e.ctx, "long"); err != nil || !stat.Expires.IsZero() {
			t.Errorf("stat %+v, %v", stat, err)
		}
	}
	e.clean(t)
	testkit.Until(t, "an old client sees no expired object after the sweep", func() error {
		e.Sweep(e.ctx, objects.SweepAges{})
		if got := e.Read(t, "short"); got != nil {
			return fmt.Errorf("%d bytes", len(got))
		}
		return nil
	})
	e.expect(t, "long", testkit.Noise("t", e.Largest)[:50])
}
