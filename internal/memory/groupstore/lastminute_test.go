package groupstore_test

import (
	"testing"
	"time"

	"github.com/framedb/framedb/internal/memory/groupstore"
)

func TestLastMinuteAddsUpOnlyRecentReports(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	consume(t, c, "g", "A", 10, source)
	times := groupstore.NewTimes(time.Now())
	times.Add(&groupstore.Delivery{Frame: key(1), Dropped: 2}, time.Millisecond, time.Second)

	const list = "framedb:times:g"
	must(t, rdb.RPush(t.Context(), list, `1000 2000 {"cam-1":{"d":100}}`).Err()) // from 1970
	if got, err := c.LastMinute(t.Context(), "g"); len(got) != 0 || err != nil {
		t.Errorf("with only an old report: got %v, %v, want nothing", got, err)
	}

	must(t, c.NoteTimes(t.Context(), "g", times))
	must(t, c.NoteTimes(t.Context(), "g", times))
	got, err := c.LastMinute(t.Context(), "g")
	must(t, err)
	if got[source] == nil || got[source].Dropped != 4 {
		t.Errorf("got %+v, want the 4 drops of two reports", got[source])
	}
	if n := rdb.LLen(t.Context(), list).Val(); n != 2 {
		t.Errorf("got %d stored reports, want the 2 recent ones", n)
	}
}

func TestNoteTimesIgnoresUnknownGroup(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	times := groupstore.NewTimes(time.Now())
	times.Add(&groupstore.Delivery{Frame: key(1)}, time.Millisecond, time.Second)

	must(t, c.NoteTimes(t.Context(), "g", times))
	wantKeys(t, rdb, 0, "framedb:times:g")
}
