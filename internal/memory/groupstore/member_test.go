package groupstore_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

// expireGroup ends a group whose consumers have left, as if ten minutes had passed.
func expireGroup(t *testing.T, rdb *redis.Client, c *cluster, group wire.GroupName) {
	t.Helper()
	must(t, rdb.ZAdd(t.Context(), "framedb:ends", redis.Z{Score: 1, Member: string(group)}).Err())
	if got, more, err := c.EndGroup(t.Context()); got != group || more || err != nil {
		t.Fatalf("EndGroup: got %q, %v, %v, want %q in one step", got, more, err, group)
	}
}

func TestFormerSessionCanOnlyAcknowledge(t *testing.T) {
	t.Parallel()
	_, c := single(t)
	former := consume(t, c, "g", "A", 10, source)
	write(t, c, source, 1, 2)
	marks := wantTaken(t, c, former, 1, 2)
	consume(t, c, "g", "A", 10, source)

	_, err := c.Deliver(t.Context(), former, groupstore.Demand{Frames: 1, Most: 10})
	wantError(t, "Deliver", err, groupstore.ErrSuperseded)
	_, err = c.ReturnFrames(t.Context(), former, marks, groupstore.Return{})
	wantError(t, "ReturnFrames", err, groupstore.ErrSuperseded)
	leave(t, c, former)

	acknowledge(t, c, former, marks[:1])
	wantCounters(t, c, "g", counters{Acknowledged: 1, Pending: 1})
}

func TestLateJoinYieldsOnlyToNewerSession(t *testing.T) {
	t.Parallel()
	_, c := single(t)
	joinLate := func(openedAt int) error {
		m := groupstore.Consumer{Group: "g", ID: "A", Session: fmt.Sprint("S", openedAt)}
		info := fmt.Appendf(nil, `{"session":%q,"opened_us":%d}`, m.Session, openedAt)
		_, err := c.JoinGroupLate(t.Context(), groupstore.Join{Consumer: m, KeepLast: 1, For: time.Hour, Info: info})
		return err
	}

	must(t, joinLate(2))
	wantError(t, "an older session", joinLate(1), groupstore.ErrSuperseded)
	wantError(t, "a newer session", joinLate(3), nil)
}

func TestSourceChangesOwnerWhenNothingIsPending(t *testing.T) {
	t.Parallel()
	_, c := single(t)
	a := consume(t, c, "g", "A", 10, source)
	b := consume(t, c, "g", "B", 10, source)
	write(t, c, source, 1, 2)
	first := wantNext(t, c, a, 1, 0)

	assign(t, c, "g", "B")
	wantTaken(t, c, b)

	acknowledge(t, c, a, []groupstore.Mark{first.Mark})
	wantTaken(t, c, a)
	wantTaken(t, c, b, 2)
}

func TestAssignSourcesRefusesOlderGeneration(t *testing.T) {
	t.Parallel()
	_, c := single(t)
	consume(t, c, "g", "A", 10, source)
	older := stateOf(t, c, "g").Generation
	consume(t, c, "g", "B", 10, source)

	assigned, err := c.AssignSources(t.Context(), "g", older, map[wire.SourceID]string{source: "B"})
	must(t, err)
	if owner := stateOf(t, c, "g").Sources[0].Owner; assigned || owner != "A" {
		t.Errorf("got %v and the owner %q, want false and A", assigned, owner)
	}
}

func TestExpiredGroupCountsMissedFramesWhenItReturns(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	leave(t, c, consume(t, c, "g", "A", 10, source))
	write(t, c, source, 1, 2)
	expireGroup(t, rdb, c, "g")
	write(t, c, source, 3)
	wantStored(t, rdb, source, 3)

	m := consume(t, c, "g", "B", 10, source)
	write(t, c, source, 4)
	if got := wantNext(t, c, m, 4, 3); !got.Restarted {
		t.Errorf("got %+v, want a frame that reports the restart", got)
	}
}
