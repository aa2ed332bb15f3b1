package membership

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/test/testkit"
)

// In each case, both clusters are due, and the first one was asked longer ago.
func TestNextDueTakesTurns(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name   string
		change func(first, second *machine)
		want   int
	}{
		{"nothing else", func(_, _ *machine) {}, 0},
		{"the first has no frames", func(s, _ *machine) { s.due.Store(false) }, 1},
		{"its pause is over", func(s, _ *machine) { s.due.Store(false); s.askAt = epoch }, 0},
		{"it is down", func(s, _ *machine) { s.fail(errDown, epoch) }, 1},
		{"it is fetching", func(s, _ *machine) { s.fetch = &Fetch{} }, 1},
		{"it is exhausted", func(s, _ *machine) { s.exhausted = true }, 1},
		{"the second has a credit", func(_, s *machine) { s.credit.out = 1 }, 1},
	} {
		all, machines := newJoined(t, 2)
		machines[1].asked = epoch
		all.Sweep()

		c.change(machines[0], machines[1])
		if got := slices.Index(all.list, all.NextDue(epoch)); got != c.want {
			t.Errorf("%s: got cluster %d, want %d", c.name, got, c.want)
		}
	}
}

func TestTakeErrorNeedsARefusalOrAllClusters(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name string
		down []error
		want error
	}{
		{"one of two", []error{errDown, nil}, nil},
		{"both", []error{errDown, errDown}, errDown},
		{"a refusal", []error{nil, wire.ErrConflict}, wire.ErrConflict},
		{"an only cluster, which is asked again", []error{errDown}, nil},
		{"no cluster", nil, nil},
	} {
		all, machines := newJoined(t, len(c.down))
		for i, err := range c.down {
			machines[i].down = err
		}
		if got := all.TakeError(); !errors.Is(got, c.want) {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}

func TestFetchDeadlineDependsOnTheClustersHealth(t *testing.T) {
	t.Parallel()
	slow := func(s, _ *machine) { s.noteLatency(0, errDown) }
	for _, c := range []struct {
		name         string
		change       func(asked, other *machine)
		worked, want time.Duration
	}{
		{"healthy", func(_, _ *machine) {}, 0, HealthyPatience},
		{"one slow call", func(s, _ *machine) { s.noteLatency(time.Hour, nil) }, 0, HealthyPatience},
		{"slow", slow, 0, SlowPatience},
		{"slow, with a slow program", slow, 100 * time.Millisecond, 25 * time.Millisecond},
		{"beside a stalled cluster", func(_, s *machine) { s.startFetch(&Fetch{}, epoch.Add(-time.Second)) }, 0, SlowPatience},
		{"starved", func(s, _ *machine) { s.starved = true }, 0, 3 * time.Second},
	} {
		all, machines := newJoined(t, 2)
		machines[0].startFetch(&Fetch{}, epoch)
		c.change(machines[0], machines[1])

		until, _ := all.FetchDeadline(epoch, c.worked)
		if got := until.Sub(epoch); got != c.want {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}

func TestFramesOfAllClustersAreSentInTheOrderOfArrival(t *testing.T) {
	t.Parallel()
	all, machines := newJoined(t, 2)
	arrive(machines[1], deliveryOf("1"), deliveryOf("2"))
	arrive(machines[0], deliveryOf("3"))
	arrive(machines[1], deliveryOf("4"))

	var got []string
	for _, m := all.Next(); m != nil; _, m = all.Next() {
		got = append(got, all.Send(m, epoch).ID)
	}
	if want := []string{idOf("1"), idOf("2"), idOf("3"), idOf("4")}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestClaimEndsWhenTheProgramFinishesTheFrame(t *testing.T) {
	t.Parallel()
	c := newConsumer(t, 1, idOf("1"), idOf("2"))
	all := c.Lock()
	defer all.Unlock()

	all.Ack(idOf("1"), epoch) // before the cluster is reached
	if err := all.CheckClaim(idOf("2"), c.began); !errors.Is(err, wire.ErrUnavailable) {
		t.Errorf("got %v for the other frame, want ErrUnavailable", err)
	}

	all.list[0].state.claim([]groupstore.Delivery{deliveryOf("1"), deliveryOf("2"), deliveryOf("3")}, epoch)
	var held []groupstore.Mark
	for _, h := range all.Frames() {
		held = append(held, h.Mark)
	}
	wantMarks(t, "held", held, "2")
}

func TestTakeGivesUpACreditThatIsStillOutAtItsEnd(t *testing.T) {
	t.Parallel()
	all, machines := newJoined(t, 2)
	s := machines[0]
	s.credit.renew(&groupstore.Demand{}, true, epoch) // from when this was the only cluster

	all.EndTake(epoch)
	if sent := s.beginUpdates(); !s.isFlushing() || sent.revoked != 1 {
		t.Errorf("got flushing=%v and the updates %+v, want the credit to be revoked at once", s.isFlushing(), sent)
	}
}

func TestMembershipIsVacantOnlyWithoutFramesAndUpdates(t *testing.T) {
	t.Parallel()
	all, machines := newJoined(t, 1)
	s := machines[0]

	arrive(s, deliveryOf("1"))
	if s.isVacant() {
		t.Error("it is vacant although it holds a frame")
	}

	all.Ack(idOf("1"), epoch)
	if s.isVacant() {
		t.Error("it is vacant although Redis lacks an acknowledgement")
	}

	s.endUpdates(s.beginUpdates(), nil)
	if !s.isVacant() {
		t.Error("it is not vacant although Redis has all updates")
	}
}

func TestRemoveFreesFetchedFramesAndWakesTheRequest(t *testing.T) {
	t.Parallel()
	c := newConsumer(t, 2)
	m := c.List()[0]
	arrive(m.state, deliveryOf("1"))
	isFreed := false
	m.state.fetched[0].Release = func() { isFreed = true }

	c.Remove(m)
	if isWoken := len(c.cfg.Ready) == 1; !isFreed || !isWoken {
		t.Errorf("got freed=%v and woken=%v, want both", isFreed, isWoken)
	}
}

func TestRemoveLocksAllMemberships(t *testing.T) {
	t.Parallel()
	c := newConsumer(t, 2)

	c.RemoveIf(c.List()[1], func() bool {
		for _, m := range c.List() {
			if m.mu.TryLock() {
				m.mu.Unlock()
				t.Errorf("the membership on %s is not locked", m.cluster.Name())
			}
		}
		return true
	})
}

func TestLockIncludesAMembershipThatWasAddedWhileItWaited(t *testing.T) {
	t.Parallel()
	c := newConsumer(t, 3)
	list := c.List()
	before := list[:2]
	c.list.Store(&before)

	list[1].mu.Lock()
	locked := make(chan Locked)
	go func() { locked <- c.Lock() }()
	testkit.Until(t, "Lock has read the list", testkit.Holds(func() bool {
		isFree := list[0].mu.TryLock()
		if isFree {
			list[0].mu.Unlock()
		}
		return !isFree
	}))
	c.list.Store(&list)
	list[1].mu.Unlock()

	all := <-locked
	defer all.Unlock()
	if len(all.list) != len(list) {
		t.Errorf("got %d memberships, want %d", len(all.list), len(list))
	}
}

// A wrong order of the locks would hang, and a missing lock would show with the race detector.
func TestLockExcludesOthersWhileMembershipsComeAndGo(t *testing.T) {
	t.Parallel()
	c := newConsumer(t, 2)
	var running sync.WaitGroup
	defer running.Wait()
	for range 2 {
		running.Go(func() {
			for range 500 {
				all := c.Lock()
				all.BeginTake()
				all.Unlock()
			}
		})
	}

	for range 500 {
		oldest := c.List()[0]
		c.Add(oldest.cluster, new(atomic.Int64), func() {})
		c.Remove(oldest)
		c.Remove(oldest) // as its own Sync may do
	}
}
