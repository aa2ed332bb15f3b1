package groupstore_test

import (
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

// backoff is a client's default delay, made so long that it does not end.
var backoff = groupstore.ReturnOf(&wire.ConsumeRequest{Delay: wire.MaxDelay.Milliseconds(), Backoff: true})

func because(reason string) groupstore.Return {
	return groupstore.ReturnOf(&wire.ConsumeRequest{Reason: reason})
}

// worker makes a consumer of the group g, which has spread.
func worker(t *testing.T, c *cluster, id, info string) groupstore.Consumer {
	t.Helper()
	m := groupstore.Consumer{Group: "g", ID: id}
	j := groupstore.Join{Consumer: m, KeepLast: 1000, Spread: true, For: time.Hour, Info: []byte(info), Sources: []wire.SourceID{source}}
	_, err := c.JoinGroup(t.Context(), j)
	must(t, err)
	return m
}

func TestBackoffPausesOnlyFramesWithAnOrder(t *testing.T) {
	t.Parallel()
	plain := func(t *testing.T, c *cluster) groupstore.Consumer { return consume(t, c, "g", "A", 10, source) }
	spread := func(t *testing.T, c *cluster) groupstore.Consumer { return worker(t, c, "A", "{}") }
	stage := func(t *testing.T, c *cluster) groupstore.Consumer {
		must(t, c.Subscribe(t.Context(), planOf(5, groupstore.GroupPlan{KeepLast: 1000, Spread: true}, groupstore.Subscription{ForwardTo: stageSource})))
		return spread(t, c)
	}

	for name, it := range map[string]struct {
		join      func(*testing.T, *cluster) groupstore.Consumer
		unordered bool
		ret       groupstore.Return
		want      []uint64
	}{
		"ordered":         {plain, false, backoff, nil},
		"ordered stage":   {stage, false, backoff, nil},
		"explicit delay":  {spread, true, groupstore.Return{Delay: time.Hour}, nil},
		"unordered":       {plain, true, backoff, []uint64{2, 3}},
		"unordered stage": {stage, true, backoff, []uint64{2, 3}},
		"spread":          {spread, false, backoff, []uint64{2, 3}},
	} {
		t.Run(name, func(t *testing.T) {
			_, c := single(t)
			m, u := it.join(t, c), awaiting("r1", "g")
			u.Unordered = it.unordered
			beginRun(t, c, u).write(1, 2, 3)

			returnFrames(t, c, m, it.ret, wantNext(t, c, m, 1, 0).Mark)
			wantTaken(t, c, m, it.want...)

			got, err := c.Deliver(t.Context(), m, groupstore.Demand{Frames: 1, Most: 64})
			if err != nil || len(got.List) > 0 || !got.More || got.RetryIn == 0 {
				t.Errorf("got %+v, %v, want no frame, and a time to ask again", got, err)
			}
		})
	}
}

func TestBackoffEndsInTheFramesPlace(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	m := worker(t, c, "A", "{}")
	write(t, c, source, 1, 2, 3, 4)
	first := take(t, c, m, 2)
	returnFrames(t, c, m, backoff, first[0].Mark, first[1].Mark)

	must(t, rdb.HSet(t.Context(), "framedb:returned:g:"+string(first[1].Mark), "due", 1).Err())
	acknowledge(t, c, m, wantTaken(t, c, m, 2))
	acknowledge(t, c, m, wantTaken(t, c, m, 3, 4))

	must(t, rdb.HSet(t.Context(), "framedb:returned:g:"+string(first[0].Mark), "due", 1).Err())
	acknowledge(t, c, m, wantTaken(t, c, m, 1))
	wantNoKeys(t, rdb, "framedb:returned:*")
}

func TestBackoffLetsNoFramePassTheEndOfARun(t *testing.T) {
	t.Parallel()
	_, c := single(t)
	m := worker(t, c, "A", "{}")
	r := beginRun(t, c, awaiting("r1", "g"))
	r.write(1, 2)
	r.abort("stopped")
	write(t, c, source, 3)

	returnFrames(t, c, m, backoff, wantNext(t, c, m, 1, 0).Mark)
	wantTaken(t, c, m, 2)
}

func TestBackoffLetsNoFramePassTheEndOfAStay(t *testing.T) {
	t.Parallel()
	_, c := single(t)
	m := worker(t, c, "A", "{}")
	beginStay(t, c, source, 3)
	write(t, c, source, 1)
	beginStay(t, c, source, 7) // the source has returned from another cluster
	write(t, c, source, 5)
	must(t, c.HoldSource(t.Context(), "g", source))
	openStay(t, c, source, 3)

	returnFrames(t, c, m, backoff, wantTaken(t, c, m, 1)...)
	wantTaken(t, c, m)
}

// The limit bounds the work of a take.
func TestBackoffPausesASourceWithManyReturnedFrames(t *testing.T) {
	t.Parallel()
	_, c := single(t)
	m := worker(t, c, "A", "{}")
	const limit = 64
	for n := range limit + 1 {
		write(t, c, source, n)
	}

	for _, d := range take(t, c, m, limit-1) {
		returnFrames(t, c, m, backoff, d.Mark)
	}
	returnFrames(t, c, m, backoff, wantNext(t, c, m, limit-1, 0).Mark)
	wantTaken(t, c, m)
}

func TestReturnedFrameGoesToAnotherWorker(t *testing.T) {
	t.Parallel()
	_, c := single(t)
	a, b, good := worker(t, c, "A", "{}"), worker(t, c, "B", "{}"), worker(t, c, "C", "{}")
	write(t, c, source, 1, 2)

	returnFrames(t, c, a, groupstore.Return{}, wantNext(t, c, a, 1, 0).Mark)
	returnFrames(t, c, b, groupstore.Return{}, wantTaken(t, c, b, 1)...)
	wantTaken(t, c, a, 2)
	wantTaken(t, c, b)
	wantTaken(t, c, good, 1)
}

func TestReturnedFrameWaitsOnlyForWorkersThatMayTakeIt(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	m := worker(t, c, "A", "{}")
	worker(t, c, "idle", `{"idle":true}`)
	worker(t, c, "elsewhere", `{"sources":["other"]}`)
	write(t, c, source, 1)
	returnFrames(t, c, m, groupstore.Return{}, wantTaken(t, c, m, 1)...)
	marks := wantTaken(t, c, m, 1)

	other := worker(t, c, "B", "{}")
	write(t, c, source, 2)
	working := wantTaken(t, c, other, 2)
	returnFrames(t, c, m, groupstore.Return{}, marks...)
	setSince := func(ms int64) {
		must(t, rdb.HSet(t.Context(), "framedb:returned:g:"+string(marks[0]), "since", ms).Err())
	}
	setSince(1)
	wantTaken(t, c, m)

	// The other worker stops asking.
	acknowledge(t, c, other, working)
	setSince(1)
	wantTaken(t, c, m, 1)
}

func TestFailedFrameHasItsFileAndLastReason(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	m := consume(t, c, "g", "A", 10, source)
	r := beginRun(t, c, ofJob("r1"))
	putFrame(t, c, 1, "1", "data")
	_, err := c.Announce(t.Context(), []groupstore.Announcement{{Frame: key(1), Sizes: []string{"data"}, Meta: []byte(`{"file":"a b.txt"}`)}})
	must(t, err)

	for _, reason := range []string{"first", "bad\n\x1b[2Jbyte", ""} {
		marks := wantTaken(t, c, m, 1)
		oldest, err := c.OldestPending(t.Context(), "g", []wire.SourceID{source, otherSource})
		if want := (wire.PendingFrame{Frame: key(1).String(), File: "a b.txt", Consumer: "A"}); err != nil || len(oldest) != 1 || *oldest[source] != want {
			t.Errorf("OldestPending: got %v, %v, want %+v", oldest, err, want)
		}
		returnFrames(t, c, m, because(reason), marks...)
	}

	const want = "bad  [2Jbyte"
	events, err := c.GroupEvents(t.Context())
	if err != nil || len(events) != 1 || events[0].File != "a b.txt" || events[0].Reason != want {
		t.Errorf("got the events %+v, %v, want one with the file and %q", events, err, want)
	}
	wantGivenUp(t, r.heartbeat(), wire.FailedFrame{Frame: key(1).String(), Group: "g", Reason: "failed", Message: want})

	r.update.Noted = []string{key(1).String()}
	r.heartbeat()
	wantNoKeys(t, rdb, "framedb:returned:*", "framedb:messages:*")
}
