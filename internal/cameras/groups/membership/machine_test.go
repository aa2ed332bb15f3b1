package membership

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/groups/timing"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

func TestStandingFollowsItsDrawing(t *testing.T) {
	t.Parallel()
	events := map[string]func(*machine){
		"enter":  func(s *machine) { s.enter(groupstore.Joined{}, false) },
		"expire": (*machine).expire,
		"leave":  (*machine).leave,
	}
	for from, next := range map[standing]map[string]standing{
		outside:        {"enter": joined, "expire": expiredOutside, "leave": outside},
		joined:         {"enter": joined, "expire": expired, "leave": outside},
		expired:        {"enter": expired, "expire": expired, "leave": outside},
		expiredOutside: {"enter": expired, "expire": expiredOutside, "leave": outside},
	} {
		for event, want := range next {
			all, machines := newJoined(t, 1)
			s := machines[0]
			s.standing = from
			events[event](s)
			if s.standing != want {
				t.Errorf("%s after %s: got %s, want %s", event, from, s.standing, want)
			}

			all.Sweep()
			if isAsked := all.NextDue(epoch) != nil; isAsked != (want == joined) {
				t.Errorf("%s: got asked=%v, want only a joined membership to be asked", want, isAsked)
			}
		}
	}
}

func TestFailureRaisesDoubtAndLastsUntilASync(t *testing.T) {
	t.Parallel()
	_, machines := newJoined(t, 1)
	s := machines[0]
	leaveCredit(s)

	if err := s.fail(context.DeadlineExceeded, epoch); !errors.Is(err, wire.ErrUnavailable) {
		t.Errorf("a timeout: got %v, want ErrUnavailable", err)
	}
	s.fail(errDown, epoch.Add(time.Second))
	if !s.downSince.Equal(epoch) || !s.uncertain || s.credit.revoked != 1 || len(s.changed) != 1 {
		t.Errorf("got %+v, want the first failure's time, doubt, a revoked credit and a Sync", s)
	}

	s.synced(true, false, epoch)
	if s.down != nil || !s.due.Load() || !s.flushing {
		t.Errorf("got down=%v, due=%v and flushing=%v, want a healthy cluster that reconciles", s.down, s.due.Load(), s.flushing)
	}
}

func TestSyncAsksAgainOnlyForAReason(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name             string
		routine, overdue bool
		creditAge        time.Duration
		want             bool
	}{
		{name: "a renewal", routine: true},
		{name: "a renewal with an old credit", routine: true, creditAge: timing.Renewal, want: true},
		{name: "a change", want: true},
		{name: "an overdue consumer", overdue: true},
	} {
		_, machines := newJoined(t, 1)
		s := machines[0]
		leaveCredit(s)
		s.synced(c.routine, c.overdue, epoch.Add(c.creditAge))
		if got := s.due.Load(); got != c.want {
			t.Errorf("%s: got due=%v, want %v", c.name, got, c.want)
		}
	}
}

func TestDeliveryReconcilesAndLeavesACreditWhenItMay(t *testing.T) {
	t.Parallel()
	type result struct {
		reconcile        bool
		frames, done     int
		withdraw, credit groupstore.Credit
	}
	for _, c := range []struct {
		name     string
		clusters int
		before   func(*machine)
		want     result
	}{
		{"an only cluster", 1, func(*machine) {}, result{frames: 2, credit: 1}},
		{"one of two", 2, func(*machine) {}, result{frames: 2}},
		{"an acknowledgement", 1, func(s *machine) { s.acks = append(s.acks, "1") }, result{frames: 2, done: 1, credit: 1}},
		{"a return", 2, func(s *machine) { s.returns["1"] = Unused }, result{reconcile: true, frames: 2}},
		{"a forward", 2, func(s *machine) { s.beginForward(&Forwarding{}, epoch) }, result{reconcile: true, frames: 2}},
		{"a new connection", 2, func(s *machine) { s.connects.Add(1) }, result{reconcile: true, frames: 2}},
		{"a credit", 1, leaveCredit, result{frames: 2, withdraw: 1, credit: 2}},
		{"a credit in doubt", 1, func(s *machine) { leaveCredit(s); s.connects.Add(1) }, result{withdraw: 1}},
	} {
		_, machines := newJoined(t, c.clusters)
		s := machines[0]
		c.before(s)

		s.startFetch(&Fetch{Demand: groupstore.Demand{Frames: 2}, Push: true}, epoch)
		p := s.planDelivery()
		d := s.beginDelivery(p, epoch)
		if got := (result{p.reconcile, d.Frames, len(d.Done), d.Withdraw, d.Credit}); got != c.want {
			t.Errorf("%s: got %+v, want %+v", c.name, got, c.want)
		}
	}
}

func TestFetchPlansTheNextOne(t *testing.T) {
	t.Parallel()
	one := []groupstore.Delivery{deliveryOf("1")}
	type result struct {
		due, exhausted bool
		askIn          time.Duration
	}
	for _, c := range []struct {
		name     string
		clusters int
		taken    groupstore.Delivered
		err      error
		want     result
	}{
		{"the last frame of an only cluster", 1, groupstore.Delivered{List: one}, nil, result{due: true}},
		{"the last frame of one of two", 2, groupstore.Delivered{List: one}, nil, result{}},
		{"more frames", 2, groupstore.Delivered{List: one, More: true}, nil, result{due: true}},
		{"no frame", 2, groupstore.Delivered{}, nil, result{exhausted: true}},
		{"a short pause", 2, groupstore.Delivered{More: true, RetryIn: 5}, nil, result{exhausted: true, askIn: 5}},
		{"a long pause", 2, groupstore.Delivered{More: true, RetryIn: time.Hour}, nil, result{exhausted: true, askIn: timing.PollInterval}},
		{"a failure", 2, groupstore.Delivered{}, errDown, result{due: true, exhausted: true}},
	} {
		_, machines := newJoined(t, c.clusters)
		s := machines[0]
		s.startFetch(&Fetch{Last: true}, epoch)
		s.planNextFetch(c.taken, c.err, epoch)

		got := result{due: s.due.Load(), exhausted: s.exhausted}
		if !s.askAt.IsZero() {
			got.askIn = s.askAt.Sub(epoch)
		}
		if got != c.want {
			t.Errorf("%s: got %+v, want %+v", c.name, got, c.want)
		}
	}
}

// The program has frame 1. Frames 2 and 3 wait for it, and 3 has failed before.
func TestFramesGoBackAsUnused(t *testing.T) {
	t.Parallel()
	foreign := groupstore.Delivery{Mark: "4", Frame: wire.NewFrameKey("other", 0, 0, 1)}
	for _, c := range []struct {
		name  string
		event func(*machine)
		want  []groupstore.Mark
	}{
		{"an acknowledgement", func(s *machine) { s.ack(idOf("1"), epoch) }, nil},
		{"a return", func(s *machine) { s.nack(idOf("1"), Unused) }, []groupstore.Mark{"1", "2"}},
		{"an early renewal", func(s *machine) { s.synced(true, false, epoch.Add(staleAfter)) }, nil},
		{"a late renewal", func(s *machine) { s.synced(true, false, epoch.Add(staleAfter+1)) }, []groupstore.Mark{"2"}},
		{"an expiry", (*machine).expire, []groupstore.Mark{"2", "3"}},
		{"a source that it does not name", func(s *machine) { arrive(s, foreign) }, []groupstore.Mark{"4"}},
	} {
		_, machines := newJoined(t, 2)
		s := machines[0]
		failed := deliveryOf("3")
		failed.Failures = 1
		arrive(s, deliveryOf("1"), deliveryOf("2"), failed)
		s.send(epoch)

		c.event(s)
		wantMarks(t, c.name, slices.Collect(maps.Keys(s.returns)), c.want...)
		for _, f := range s.fetched {
			if mark := s.held[f.ID].Mark; mark == "" || slices.Contains(c.want, mark) {
				t.Errorf("%s: frame %s still waits for the program", c.name, f.ID)
			}
		}
	}
}

func TestUpdatesKeepWhatIsNotedDuringTheirCalls(t *testing.T) {
	t.Parallel()
	_, machines := newJoined(t, 1)
	s := machines[0]
	arrive(s, deliveryOf("1"), deliveryOf("2"))
	s.ack(s.send(epoch).ID, epoch)

	sent := s.beginUpdates()
	s.ack(s.send(epoch).ID, epoch)
	s.endUpdates(sent, nil)
	wantMarks(t, "after a success", s.acks, "2")

	s.endUpdates(s.beginUpdates(), errDown)
	wantMarks(t, "after a failure", s.acks, "2")
	if !s.beginUpdates().uncertain {
		t.Error("the updates after a failure do not reconcile")
	}
}

func TestUpdatesLeaveTheFramesOfAnExpiredMembershipAtFault(t *testing.T) {
	t.Parallel()
	_, machines := newJoined(t, 1)
	s := machines[0]
	s.fail(errDown, epoch)
	s.expire()

	if s.beginUpdates().uncertain {
		t.Error("the updates return the forgotten frames as unused")
	}
}

func TestForwardWaitsOnlyForOneOfSeveralClustersThatIsDown(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name          string
		clusters      int
		failure, want error
	}{
		{"an only cluster is down", 1, errDown, errDown},
		{"one of two is down", 2, errDown, nil},
		{"one of two refuses", 2, wire.ErrTooLarge, wire.ErrTooLarge},
	} {
		_, machines := newJoined(t, c.clusters)
		s, step := machines[0], &Forwarding{}
		arrive(s, deliveryOf("1"))
		id := s.send(epoch).ID
		h := s.held[id]

		s.beginForward(step, epoch)
		s.endFlush(c.failure, epoch)
		err := s.endForward(step, id, &h, nil, epoch)
		_, isHeld := s.held[id]
		if !errors.Is(err, c.want) || isHeld != (c.want != nil) || s.hasUpdates() == isHeld {
			t.Errorf("%s: got %v, held=%v and waiting=%v, want %v", c.name, err, isHeld, s.hasUpdates(), c.want)
		}
	}
}

func TestSharingIsLeftToTheFirstConsumer(t *testing.T) {
	t.Parallel()
	first := groupstore.Joined{First: true}
	for _, c := range []struct {
		reasons shareReasons
		joined  groupstore.Joined
		want    string
	}{
		{shareReasons{}, first, ""},
		{shareReasons{consumerChanged: true}, groupstore.Joined{}, "share"},
		{shareReasons{}, groupstore.Joined{First: true, Entered: true}, "pause share"},
		{shareReasons{clusterChanged: true}, first, "share"},
		{shareReasons{clusterChanged: true}, groupstore.Joined{}, ""},
		{shareReasons{mayLackOwner: true}, first, "share"},
		{shareReasons{mayLackOwner: true}, groupstore.Joined{}, "suspect"},
	} {
		var sharer consumer
		c.reasons.tell(&sharer, "c0", c.joined)
		if got := strings.Join(sharer.shared, " "); got != c.want {
			t.Errorf("%+v after %+v: got %q, want %q", c.reasons, c.joined, got, c.want)
		}
	}
}
