package groupstore_test

import (
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/groupstore"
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
