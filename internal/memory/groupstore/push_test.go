package groupstore_test

import (
	"reflect"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

func TestCreditIsSpentOnlyForItsLiveSession(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		listens bool
		session string // of the last join
		pending int64
	}{
		"waiting":           {true, "S1", 1},
		"its agent is gone": {false, "S1", 0},
		"at another agent":  {true, "S2", 0},
	} {
		rdb, cluster := single(t)
		ctx, m := t.Context(), groupstore.Consumer{Group: "g", ID: "A", Session: "S1"}
		joinAs := func(session string) {
			j := groupstore.Join{Consumer: m, KeepLast: 5, For: time.Hour, Info: []byte(`{"session":"` + session + `"}`), Sources: []wire.SourceID{key(1).Source()}}
			if _, err := cluster.JoinGroup(ctx, j); err != nil {
				t.Fatal(err)
			}
		}
		joinAs("S1")
		rdb.HSet(ctx, "framedb:group:g", "o"+string(key(1).Source()), "A")
		if c.listens {
			pubsub := rdb.Subscribe(ctx, m.PushChannel())
			defer pubsub.Close()
			pubsub.Receive(ctx)
		}
		if got, err := cluster.Deliver(ctx, m, groupstore.Demand{Frames: 1, Most: 64, Credit: 7}); err != nil || !got.Credited {
			t.Fatalf("%s: got %+v, %v", name, got, err)
		}
		joinAs(c.session)
		for n := range 2 {
			write(t, cluster, source, n)
		}
		want := func(pending int64) {
			t.Helper()
			if s, err := cluster.GroupState(ctx, "g"); err != nil || s.Sources[0].Pending != pending || s.Sources[0].Waiting != 2-pending {
				t.Errorf("%s: got %+v, %v; want %d of 2 frames pending", name, s.Sources, err, pending)
			}
		}
		want(c.pending)
		if err := cluster.RevokeCredit(ctx, m, 7); err != nil {
			t.Fatal(err)
		}
		want(0)
	}
}

// leaveCredit listens for a consumer's frames, and asks for one while none can be delivered.
func leaveCredit(t *testing.T, rdb *redis.Client, c *cluster, m groupstore.Consumer, credit groupstore.Credit) (nextPush func() string) {
	t.Helper()
	nextPush = listen(t, rdb, m.PushChannel())
	if got, err := c.Deliver(t.Context(), m, groupstore.Demand{Frames: 1, Most: 10, Credit: credit}); !got.Credited || err != nil {
		t.Fatalf("got %+v, %v, want a credit", got, err)
	}
	return nextPush
}

func TestCreditPushesOneFrameAndRemembersIt(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	m := consume(t, c, "g", "A", 10, source)
	nextPush := leaveCredit(t, rdb, c, m, 7)

	write(t, c, source, 1, 2)
	wantCounters(t, c, "g", counters{Pending: 1, Waiting: 1})
	credit, pushed, err := groupstore.ParsePush(nextPush())
	if credit != 7 || pushed.Frame != key(1) || err != nil {
		t.Errorf("got %+v for credit %d, %v, want frame 1 for credit 7", pushed, credit, err)
	}

	// An agent that has missed the message withdraws the credit.
	got, err := c.Deliver(t.Context(), m, groupstore.Demand{Frames: 5, Most: 10, Withdraw: 7})
	must(t, err)
	if len(got.List) != 1 || !reflect.DeepEqual(got.List[0], pushed) {
		t.Errorf("got %+v, want only %+v", got.List, pushed)
	}
	wantTaken(t, c, m, 2)
}

func TestCreditLetsNoFrameOvertake(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	m := consume(t, c, "g", "A", 10, source)
	write(t, c, source, 1)
	returnFrames(t, c, m, groupstore.Return{Delay: time.Hour}, wantTaken(t, c, m, 1)...)
	leaveCredit(t, rdb, c, m, 7)

	write(t, c, source, 2)
	wantCounters(t, c, "g", counters{Waiting: 2})
}

func TestCreditIsNotSpentOnSourceThatIsHeldBack(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	leaveCredit(t, rdb, c, consume(t, c, "g", "A", 10, source), 7)

	must(t, c.HoldSource(t.Context(), "g", source))
	write(t, c, source, 1)
	wantCounters(t, c, "g", counters{Waiting: 1})
}

func TestRevokedCreditReturnsItsFrameAsUnused(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	m := consume(t, c, "g", "A", 10, source)
	leaveCredit(t, rdb, c, m, 7)
	write(t, c, source, 1)

	must(t, c.RevokeCredit(t.Context(), m, 7))
	if got := wantNext(t, c, m, 1, 0); got.Deliveries != 2 || got.Failures != 0 {
		t.Errorf("got %+v, want a second delivery without failures", got)
	}

	// A repetition leaves the frame with the consumer.
	must(t, c.RevokeCredit(t.Context(), m, 7))
	wantCounters(t, c, "g", counters{Pending: 1})
}
