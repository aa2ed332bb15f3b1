package groupstore_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

// withData returns a forwarding that adds the frame's mark as the data "result".
func withData(mark groupstore.Mark) groupstore.Forwarding {
	return groupstore.Forwarding{Mark: mark, To: stageSource, Index: stageIndex, Data: []wire.NamedData{{Name: "result", Bytes: []byte(mark)}}}
}

func wantData(t *testing.T, rdb *redis.Client, d groupstore.Delivery, want groupstore.Mark) {
	t.Helper()
	key, _, err := groupstore.FindData(&d, "result")
	must(t, err)
	if got := rdb.Get(t.Context(), key).Val(); got != string(want) || len(d.Sizes) != 1 {
		t.Errorf("got the data %q and the sizes %q, want %q and one size", got, d.Sizes, want)
	}
}

func wantNoKeys(t *testing.T, rdb *redis.Client, patterns ...string) {
	t.Helper()
	for _, pattern := range patterns {
		if keys, err := rdb.Keys(t.Context(), pattern).Result(); err != nil || len(keys) > 0 {
			t.Errorf("got the keys %q, %v, want none", keys, err)
		}
	}
}

func TestDataIsAddedOnceAndGoesWithTheFrame(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	stage, next := withStage(t, c)
	write(t, c, source, 1, 2)
	marks := wantTaken(t, c, stage, 1, 2)
	must(t, rdb.FunctionFlush(t.Context()).Err())

	f := withData(marks[0])
	must(t, c.Forward(t.Context(), stage, f))
	f.Data[0].Bytes = []byte("repeated")
	must(t, c.Forward(t.Context(), stage, f))
	got := wantNext(t, c, next, 1, 0)
	wantData(t, rdb, got, marks[0])

	acknowledge(t, c, next, []groupstore.Mark{got.Mark})
	forward(t, c, stage, marks[1])
	wantStored(t, rdb, stageSource, 2)
	wantNoKeys(t, rdb, "framedb:incoming:*")
}

func TestDataWaitsForTheReadersOfAFullCluster(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	stage, next := withStage(t, c)
	write(t, c, source, 1, 2)
	marks := wantTaken(t, c, stage, 1, 2)
	must(t, rdb.ConfigSet(t.Context(), "maxmemory", "1").Err())

	must(t, c.Forward(t.Context(), stage, withData(marks[0])))
	wantError(t, "Forward", c.Forward(t.Context(), stage, withData(marks[1])), wire.ErrOverloaded)
	wantCounters(t, c, "stage", counters{Acknowledged: 1, Pending: 1})

	wantData(t, rdb, wantNext(t, c, next, 1, 0), marks[0])
	must(t, c.Forward(t.Context(), stage, withData(marks[1])))
	wantData(t, rdb, wantNext(t, c, next, 2, 0), marks[1])
}

func TestDataOfADeletedFrameIsSwept(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	stage, next := withStage(t, c)
	write(t, c, source, 1)
	mark := wantTaken(t, c, stage, 1)[0]
	must(t, c.Forward(t.Context(), stage, withData(mark)))

	now := time.Now()
	sweeper := frames.NewSweeper(c.frames, frames.SweepConfig{Now: func() time.Time { return now }})
	sweep := func() {
		for range 2 {
			now = now.Add(time.Hour)
			_, err := sweeper.Round(t.Context(), nil)
			must(t, err)
		}
	}
	sweep()
	wantData(t, rdb, wantNext(t, c, next, 1, 0), mark)

	must(t, rdb.Del(t.Context(), keyOf(stageSource, 1).Count()).Err())
	sweep()
	wantStored(t, rdb, stageSource)
}

func TestDataNamesAreLimitedAcrossStages(t *testing.T) {
	sizes := "8x8"
	for n := range wire.MaxDataNames {
		sizes += fmt.Sprintf(",?n%d:", n)
	}
	d, err := groupstore.ParseEntry("1 1 0 1 d.cam?0?0__1 " + sizes + "  ")
	must(t, err)

	must(t, groupstore.CheckData(&d, []wire.NamedData{{Name: "new"}, {Name: "n0"}, {Name: "n1", Remove: true}}))
	wantError(t, "one more", groupstore.CheckData(&d, []wire.NamedData{{Name: "new"}, {Name: "absent", Remove: true}}), wire.ErrTooLarge)
}
