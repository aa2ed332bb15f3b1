package groupstore_test

import (
	"slices"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

// planOf returns a plan that subscribes the group g to the source, which was mapped at index 1.
func planOf(index uint64, group groupstore.GroupPlan, s groupstore.Subscription) groupstore.Plan {
	s.Group = "g"
	return groupstore.Plan{
		Index:   index,
		Groups:  map[wire.GroupName]groupstore.GroupPlan{"g": group},
		Sources: []groupstore.SourcePlan{{Source: source, Stay: 1, Subscriptions: []groupstore.Subscription{s}}},
	}
}

func TestPlanStartsSubscriptionWithHistoryOnce(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	must(t, c.SetHistory(t.Context(), source, 2))
	write(t, c, source, 1, 2, 3)

	p := planOf(5, groupstore.GroupPlan{KeepLast: 10}, groupstore.Subscription{Last: groupstore.FromStart})
	must(t, c.Subscribe(t.Context(), p))
	must(t, c.Subscribe(t.Context(), p))
	wantCounters(t, c, "g", counters{Dropped: 1, Waiting: 2})

	// The group has references of its own.
	must(t, c.SetHistory(t.Context(), source, 0))
	m := consume(t, c, "g", "A", 10, source)
	acknowledge(t, c, m, wantTaken(t, c, m, 2, 3))
	wantStored(t, rdb, source)
}

func TestPlanFromBeforeARemovalBringsNoGroupBack(t *testing.T) {
	t.Parallel()
	_, c := single(t)
	must(t, c.RemoveGroup(t.Context(), "g", 6))

	must(t, c.Subscribe(t.Context(), planOf(5, groupstore.GroupPlan{KeepLast: 10}, groupstore.Subscription{})))
	write(t, c, source, 1) // nobody collects it

	must(t, c.Subscribe(t.Context(), planOf(7, groupstore.GroupPlan{KeepLast: 10}, groupstore.Subscription{})))
	write(t, c, source, 2)
	wantCounters(t, c, "g", counters{Waiting: 1})
}

func TestPlanHandsEachReportOverOnce(t *testing.T) {
	t.Parallel()
	_, c := single(t)
	reports := []groupstore.Report{{Index: 3, Dropped: 1}, {Index: 4, Dropped: 10}}
	for _, n := range []int{1, 2, 2} {
		p := planOf(5, groupstore.GroupPlan{KeepLast: 10}, groupstore.Subscription{Reports: reports[:n]})
		must(t, c.Subscribe(t.Context(), p))
	}

	write(t, c, source, 1)
	wantNext(t, c, consume(t, c, "g", "A", 10, source), 1, 11)
}

func TestPlanRestartsGroupThatRedisHasLost(t *testing.T) {
	t.Parallel()
	_, c := single(t)
	write(t, c, source, 1)

	p := planOf(5, groupstore.GroupPlan{KeepLast: 10, Existed: true}, groupstore.Subscription{Since: 2})
	must(t, c.Subscribe(t.Context(), p))
	write(t, c, source, 2)

	got := take(t, c, consume(t, c, "g", "A", 10, source), 10)
	if len(got) != 2 || !got[0].Restarted || got[1].Restarted {
		t.Errorf("got %+v, want both frames, and only the first restarted", got)
	}
}

func TestApplyNoticesThatEarlierPlanIsLost(t *testing.T) {
	t.Parallel()
	_, c := single(t)
	apply := func(index, after uint64) error {
		return c.Apply(t.Context(), planOf(index, groupstore.GroupPlan{KeepLast: 10}, groupstore.Subscription{}), after)
	}

	must(t, apply(5, 0))
	must(t, apply(3, 0))
	wantError(t, "a plan after one that the cluster lacks", apply(9, 7), wire.ErrUnavailable)
	if got, err := c.Applied(t.Context()); got != 5 || err != nil {
		t.Errorf("Applied: got %d, %v, want 5", got, err)
	}
}

func TestPermanentGroupKeepsItsNewestSettings(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	older := planOf(5, groupstore.GroupPlan{KeepLast: 10, Permanent: true}, groupstore.Subscription{})
	must(t, c.Subscribe(t.Context(), older))
	write(t, c, source, 1, 2, 3)

	must(t, c.Impose(t.Context(), "g", 7, groupstore.GroupPlan{KeepLast: 2}))
	wantStored(t, rdb, source, 2, 3)

	must(t, c.Subscribe(t.Context(), older))
	must(t, c.Impose(t.Context(), "g", 6, groupstore.GroupPlan{KeepLast: 20}))
	consume(t, c, "g", "A", 30, source)
	write(t, c, source, 4)
	wantCounters(t, c, "g", counters{Dropped: 2, Waiting: 2})
}

func TestClaimSourcesNeedsTheOnlyConsumer(t *testing.T) {
	t.Parallel()
	_, c := single(t)
	consume(t, c, "g", "A", 10, source)
	b := consume(t, c, "g", "B", 10, otherSource)

	claimed, err := c.ClaimSources(t.Context(), b, []wire.SourceID{otherSource})
	must(t, err)
	if got := stateOf(t, c, "g").Sources; claimed || got[0].Owner != "A" || got[1].Owner != "" {
		t.Errorf("got %v and %+v, want false, and an owner only for the first source", claimed, got)
	}
}

func TestNeglectedSubscriptionEndsAtItsDeadline(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	consume(t, c, "g", "A", 10, source, otherSource)
	write(t, c, source, 1, 2)
	neglect := func(sources ...wire.SourceID) []wire.SourceID {
		ended, err := c.NeglectSources(t.Context(), "g", stateOf(t, c, "g").Generation, sources)
		must(t, err)
		return ended
	}
	passDeadline := func() { must(t, rdb.HSet(t.Context(), "framedb:subscriptions:g", "ends "+string(source), 1).Err()) }

	// A call that does not name the source clears its deadline.
	passDeadline()
	neglect()
	for range 2 {
		if got := neglect(source); len(got) != 0 {
			t.Fatalf("before the deadline: got the ended sources %v, want none", got)
		}
	}

	passDeadline()
	if got := neglect(source); !slices.Equal(got, []wire.SourceID{source}) {
		t.Errorf("after the deadline: got the ended sources %v, want %s", got, source)
	}
	wantStored(t, rdb, source, 2)
}

func TestClosedSubscriptionDeliversButCollectsNoMore(t *testing.T) {
	t.Parallel()
	_, c := single(t)
	must(t, c.Subscribe(t.Context(), planOf(5, groupstore.GroupPlan{KeepLast: 10}, groupstore.Subscription{})))
	m := consume(t, c, "g", "A", 10, source)

	must(t, c.CloseSourceAsOf(t.Context(), "g", source, 4)) // older than the plan, so without effect
	write(t, c, source, 1)
	must(t, c.CloseSourceAsOf(t.Context(), "g", source, 5))
	write(t, c, source, 2)
	wantTaken(t, c, m, 1)
}

func TestRemoveGroupReleasesItsFrames(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	must(t, c.Subscribe(t.Context(), planOf(5, groupstore.GroupPlan{KeepLast: 10, Permanent: true}, groupstore.Subscription{})))
	m := consume(t, c, "g", "A", 10, source)
	write(t, c, source, 1, 2, 3)

	wantError(t, "with a consumer", c.RemoveGroup(t.Context(), "g", 6), wire.ErrConflict)
	leave(t, c, m)
	must(t, c.RemoveGroup(t.Context(), "g", 4)) // older than the plan, so without effect
	wantCounters(t, c, "g", counters{Waiting: 3})

	must(t, c.RemoveGroup(t.Context(), "g", 6))
	wantStored(t, rdb, source, 3)
	if got, err := c.Groups(t.Context()); len(got) != 0 || err != nil {
		t.Errorf("Groups: got %v, %v, want none", got, err)
	}
}

func TestPlanOfAJoiningConsumerLeavesOpenWhatOthersHaveOpened(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	holdsBack := func(index, since uint64) bool {
		t.Helper()
		p := planOf(index, groupstore.GroupPlan{KeepLast: 10}, groupstore.Subscription{Since: since, Held: true})
		p.Asked = true
		must(t, c.Subscribe(t.Context(), p))
		return rdb.Del(t.Context(), "framedb:moved:g").Val() == 1 // which opens it again
	}

	consume(t, c, "g", "A", 10, source)
	if !holdsBack(5, 4) || !holdsBack(6, 4) {
		t.Error("the only consumer does not hold the source back")
	}
	consume(t, c, "g", "B", 10, source)
	if holdsBack(7, 4) {
		t.Error("a second consumer holds the source back again")
	}
	if !holdsBack(9, 8) {
		t.Error("the source is not held back after another move")
	}
}

// The record lists a cluster until its owner has reported that the group has ended there.
func TestPlanRestartsNoGroupThatHasLeftInOrder(t *testing.T) {
	t.Parallel()
	_, c := single(t)
	stale := groupstore.GroupPlan{KeepLast: 10, Existed: true}
	must(t, c.Subscribe(t.Context(), planOf(5, groupstore.GroupPlan{KeepLast: 10}, groupstore.Subscription{})))

	for n := range 2 {
		index := uint64(10 * (n + 1))
		if _, retired, err := c.Unsubscribe(t.Context(), "g", source, index, true); err != nil || !retired {
			t.Fatalf("Unsubscribe: got %v, %v, want a retired source", retired, err)
		}
		if ended, _, err := c.EndGroup(t.Context()); ended != "g" || err != nil {
			t.Fatalf("EndGroup: got %q, %v, want g", ended, err)
		}

		if n == 1 { // a consumer that changes agents may be there before the plan
			_, err := c.JoinGroup(t.Context(), groupstore.Join{Consumer: groupstore.Consumer{Group: "g", ID: "A"}, KeepLast: 10, For: time.Hour, Resumed: true})
			must(t, err)
		}

		must(t, c.Subscribe(t.Context(), planOf(index+1, stale, groupstore.Subscription{Since: index + 1})))
		write(t, c, source, n)
		m := consume(t, c, "g", "A", 10, source)
		got := take(t, c, m, 10)
		if len(got) != 1 || got[0].Restarted {
			t.Fatalf("return %d: got %+v, want one frame that has not restarted", n+1, got)
		}

		acknowledge(t, c, m, []groupstore.Mark{got[0].Mark})
		leave(t, c, m)
	}
}
