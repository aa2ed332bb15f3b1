package groupstore_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

func TestStateOfManySourcesIsReadInPieces(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	ctx := t.Context()

	sources := []wire.SourceID{"pread"} // one of its fields has a name of its own
	for i := range 150 {
		sources = append(sources, wire.SourceID(fmt.Sprint("cam-", i)))
	}
	m := consume(t, c, "g", "a", 2, sources...)
	for _, s := range sources {
		must(t, c.SetHistory(ctx, s, 1))
		write(t, c, s, 1, 2, 3)
	}
	acknowledge(t, c, m, []groupstore.Mark{take(t, c, m, 1)[0].Mark})
	take(t, c, m, 10)
	must(t, rdb.HSet(ctx, "framedb:moved:g", "cam-99", 1000).Err())

	whole, err := c.GroupOwners(ctx, "g")
	must(t, err)
	must(t, rdb.ConfigResetStat(ctx).Err())
	pieces := stateOf(t, c, "g")
	histories, err := c.SourceStates(ctx)
	must(t, err)

	stats := rdb.InfoMap(ctx, "commandstats").Item("Commandstats", "cmdstat_fcall")
	calls, _, _ := strings.Cut(strings.TrimPrefix(stats, "calls="), ",")
	if n, _ := strconv.Atoi(calls); n < 6 {
		t.Errorf("got %d calls, want three for the group and three for the histories", n)
	}

	if len(pieces.Sources) != len(sources) || len(histories) != len(sources) {
		t.Fatalf("got %d sources and %d histories, want %d", len(pieces.Sources), len(histories), len(sources))
	}
	if pieces.KeepLast != 2 || pieces.Generation != whole.Generation || len(pieces.Consumers) != 1 {
		t.Errorf("got the settings %d, %q and %s", pieces.KeepLast, pieces.Generation, pieces.Consumers)
	}
	for i, got := range pieces.Sources {
		if got.Waiting+got.Pending+got.Dropped+got.Acknowledged != 3 || got.Newest.IsZero() {
			t.Errorf("got %+v, want three frames", got)
		}

		got.Waiting, got.Oldest, got.Newest = 0, time.Time{}, time.Time{}
		if got != whole.Sources[i] {
			t.Errorf("got %+v, want %+v", got, whole.Sources[i])
		}
	}

	some, err := c.GroupStateOf(ctx, "g", []wire.SourceID{"cam-1", "unread", "cam-0", "cam-1"})
	if err != nil || !slices.Equal(some.Sources, pieces.Sources[:2]) {
		t.Errorf("got %+v, %v, want cam-0 and cam-1", some.Sources, err)
	}
}
