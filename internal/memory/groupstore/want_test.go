package groupstore_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

// wantTaken takes up to ten frames, compares their numbers, and returns their marks.
func wantTaken(t testing.TB, c *cluster, m groupstore.Consumer, want ...uint64) []groupstore.Mark {
	t.Helper()
	var got []uint64
	var marks []groupstore.Mark
	for _, d := range take(t, c, m, 10) {
		got, marks = append(got, d.Frame.Number), append(marks, d.Mark)
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Fatalf("%s got frames %v, want %v", m.ID, got, want)
	}
	return marks
}

func wantCount(t testing.TB, rdb *redis.Client, n int, want string) {
	t.Helper()
	if got := rdb.Get(t.Context(), key(n).Count()).Val(); got != want {
		t.Errorf("count %d is %q, want %q", n, got, want)
	}
}

func wantKeys(t testing.TB, rdb *redis.Client, want int64, keys ...string) {
	t.Helper()
	if n, err := rdb.Exists(t.Context(), keys...).Result(); err != nil || n != want {
		t.Errorf("%d of %q exist (%v), want %d", n, keys, err, want)
	}
}

// wantNext takes one frame, which must have the number and report the drops.
func wantNext(t testing.TB, c *cluster, m groupstore.Consumer, number uint64, dropped int64) groupstore.Delivery {
	t.Helper()
	got := take(t, c, m, 1)
	if len(got) != 1 || got[0].Frame.Number != number || got[0].Dropped != dropped {
		t.Fatalf("%s got %+v, want frame %d with %d drops", m.ID, got, number, dropped)
	}
	return got[0]
}

// wantStored checks that exactly the given frames of a source still have keys, as write has made them.
// The history keeps a source's newest frame.
func wantStored(t testing.TB, rdb *redis.Client, source wire.SourceID, numbers ...int) {
	t.Helper()
	var got, want []string
	for _, n := range numbers {
		want = append(want, keyOf(source, n).Count(), keyOf(source, n).Data("8x8"))
	}

	all, err := rdb.Keys(t.Context(), "*").Result()
	must(t, err)
	for _, k := range all {
		if strings.HasPrefix(strings.TrimPrefix(k, wire.CountPrefix), string(source)+"?") {
			got = append(got, k)
		}
	}

	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Errorf("got the keys %q, want %q", got, want)
	}
}

// counters says where the frames of a subscription are. Each frame is in one of them.
type counters struct {
	Waiting, Pending, Acknowledged, Dropped, Failed, Lost, WithoutSize int64
}

// wantCounters checks the counters of a group that has one source.
func wantCounters(t testing.TB, c *cluster, group wire.GroupName, want counters) {
	t.Helper()
	sources := stateOf(t, c, group).Sources
	if len(sources) != 1 {
		t.Fatalf("group %s: got the sources %+v, want one", group, sources)
	}

	s := sources[0]
	got := counters{s.Waiting, s.Pending, s.Acknowledged, s.Dropped, s.Failed, s.Lost, s.WithoutSize}
	if got != want {
		t.Errorf("group %s: got %+v, want %+v", group, got, want)
	}
}

func wantError(t testing.TB, what string, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Errorf("%s: got the error %v, want %v", what, got, want)
	}
}
