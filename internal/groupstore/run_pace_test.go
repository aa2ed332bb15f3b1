package groupstore_test

import (
	"slices"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/groupstore"
	"github.com/framedb/framedb/internal/testkit/polltest"
)

// throughStage returns the first update of a run that awaits both groups of withStage.
func throughStage(id string) groupstore.RunUpdate {
	u := awaiting(id, "stage")
	u.Stages = []groupstore.RunStage{{Source: stageSource, Parent: source, Stage: "stage", Await: []wire.GroupName{"g"}}}
	return u
}

func wantGivenUp(t *testing.T, got groupstore.RunReport, want ...wire.FailedFrame) {
	t.Helper()
	if got.Missed || !slices.Equal(got.GivenUp, want) {
		t.Errorf("got %+v, want %v given up and no other frame missed", got, want)
	}
}

func TestRunNamesFailedFramesUntilTheyAreNoted(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	stage, next := withStage(t, c)
	u := throughStage("r1")
	u.Progress, u.NameFailures = true, true
	r := beginRun(t, c, u)

	r.write(1, 2)
	must(t, rdb.Del(t.Context(), key(1).Count()).Err())
	forward(t, c, stage, take(t, c, stage, 1)[0].Mark)
	for range 2 {
		wantGivenUp(t, r.close(), wire.FailedFrame{Frame: key(1).String(), Group: "stage", Reason: "lost"})
	}

	r.update.Noted = []string{key(1).String()}
	wantGivenUp(t, r.close())

	for range groupstore.MaxFailures {
		returnFrames(t, c, next, groupstore.Return{}, take(t, c, next, 1)[0].Mark)
	}
	must(t, c.TendRuns(t.Context(), false))
	wantRunning(t, c, "after the last frame", false)
	wantGivenUp(t, r.close(), wire.FailedFrame{Frame: key(2).String(), Group: "g", Reason: "failed"})
	wantNoKeys(t, rdb, "framedb:awaited*", "framedb:given-up:*")
}

func TestRunReportsLossesThatItCannotName(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	consume(t, c, "g", "A", 10, source)
	for id, lose := range map[string]func(*run){
		"failover": func(r *run) { r.update.Frames++ },
		"abort":    func(r *run) { r.abort("stopped") },
		"library9": func(r *run) {
			r.write(1)
			must(t, rdb.Del(t.Context(), groupstore.WaitingKey("g", source)).Err())
		},
	} {
		u := awaiting(id, "g")
		u.Progress, u.NameFailures = true, true
		r := beginRun(t, c, u)
		wantGivenUp(t, r.heartbeat())

		lose(r)
		if before, after := r.heartbeat(), r.close(); !before.Missed || !after.Missed {
			t.Errorf("%s: got %+v and then %+v, want a missed frame in both", id, before, after)
		}
	}
}

func TestRunWindowFollowsTheBatches(t *testing.T) {
	p := newPool(t)
	r := beginRun(t, p.cluster, throughStage("r1"))
	wantWindow := func(want int) {
		t.Helper()
		if got := r.heartbeat(); got.Window != want || got.Over {
			t.Errorf("got %+v, want a window of %d", got, want)
		}
	}
	wantWindow(wire.RunWindow)

	take(t, p.cluster, p.slow, 32)
	take(t, p.cluster, p.fast, 32)
	take(t, p.cluster, p.next, 8)
	wantWindow(2 * (32 + 32 + 8))

	leave(t, p.cluster, p.slow)
	wantWindow(2 * (32 + 8))

	// A whole window that the writer has not counted yet is not another program's.
	r.update.Window = 300
	for n := range 300 {
		write(t, p.cluster, source, n)
	}
	wantWindow(300)
}

func TestUnorderedRunPassesASlowWorker(t *testing.T) {
	p := newPool(t)
	u := throughStage("r1")
	u.Unordered = true
	beginRun(t, p.cluster, u)

	p.hold(p.slow, 1)
	p.hold(p.fast, 2)
	p.forward(p.fast, 2)
	p.want(2)
}

func TestRunChargesNamedDataToItsShare(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	const share, size = 8 << 20, 3 << 20
	must(t, rdb.ConfigSet(t.Context(), "maxmemory", "32mb").Err())
	stage, next := withStage(t, c)
	r := beginRun(t, c, throughStage("r1"))

	r.write(1, 2)
	f := withData(take(t, c, stage, 1)[0].Mark)
	f.Data[0].Bytes = make([]byte, size)
	must(t, c.Forward(t.Context(), stage, f))
	wantTaken(t, c, stage)
	polltest.Until(t, "the writer gets less memory", polltest.Holds(func() bool { return r.heartbeat().Share == share-size }))

	// The reader may need a further frame before it acknowledges this one.
	wantTaken(t, c, next, 1)
	wantTaken(t, c, stage, 2)
}
