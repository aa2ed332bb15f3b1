package groupstore_test

import (
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

func TestDeliverAlternatesBetweenSources(t *testing.T) {
	t.Parallel()
	_, c := single(t)
	m := consume(t, c, "g", "A", 10, source, otherSource)

	write(t, c, source, 1, 2, 3)
	write(t, c, otherSource, 11, 12)
	wantTaken(t, c, m, 1, 11, 2, 12, 3)
}

func TestDeliverAcknowledgesEvenIfConsumerHoldsTooMany(t *testing.T) {
	t.Parallel()
	_, c := single(t)
	m := consume(t, c, "g", "A", 10, source)
	write(t, c, source, 1, 2)
	marks := wantTaken(t, c, m, 1, 2)
	write(t, c, source, 3, 4)

	_, err := c.Deliver(t.Context(), m, groupstore.Demand{Frames: 2, Most: 2, Done: marks[:1]})
	wantError(t, "Deliver", err, wire.ErrTooLarge)
	wantCounters(t, c, "g", counters{Acknowledged: 1, Pending: 1, Waiting: 2})
}

func TestEndFramesCountsAndReleasesEachFrameOnce(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	m := consume(t, c, "g", "A", 10, source)
	other := consume(t, c, "other", "B", 10, source)
	write(t, c, source, 1, 2, 3)
	marks := wantTaken(t, c, m, 1, 2, 3)

	for i, outcome := range []groupstore.Outcome{groupstore.Acknowledged, groupstore.Lost, groupstore.WithoutSize} {
		for _, want := range []int{1, 0} {
			if n, err := c.EndFrames(t.Context(), m, outcome, marks[i:i+1]); n != want || err != nil {
				t.Errorf("EndFrames as %q: got %d, %v, want %d", outcome, n, err, want)
			}
		}
	}
	wantCounters(t, c, "g", counters{Acknowledged: 1, Lost: 1, WithoutSize: 1})

	write(t, c, source, 4)
	wantNext(t, c, m, 4, 2)
	acknowledge(t, c, other, wantTaken(t, c, other, 1, 2, 3, 4))
	wantStored(t, rdb, source, 4)
}

func TestUnusedFramesKeepTheirOrderAndNeverFail(t *testing.T) {
	t.Parallel()
	_, c := single(t)
	m := consume(t, c, "g", "A", 10, source)
	write(t, c, source, 1, 2, 3)

	for range groupstore.MaxFailures + 1 {
		marks := wantTaken(t, c, m, 1, 2, 3)
		for _, i := range []int{0, 2, 1} {
			returnFrames(t, c, m, groupstore.Return{Unused: true}, marks[i])
		}
	}
	wantCounters(t, c, "g", counters{Waiting: 3})
}

func TestReturnedFrameReportsItsDropsAgain(t *testing.T) {
	t.Parallel()
	_, c := single(t)
	m := consume(t, c, "g", "A", 1, source)
	write(t, c, source, 1, 2, 3)

	returnFrames(t, c, m, groupstore.Return{}, wantNext(t, c, m, 3, 2).Mark)
	wantNext(t, c, m, 3, 2)
}

func TestReturnWithDelayPausesOnlyItsSource(t *testing.T) {
	t.Parallel()
	_, c := single(t)
	m := consume(t, c, "g", "A", 10, source, otherSource)
	write(t, c, source, 1, 2)
	returnFrames(t, c, m, groupstore.Return{Delay: time.Hour}, wantNext(t, c, m, 1, 0).Mark)

	write(t, c, otherSource, 11)
	got, err := c.Deliver(t.Context(), m, groupstore.Demand{Frames: 10, Most: 10})
	must(t, err)
	if len(got.List) != 1 || got.List[0].Frame.Number != 11 || got.RetryIn <= 0 {
		t.Errorf("got %+v, want frame 11 and a time to ask again", got)
	}
}
