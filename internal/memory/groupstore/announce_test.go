package groupstore_test

import (
	"slices"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

func TestAnnounceSignalsEachSourceOnceWhileItsFramesWait(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	nextSignal := listen(t, rdb, consume(t, c, "g", "A", 10, source, otherSource).ReadyChannel())

	write(t, c, source, 1, 2)
	write(t, c, otherSource, 11)
	for _, want := range []wire.SourceID{source, otherSource} {
		if got := nextSignal(); got != string(want) {
			t.Errorf("got a signal for %s, want one for %s", got, want)
		}
	}
}

func TestAdoptKeepsReferencesOfCountWithoutGroups(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	m := consume(t, c, "g", "A", 10, source)
	putFrame(t, c, 1, "1", "8x8") // for one reader that decrements directly
	putFrame(t, c, 2, "2", "8x8") // for that reader and the groups

	found, _, err := c.Scan(t.Context(), func(wire.SourceID) bool { return true })
	must(t, err)
	for _, want := range []int{2, 0} {
		if n, err := c.Adopt(t.Context(), found, func(wire.SourceID) int { return 2 }); n != want || err != nil {
			t.Errorf("Adopt: got %d, %v, want %d", n, err, want)
		}
	}

	acknowledge(t, c, m, wantTaken(t, c, m, 1, 2))
	must(t, c.SetHistory(t.Context(), source, 0))
	wantCount(t, rdb, 1, "1")
	wantCount(t, rdb, 2, "1")
}

func TestMarksIncreaseWhenTheClockGoesBack(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	m := consume(t, c, "g", "A", 10, source)
	must(t, rdb.Set(t.Context(), "framedb:mark", "8000000000000000", 0).Err()) // in the year 2223

	write(t, c, source, 1, 2)
	want := []groupstore.Mark{"8000000000000001", "8000000000000002"}
	if got := wantTaken(t, c, m, 1, 2); !slices.Equal(got, want) {
		t.Errorf("got the marks %v, want %v", got, want)
	}
}
