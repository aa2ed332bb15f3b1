package groupstore_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

func TestGroupsGetEveryFrameAndLastAckDeletesIt(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	a, b := join(t, c, "a", "A", 100), join(t, c, "b", "B", 100)
	announce(t, c, 1, 1, 2, 3)
	if n, err := c.Announce(t.Context(), []groupstore.Announcement{{Frame: key(2), Sizes: []string{"8x8"}}, {Frame: key(9)}}); n != 0 || err != nil {
		t.Errorf("frames were announced twice: %d, %v", n, err)
	}
	one := take(t, c, a, 1)
	if len(one) != 1 || fmt.Sprint(one[0].Sizes) != "[8x8 4x4]" || string(one[0].Meta) != `{"a b":1}` || one[0].Deliveries != 1 || time.Since(one[0].Time) > time.Minute {
		t.Fatalf("got %+v", one)
	}
	acknowledge(t, c, a, []groupstore.Mark{one[0].Mark})
	acknowledge(t, c, a, wantTaken(t, c, a, 2, 3))
	acknowledge(t, c, b, wantTaken(t, c, b, 1, 2, 3))
	wantCount(t, rdb, 1, "1") // for the reader that decrements directly
	wantCount(t, rdb, 3, "2") // and the history
	mustDecrement(t, c, "t", drop(1, 1, "8x8", "4x4"), drop(2, 1, "8x8", "4x4"))
	wantKeys(t, rdb, 0, key(1).Count(), key(2).Count(), key(1).Data("8x8"), key(2).Data("4x4"))
}

func TestGroupDropsOldestFramesAndReportsThem(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	m := join(t, c, "a", "A", 2)
	announce(t, c, 0, 1, 2, 3, 4, 5)
	got := take(t, c, m, 1)
	if len(got) != 1 || got[0].Frame.Number != 4 || got[0].Dropped != 3 {
		t.Errorf("got %+v, want frame 4 after 3 that were dropped", got)
	}
	wantKeys(t, rdb, 0, key(1).Count(), key(3).Count(), key(3).Data("8x8"))
	if next := take(t, c, m, 5); len(next) != 1 || next[0].Dropped != 0 {
		t.Errorf("got %+v, want frame 5 after none that was dropped", next)
	}
}

func TestUnreadGroupKeepsOnlyLastFrames(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	announce(t, c, 0, 1, 2, 3)
	wantKeys(t, rdb, 1, key(1).Count(), key(2).Count(), key(3).Count())
	m := groupstore.Consumer{Group: "late", ID: "L"}
	if _, err := c.JoinGroup(t.Context(), groupstore.Join{Consumer: m, KeepLast: 1, For: time.Hour, Last: 1, Sources: []wire.SourceID{source}}); err != nil {
		t.Fatal(err)
	}
	assign(t, c, m.Group, m.ID)
	acknowledge(t, c, m, wantTaken(t, c, m, 3))
	wantCount(t, rdb, 3, "1")
}

func TestDeadConsumerFramesAreRedelivered(t *testing.T) {
	t.Parallel()
	_, c := single(t)
	a := join(t, c, "g", "A", 100)
	announce(t, c, 0, 1, 2, 3)
	wantTaken(t, c, a, 1, 2, 3)
	b := join(t, c, "g", "B", 100) // gets the source when A holds nothing of it
	wantTaken(t, c, b)
	if held, err := c.LeaveGroup(t.Context(), a); held != 3 || err != nil {
		t.Errorf("LeaveGroup: %d, %v", held, err)
	}
	for n := range 3 { // a redelivered frame comes alone
		got := take(t, c, b, 10)
		if len(got) != 1 || got[0].Frame.Number != uint64(n+1) || got[0].Deliveries != 2 {
			t.Fatalf("got %+v, want frame %d alone, for the second time", got, n+1)
		}
		acknowledge(t, c, b, []groupstore.Mark{got[0].Mark})
	}
	if _, err := c.Deliver(t.Context(), a, groupstore.Demand{Frames: 1, Most: 64}); !errors.Is(err, wire.ErrNotFound) {
		t.Errorf("who left takes frames: %v", err)
	}
}

func TestFrameFailsAfterThreeDeliveries(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	m := join(t, c, "g", "A", 100)
	announce(t, c, 0, 1, 2)
	for range 3 {
		got := take(t, c, m, 1)
		if len(got) != 1 || got[0].Frame.Number != 1 {
			t.Fatalf("got %+v", got)
		}
		if n, err := c.ReturnFrames(t.Context(), m, []groupstore.Mark{got[0].Mark}, groupstore.Return{}); n != 1 || err != nil {
			t.Fatalf("ReturnFrames: %d, %v", n, err)
		}
	}
	wantTaken(t, c, m, 2)
	wantKeys(t, rdb, 0, key(1).Data("8x8"))
	if failed := rdb.LRange(t.Context(), "framedb:failed", 0, -1).Val(); len(failed) != 1 || !strings.Contains(failed[0], `"frame":"`+key(1).String()+`"`) {
		t.Errorf("%q are listed as failed", failed)
	}
}

func TestRewrittenFrameCountsAsNew(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	m := join(t, c, "g", "A", 100)
	announce(t, c, 0, 1, 2)
	first := take(t, c, m, 1)
	announce(t, c, 0, 1, 2) // a restarted writer
	acknowledge(t, c, m, []groupstore.Mark{first[0].Mark})
	wantKeys(t, rdb, 2, key(1).Count(), key(2).Count())
	got := take(t, c, m, 5)
	if len(got) != 2 || got[0].Frame.Number != 1 || got[0].Mark == first[0].Mark || got[0].Dropped != 1 {
		t.Errorf("got %+v, want frame 1 after one that was lost, and frame 2", got)
	}
}

func TestGroupEndsAfterItsConsumers(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	a, own := join(t, c, "g", "A", 100), join(t, c, "~x", "X", 100)
	announce(t, c, 0, 1, 2, 3)
	rdb.ZAdd(t.Context(), "framedb:consumers", redis.Z{Score: 1, Member: "g A"}, redis.Z{Score: 2, Member: "~x X"})
	wantTaken(t, c, a, 1, 2, 3)
	for _, want := range []groupstore.Consumer{a, own, {}} {
		if m, _, err := c.ExpireConsumer(t.Context()); m != want || err != nil {
			t.Errorf("ExpireConsumer: %v, %v, want %v", m, err, want)
		}
	}
	if g, more, err := c.EndGroup(t.Context()); g != "~x" || more || err != nil {
		t.Errorf("EndGroup: %q, %v, %v", g, more, err)
	}
	groups, err := c.Groups(t.Context())
	if err != nil || len(groups) != 1 || groups[0].Group != "g" || groups[0].In < 9*time.Minute || groups[0].In > 10*time.Minute {
		t.Errorf("Groups: %v, %v, want g with ten minutes left", groups, err)
	}
	rdb.ZAdd(t.Context(), "framedb:ends", redis.Z{Score: 1, Member: "g"})
	if g, more, err := c.EndGroup(t.Context()); g != "g" || more || err != nil {
		t.Errorf("EndGroup: %q, %v, %v", g, more, err)
	}
	wantKeys(t, rdb, 1, key(1).Count(), key(2).Count(), key(3).Count()) // the history
	joined, err := c.JoinGroup(t.Context(), groupstore.Join{Consumer: a, KeepLast: 5, For: time.Hour, Sources: []wire.SourceID{source}})
	if !joined.Restarted || err != nil {
		t.Errorf("the group does not tell that it had ended: %v, %v", joined, err)
	}
}

func TestConsumersWithConflictingSettingsAreRefused(t *testing.T) {
	t.Parallel()
	_, c := single(t)
	join(t, c, "g", "A", 3000)
	_, err := c.JoinGroup(t.Context(), groupstore.Join{Consumer: groupstore.Consumer{Group: "g", ID: "B"}, KeepLast: 1, For: time.Hour})
	if !errors.Is(err, wire.ErrConflict) || !strings.Contains(err.Error(), "3000") {
		t.Errorf("got %v, want a conflict that names 3000", err)
	}
}

func TestFullRedisDropsWaitingFrames(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	join(t, c, "recorder", "A", 1000)
	numbers := make([]int, 50)
	for i := range numbers {
		numbers[i] = i
	}
	announce(t, c, 0, numbers...)
	if r, err := c.Relieve(t.Context()); r != (groupstore.Relieved{}) || err != nil {
		t.Errorf("without a bound: %+v, %v", r, err)
	}
	rdb.ConfigSet(t.Context(), "maxmemory", "100")
	want := groupstore.Relieved{Group: "recorder", Source: source, Frames: 5}
	if r, err := c.Relieve(t.Context()); r != want || err != nil {
		t.Errorf("got %+v, %v, want %+v", r, err, want)
	}
	wantKeys(t, rdb, 0, key(0).Count(), key(4).Data("8x8"))
	wantKeys(t, rdb, 1, key(5).Count())
	s, err := c.GroupState(t.Context(), "recorder")
	if err != nil || s.Sources[0].Dropped != 5 {
		t.Errorf("got %+v, %v", s.Sources, err)
	}
}

func TestForgottenSourceLeavesNothing(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	announce(t, c, 0, 1)
	if err := c.SetHistory(t.Context(), source, 0); err != nil {
		t.Fatal(err)
	}
	wantKeys(t, rdb, 0, key(1).Count(), key(1).Data("8x8"), "framedb:groups:"+string(source), "framedb:waiting::"+string(source))
}
