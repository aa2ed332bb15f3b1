package groupstore_test

import (
	"slices"
	"testing"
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
		if _, allowed, err := c.Skip(t.Context(), source, 1, nil); allowed || err != nil {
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
