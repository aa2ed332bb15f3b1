package groups

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/framewrite"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/test/testkit"
)

// The tests in this file run once in make test, and for minutes in make soak.

// worker is a program that consumes for a group.
type worker struct {
	*fixture
	in     wire.Consume
	random *rand.Rand
	got    *sync.Map // the numbers of the frames that the group finished
	delay  func(time.Duration)
}

// run connects, and consumes until the program or its agent dies.
func (w *worker) run() {
	ctx := w.t.Context()
	if w.in.Held == nil {
		w.in.Consumer = fmt.Sprintf("CONSUMER%016X", w.random.Uint64())
	}
	c, _, err := w.Open(ctx, w.in)
	if err != nil {
		return
	}
	done := w.in.Held
	w.in.Held = nil
	for range 1 + w.random.IntN(20) {
		batch, err := c.Take(ctx, Want{Frames: 1 + w.random.IntN(8), Wait: 50 * time.Millisecond, Done: done})
		if err != nil {
			continue // its connection to Redis was killed
		}
		done = nil
		if len(batch.List) > 0 && batch.List[0].Deliveries == 1 && w.random.IntN(8) == 0 {
			batch.Release()
			break // the program dies before it has looked at them
		}
		for _, f := range batch.List {
			w.got.Store(w.check(f), true)
			w.delay(time.Since(f.Time))
			done = append(done, f.ID)
		}
		batch.Release()
	}
	w.in.Held = done // the agent dies, and the program acknowledges these at the next one
	c.Close(done != nil)
}

// Old writers, a fast old reader, three groups and two announcing agents, while consumers,
// agents and connections to Redis are ended at random: each group gets every frame, no data
// is missing, and only the history is left.
func TestSoakEveryFrameReachesEveryGroup(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	random, delay := testkit.Random(t), testkit.Times(t, "announced to delivered")
	fx := newFixture(t, "cam-1")
	keepers := []func(){fx.runKeeper(), fx.runKeeper()}
	got := map[wire.GroupName]*sync.Map{"a": {}, "b": {}, "c": {}}
	ctx, stop := context.WithCancel(t.Context())
	var working sync.WaitGroup
	defer working.Wait()
	defer stop()
	for _, g := range []wire.GroupName{"a", "b", "c"} {
		in := wire.Consume{Sources: []string{"cam-*"}, Group: g, KeepLast: 1_000_000}
		fx.join(in).Close(false)
		for range 2 {
			w := worker{fx, in, rand.New(rand.NewPCG(random.Uint64(), 0)), got[g], delay}
			working.Go(func() {
				for ctx.Err() == nil {
					w.run()
				}
			})
		}
	}
	const round = 300
	for first, until := 1, time.Now().Add(testkit.SoakLength(t)); first == 1 || time.Now().Before(until); first += round {
		numbers := span(first, first+round-1)
		for _, n := range numbers {
			fx.write("cam-1", 2, n)
			fx.must(fx.rdb.Get(ctx, frame("cam-1", n).Data("8x8")).Err())
			_, err := fx.cluster.Decrement(ctx, wire.RequestID(fmt.Sprint("read-", n)), []wire.Decrement{{Key: frame("cam-1", n).Count(), By: 1, Sizes: []string{"8x8", "64x48"}}})
			fx.must(err)
			switch i := random.IntN(100); i {
			case 0, 1:
				keepers[i]()
				keepers[i] = fx.runKeeper()
			case 2:
				fx.must(fx.rdb.Do(ctx, "CLIENT", "KILL", "TYPE", "pubsub").Err())
			}
			if n == first+round/2 { // once: each lost answer costs a frame one of its three deliveries
				fx.must(fx.rdb.Do(ctx, "CLIENT", "KILL", "TYPE", "normal").Err())
			}
		}
		fx.awaitKeys("*cam-1[?]0*", 3)
		for g, has := range got {
			testkit.Until(t, "every frame", func() error {
				for _, n := range numbers {
					if _, ok := has.Load(n); !ok {
						return fmt.Errorf("group %s lacks frame %d", g, n)
					}
				}
				return nil
			})
			fx.await(g, "nothing is lost", func(s groupstore.GroupSource) bool { return s.Lost+s.Dropped+s.Pending+s.Waiting == 0 })
			has.Clear()
		}
	}
}

// The master is killed while frames are written as fast as a replica confirms them. Each of
// these reaches the group, and only the history is left.
func TestSoakFramesOutliveTheMaster(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	random, delay := testkit.Random(t), testkit.Times(t, "announced to delivered")
	testkit.Repeat(t, func(t *testing.T) {
		fx := newFixtureOf(t, 3, "cam-1")
		fx.runKeeper()
		c := fx.join(wire.Consume{Sources: []string{"cam-1"}, Group: "recorder", KeepLast: 1_000_000})
		defer c.Close(false)
		ctx, stop := context.WithCancel(t.Context())
		var got sync.Map
		var working sync.WaitGroup
		defer working.Wait()
		defer stop()
		working.Go(func() {
			for done := []string(nil); ctx.Err() == nil; { // errors pass with the failover
				done, _ = c.next(ctx, done, func(f wire.ConsumedFrame, data []byte) error {
					got.Store(fx.check(Frame{ConsumedFrame: f, Data: data}), true)
					delay(time.Since(f.Time))
					return nil
				})
			}
		})
		var stored []int
		master, killAt := fx.servers.Master(), 20+random.IntN(150)
		for n := 0; len(stored) < 250; n++ {
			if n == killAt {
				master.Signal(syscall.SIGKILL)
			}
			f := frame("cam-1", n)
			if fx.storeFrame(ctx, f, time.Time{}, framewrite.Options{Replicas: 1, ReplicaTimeout: time.Minute}) == nil {
				stored = append(stored, n)
			}
		}
		testkit.Until(t, "every frame that was acknowledged", func() error {
			for _, n := range stored {
				if _, ok := got.Load(n); !ok {
					return fmt.Errorf("frame %d is missing", n)
				}
			}
			return nil
		})
		fx.rdb = fx.servers.Master().Client()
		fx.awaitKeys("*cam-1[?]0*", 2)
		fx.await("recorder", "no frame without its data", func(s groupstore.GroupSource) bool { return s.Lost == 0 })
	})
}

// The agents' subscription is cut while an old writer writes, and comes back while it still
// does. Then the writer restarts and overwrites frames that wait. All that is in memory comes
// once and in order; the overwritten frames are lost, and their successors stay.
func TestSoakFramesSurviveLostSubscription(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	random, delay := testkit.Random(t), testkit.Times(t, "last write to all announced")
	testkit.Repeat(t, func(t *testing.T) {
		fx := newFixture(t, "cam-1")
		fx.must(fx.rdb.Do(t.Context(), "DEBUG", "POPULATE", 20_000).Err()) // a scan takes many steps
		fx.runKeeper()
		c := fx.join(wire.Consume{Sources: []string{"cam-1"}, Group: "g", KeepLast: 1_000_000})
		defer c.Close(false)
		for n := range 2 { // the second one comes by the subscription
			fx.write("cam-1", 1, n)
			fx.want(c, n)
		}
		fx.must(fx.rdb.Do(t.Context(), "ACL", "SETUSER", "default", "resetchannels", "&framedb:ready:*", "&__sentinel__:*").Err())
		last := 50 + random.IntN(100)
		for n := 2; n <= last; n++ {
			fx.write("cam-1", 1, n)
			testkit.Outage(t, 30*time.Second/time.Duration(last))
		}
		fx.must(fx.rdb.Do(t.Context(), "ACL", "SETUSER", "default", "allchannels").Err())
		fx.await("g", "announcements go on", func(s groupstore.GroupSource) bool {
			fx.write("cam-1", 1, span(last+1, last+5)...)
			last += 5
			return s.Waiting > 0
		})
		written := time.Now()
		fx.await("g", "all frames wait", func(s groupstore.GroupSource) bool { return s.Waiting == int64(last-1) })
		delay(time.Since(written))
		fx.event(wire.AnnouncementsInterrupted)

		again := span(2, 2+random.IntN(40))
		fx.write("cam-1", 1, again...)
		if first := fx.want(c, append(span(2+len(again), last), again...)...); first.Dropped != int64(len(again)) {
			t.Errorf("the first frame reports %d lost ones, want %d", first.Dropped, len(again))
		}
		fx.await("g", "each frame came once", func(s groupstore.GroupSource) bool { return s.Waiting == 0 && s.Lost == int64(len(again)) })
		fx.awaitKeys("*cam-1[?]0*", 3)
	})
}
