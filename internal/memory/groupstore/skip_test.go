package groupstore_test

import (
	"slices"
	"testing"

	"github.com/framedb/framedb/internal/memory/groupstore"
)

func wantWritten(t *testing.T, c *cluster, want int64) {
	t.Helper()
	states, err := c.SourceStates(t.Context())
	must(t, err)
	if got := states[0].ByWriter + states[0].ByAgent; got != want {
		t.Errorf("got %d written frames, want %d", got, want)
	}
}

func TestSkipCountsFramesAndReplacesTheWaitingOne(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	busy, unknown := consume(t, c, "g", "A", 1, source), consume(t, c, "new", "B", 1, source)
	write(t, c, source, 1)

	sessions, allowed, err := c.Skip(t.Context(), source, 3, []string{busy.Session})
	if !allowed || len(sessions) != 2 || !slices.Contains(sessions, unknown.Session) {
		t.Fatalf("got %q, %v, %v; want both sessions", sessions, allowed, err)
	}
	wantCounters(t, c, "g", counters{Dropped: 4})
	wantCounters(t, c, "new", counters{Dropped: 3, Waiting: 1})
	wantWritten(t, c, 4)

	write(t, c, source, 5)
	wantNext(t, c, busy, 5, 4)
	wantNext(t, c, unknown, 5, 4)
	wantStored(t, rdb, source, 5)
}

func TestSkipIsRefusedIfSomebodyNeedsEachFrame(t *testing.T) {
	t.Parallel()
	_, c := single(t)
	refused := func(reason string) {
		t.Helper()
		if _, allowed, err := c.Skip(t.Context(), source, 0, nil); allowed || err != nil {
			t.Errorf("%s: got %v, %v; want a refusal", reason, allowed, err)
		}
	}

	refused("an unknown source")
	write(t, c, source, 1)
	if _, allowed, err := c.Skip(t.Context(), source, 0, nil); !allowed {
		t.Errorf("got a refusal and %v, want none without groups", err)
	}

	consume(t, c, "g", "A", 1, source)
	must(t, c.SetHistory(t.Context(), source, 2))
	refused("a history")

	must(t, c.SetHistory(t.Context(), source, 1))
	consume(t, c, "queue", "B", 2, source)
	refused("a group that queues")

	wantCounters(t, c, "g", counters{})
	wantWritten(t, c, 1)
}

func TestSkipIsRefusedDuringARunOrAMove(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	consume(t, c, "g", "A", 1, source)
	write(t, c, source, 1)

	for _, command := range [][]any{{"SADD", "framedb:awaited", "g " + string(source)}, {"HSET", "framedb:moved:g", string(source), 1}} {
		must(t, rdb.Do(t.Context(), command...).Err())
		if _, allowed, err := c.Skip(t.Context(), source, 1, nil); allowed || err != nil {
			t.Errorf("after %v: got %v, %v; want a refusal", command, allowed, err)
		}
		must(t, rdb.Do(t.Context(), "DEL", command[1]).Err())
	}
}

func TestSkipCountsFramesForAGroupThatTheCameraDidNotKnow(t *testing.T) {
	t.Parallel()
	_, c := single(t)
	queueing := consume(t, c, "g", "A", 10, source)
	write(t, c, source, 1)

	if _, allowed, err := c.Skip(t.Context(), source, 3, []string{queueing.Session}); allowed || err != nil {
		t.Fatalf("got %v, %v; want a refusal", allowed, err)
	}
	wantCounters(t, c, "g", counters{Dropped: 3, Waiting: 1})
	wantWritten(t, c, 4)
}

func TestGapOfAWriterIsReportedByItsNextFrame(t *testing.T) {
	t.Parallel()
	_, c := single(t)
	reader, recorder := consume(t, c, "g", "A", 10, source), consume(t, c, "recorder", "B", 10, source)

	must(t, c.ReportGap(t.Context(), source, groupstore.Gap{Restarted: true}, "recorder"))
	write(t, c, source, 1)
	must(t, c.ReportGap(t.Context(), source, groupstore.Gap{Dropped: 2, Restarted: true}, "recorder"))
	write(t, c, source, 2, 3)

	wantGap(t, wantNext(t, c, reader, 1, 0), 0, false) // nothing is missing before the first frame
	second := wantNext(t, c, reader, 2, 0)
	wantGap(t, second, 2, true)
	acknowledge(t, c, reader, []groupstore.Mark{second.Mark})
	wantGap(t, wantNext(t, c, reader, 3, 0), 0, false)

	wantNext(t, c, recorder, 1, 0)
	wantGap(t, wantNext(t, c, recorder, 2, 0), 0, false)
}

func TestGapIsReportedByTheFirstFrameAfterAMove(t *testing.T) {
	t.Parallel()
	_, c := single(t)
	reader := consume(t, c, "g", "A", 1, source)

	must(t, c.ReportGap(t.Context(), source, groupstore.Gap{Restarted: true, MayHaveMoved: true}, ""))
	write(t, c, source, 1, 2)
	wantGap(t, wantNext(t, c, reader, 2, 1), 0, true)
}
