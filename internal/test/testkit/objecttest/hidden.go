package objecttest

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
)

func testHiddenObjects(t *testing.T, e *env) {
	hidden := *e
	hidden.Store = e.Store.Hidden()
	e.put(t, "both", []byte("visible"), objects.PutOptions{})
	large := testkit.Noise("large", e.Largest)
	hidden.put(t, "both", []byte("hidden"), objects.PutOptions{TTL: time.Hour, Condition: objects.Condition{IfAbsent: true}})
	hidden.put(t, "large", large, objects.PutOptions{TTL: time.Hour})
	if _, err := e.Sweep(e.ctx, objects.SweepAges{}); err != nil {
		t.Fatal(err)
	}
	e.expect(t, "both", []byte("visible"))
	e.absent(t, "large")
	hidden.expect(t, "both", []byte("hidden"))
	hidden.expect(t, "large", large)
	for in, want := range map[*env][]string{e: {"both"}, &hidden: {"both", "large"}} {
		in.checkSorted(t, want, objects.ListOptions{Limit: 10})
		if page, err := in.List(e.ctx, objects.ListOptions{}); err != nil || !slices.Equal(namesOf(page), want) {
			t.Errorf("listed %q, %v; want %q", namesOf(page), err, want)
		}
	}

	if err := hidden.Delete(e.ctx, "large", objects.Condition{}); err != nil {
		t.Fatal(err)
	}
	if _, err := e.Sweep(e.ctx, objects.DefaultSweepAges()); err != nil || e.RawAccess.Hidden(t) > 0 {
		t.Errorf("%d parts of a deleted hidden object are kept, %v", e.RawAccess.Hidden(t), err)
	}
	hidden.put(t, "large", large, objects.PutOptions{TTL: time.Millisecond})
	e.clean(t)
	hidden.checkSorted(t, []string{"both"}, objects.ListOptions{Limit: 10})
}

func testUserAtEnd(t *testing.T, e *env) {
	for _, size := range []int64{0, e.Largest} {
		data, given := testkit.Noise("late", size), map[string]string{"early": "1"}
		put := e.put(t, "o", data, objects.PutOptions{User: given, UserAtEnd: func(sum objects.Sum) map[string]string {
			return map[string]string{"late": sum.String()}
		}})
		want := map[string]string{"early": "1", "late": objects.SumOf(data).String()}
		if info, err := e.Stat(e.ctx, "o"); err != nil || !maps.Equal(info.User, want) || !maps.Equal(put.User, want) || len(given) != 1 {
			t.Errorf("stored %v, returned %v, given %v, %v", info.User, put.User, given, err)
		}
	}
	_, err := e.Put(e.ctx, "bad", strings.NewReader("x"), objects.PutOptions{UserAtEnd: func(objects.Sum) map[string]string {
		return map[string]string{"late": "\n"}
	}})
	if !errors.Is(err, wire.ErrInvalidArgument) {
		t.Errorf("a control character: %v", err)
	}
	e.absent(t, "bad")
}
