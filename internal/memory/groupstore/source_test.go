package groupstore_test

import (
	"testing"

	"github.com/framedb/framedb/client/wire"
)

func TestHistoryKeepsTheNewestFrames(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	must(t, c.SetHistory(t.Context(), source, 3))
	write(t, c, source, 1, 2, 3, 4)
	wantStored(t, rdb, source, 2, 3, 4)

	must(t, c.SetHistory(t.Context(), source, 2))
	wantStored(t, rdb, source, 3, 4)

	got, err := c.SourceStates(t.Context())
	must(t, err)
	if len(got) != 1 || got[0].History != 2 || got[0].ByWriter != 4 || got[0].Newest.IsZero() {
		t.Errorf("got %+v, want a history of 2, and 4 frames from the writer", got)
	}
}

func TestForgetSourceSparesSourceOfNewerPlan(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	beginStay(t, c, source, 5)
	write(t, c, source, 1)

	must(t, c.ForgetSourceAsOf(t.Context(), source, 4))
	wantStored(t, rdb, source, 1)

	must(t, c.ForgetSourceAsOf(t.Context(), source, 5))
	wantStored(t, rdb, source)
}

func TestEventsKeepTheNewestHundred(t *testing.T) {
	t.Parallel()
	_, c := single(t)
	for n := 1; n <= 101; n++ {
		must(t, c.RecordGroupEvent(t.Context(), wire.GroupEvent{Group: "g", Frames: n}))
	}

	got, err := c.GroupEvents(t.Context())
	must(t, err)
	if len(got) != 100 || got[0].Frames != 2 || got[0].AtMS == 0 {
		t.Errorf("got %+v, want the events 2 to 101 with their times", got)
	}
}

func TestRelieveWeighsTheWholeQueue(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	consume(t, c, "heavy", "A", 10, source)
	consume(t, c, "light", "B", 10, otherSource)
	write(t, c, source, 1, 2, 3)
	write(t, c, otherSource, 1, 2, 3, 4)
	must(t, rdb.SetRange(t.Context(), key(3).Data("8x8"), 100_000, "x").Err())

	must(t, rdb.ConfigSet(t.Context(), "maxmemory", "100").Err())
	if got, err := c.Relieve(t.Context()); got.Group != "heavy" || err != nil {
		t.Errorf("got %+v, %v, want frames of the group heavy", got, err)
	}
}
