package groups

import (
	"fmt"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/groups/timing"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/test/testkit"
)

// A decoder always crashes on the fourth of eight frames. That frame fails without
// blocking the others.
func TestFrameThatCrashesConsumerDoesNotFailOthers(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	fx.runKeeper()
	in := wire.Consume{Sources: []string{"cam-1"}, Group: "decoder", KeepLast: 3000}
	fx.join(in).Close(false)
	fx.write("cam-1", 1, 1, 2, 3, 4, 5, 6, 7, 8)
	done, crashes := map[uint64]bool{}, 0
	decode := func() {
		c := fx.join(in)
		defer c.Close(false)
		for {
			got, err := c.Take(t.Context(), Want{Frames: 8, Wait: 100 * time.Millisecond})
			if err != nil {
				t.Fatal(err)
			}
			defer got.Release()
			var ids []string
			for _, f := range got.List {
				key, _, _ := wire.ParseDataKey(f.Key)
				if key.Number == 4 {
					crashes++
					return
				}
				done[key.Number], ids = true, append(ids, f.ID)
			}
			if err := c.End(t.Context(), ids, nil); err != nil {
				t.Fatal(err)
			}
			if len(ids) == 0 {
				return
			}
		}
	}
	all := func(n int) {
		t.Helper()
		testkit.Until(t, "the other frames", func() error {
			decode()
			if len(done) != n {
				return fmt.Errorf("%d frames are decoded", len(done))
			}
			return nil
		})
	}
	all(7)
	testkit.Until(t, "the end of the bad one", func() error {
		decode()
		s, err := clusterpool.Groups(fx.cluster).GroupState(t.Context(), "decoder")
		if err == nil && (s.Sources[0].Failed != 1 || s.Sources[0].Acknowledged != 7) {
			err = fmt.Errorf("it is not set aside: %+v", s.Sources[0])
		}
		return err
	})
	if crashes != 3 {
		t.Errorf("the decoder crashed %d times", crashes)
	}
	if e := fx.event(wire.FrameFailed); e.Frame != frame("cam-1", 4).String() || e.Group != "decoder" {
		t.Errorf("got %+v", e)
	}
	if e := fx.event(wire.ConsumerLeft); e.Frames == 0 || e.Node != "n1" {
		t.Errorf("got %+v", e)
	}
	fx.write("cam-1", 1, 9, 10)
	all(9)
}

// A consumer that exceeds AckWithin loses its frames and sources, and rejoins with its
// next request.
func TestConsumerLosesFramesAfterAckTimeout(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	fx.runKeeper()
	in := wire.Consume{Sources: []string{"cam-1"}, Group: "g", KeepLast: 10, AckWithin: 200}
	slow := fx.join(in)
	defer slow.Close(false)
	fx.write("cam-1", 1, 1)
	_, held := fx.take(slow, 1)
	in.AckWithin = 0
	other := fx.join(in)
	numbers, ids := fx.take(other, 1) // waits until the slow consumer has expired
	if numbers[0] != 1 || ids[0] != held[0] {
		t.Errorf("got frame %v", numbers)
	}
	if err := slow.End(t.Context(), held, nil); err != nil {
		t.Errorf("too late: %v", err)
	}
	if err := other.End(t.Context(), ids, nil); err != nil {
		t.Fatal(err)
	}
	other.Close(false)
	fx.write("cam-1", 1, 2)
	if numbers, _ := fx.take(slow, 1); numbers[0] != 2 {
		t.Errorf("it came back and got %v", numbers)
	}
}

// A recorder misses five minutes at 25 frames a second, and later more than ten.
func TestGroupKeepsBacklogDuringRecorderOutage(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	fx := newFixture(t, "cam-1")
	in := wire.Consume{Sources: []string{"cam-1"}, Group: "recorder", KeepLast: 3000}
	fx.join(in).Close(false)
	var values []any
	for n := 1; n <= 5*60*25; n++ {
		f := frame("cam-1", n)
		values = append(values, f.Data("8x8"), "data "+f.String(), f.Count(), 1)
	}
	fx.must(fx.rdb.MSet(t.Context(), values...).Err())
	fx.runKeeper()
	fx.await("recorder", "all are announced", func(s groupstore.GroupSource) bool { return s.Waiting+s.Dropped == 7500 })
	c := fx.join(in)
	if first := fx.want(c, span(4501, 7500)...); first.Dropped != 4500 || first.Restarted {
		t.Errorf("the first frame is %+v", first)
	}
	c.Close(false)

	fx.put("cam-1", span(7501, 7600)...)
	fx.must(fx.rdb.ZIncrBy(t.Context(), "framedb:ends", -float64((11 * time.Minute).Milliseconds()), "recorder").Err())
	fx.event(wire.GroupEnded)
	fx.awaitKeys("*recorder*", 1) // its positions
	fx.awaitKeys("*cam-1[?]0*", 2)
	c = fx.join(in)
	defer c.Close(false)
	fx.put("cam-1", 8000, 8001)
	if first, second := fx.want(c, 8000), fx.want(c, 8001); !first.Restarted || first.Dropped != 100 || second.Restarted {
		t.Errorf("got %+v, then %+v", first, second)
	}
}

// A model takes 100 ms for a batch of eight cameras at 25 frames a second. After a second
// one camera slows down to a frame a second, and one is unplugged. The clock is simulated.
func TestBatchesDoNotWaitForSlowCamera(t *testing.T) {
	t.Parallel()
	cameras := []wire.SourceID{"slow", "unplugged", "a", "b", "c", "d", "e", "f"}
	fx := newFixture(t, cameras...)
	c := fx.join(wire.Consume{Sources: []string{"*"}, Group: "detector"})
	defer c.Close(false)
	newest, done := map[wire.SourceID]int{}, []string(nil)
	for ms := 0; ms <= 3000; ms += 20 {
		for i, camera := range cameras {
			if ms%40 == 0 && (ms < 1000 || i > 1 || camera == "slow" && ms%1000 == 0) {
				fx.put(camera, ms)
				newest[camera] = ms
			}
		}
		if ms%100 != 0 {
			continue
		}
		batch, err := c.Take(t.Context(), Want{Frames: 8, Wait: time.Hour, Done: done})
		fx.must(err)
		got := map[wire.SourceID]int{}
		done = nil
		for _, f := range batch.List {
			got[f.Source], done = fx.check(f), append(done, f.ID)
		}
		batch.Release()
		if len(done) != len(newest) || fmt.Sprint(got) != fmt.Sprint(newest) {
			t.Fatalf("at %d ms: %d frames %v, want %v", ms, len(done), got, newest)
		}
		clear(newest)
	}
}

// A tracker that always has pending frames still hands a camera to a new consumer. When
// that one is killed, the tracker gets the camera back, with its frames in order.
func TestBusyConsumerHandsOverSources(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1", "cam-2")
	in := wire.Consume{Sources: []string{"cam-*"}, Group: "trackers", KeepLast: 100}
	busy := fx.join(in)
	defer busy.Close(false)
	fx.put("cam-2", 1, 2, 3)
	_, held := fx.take(busy, 1)
	other := fx.join(in)
	fx.must(fx.rdb.HIncrBy(t.Context(), "framedb:group:trackers", "wcam-2", time.Hour.Milliseconds()).Err()) // however slow the test is
	fx.put("cam-1", 11, 12)
	fx.want(busy, 11, 12)
	fx.must(busy.End(t.Context(), held, nil))
	if numbers, _ := fx.take(other, 1); numbers[0] != 2 {
		t.Errorf("the new owner got frame %d", numbers[0])
	}
	other.Close(false)
	fx.want(busy, 2, 3)
}

func TestPendingTimeFollowsOldestFrame(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	c := fx.join(wire.Consume{Sources: []string{"cam-1"}, Group: "g", KeepLast: 100})
	defer c.Close(false)
	fx.put("cam-1", 1, 2, 3)
	_, ids := fx.take(c, 3)
	fx.must(fx.rdb.HSet(t.Context(), "framedb:group:g", "tcam-1", 1).Err())
	fx.must(c.End(t.Context(), ids[1:2], nil))
	fx.await("g", "the first frame counts", func(s groupstore.GroupSource) bool { return s.PendingSince.UnixMilli() == 1 })
	fx.must(c.End(t.Context(), ids[:1], nil))
	fx.await("g", "the third frame counts", func(s groupstore.GroupSource) bool { return s.PendingSince.UnixMilli() > 1 })
	fx.awaitKeys("framedb:pending:*", 0)
}

// Redis comes back empty, and refuses the first attempts to join again.
func TestConsumerRetriesJoin(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	c := fx.join(wire.Consume{Sources: []string{"cam-1"}, Group: "g"})
	defer c.Close(false)
	_, err := fx.rdb.TxPipelined(t.Context(), func(p redis.Pipeliner) error {
		p.FlushAll(t.Context())
		return p.HSet(t.Context(), "framedb:group:g", "ending", 1).Err()
	})
	fx.must(err)
	testkit.Until(t, "a refusal", func() error {
		c.Take(t.Context(), Want{Frames: 1})
		if stats := fx.rdb.InfoMap(t.Context(), "errorstats"); stats.Item("Errorstats", "errorstat_ENDING") == "" {
			return fmt.Errorf("%v", stats)
		}
		return nil
	})
	fx.must(fx.rdb.Del(t.Context(), "framedb:group:g").Err())
	fx.await("g", "the consumer is back", func(s groupstore.GroupSource) bool { return s.Owner == c.self.ID })
	fx.put("cam-1", 1)
	if !fx.want(c, 1).Restarted {
		t.Error("the frame does not say that the group was lost")
	}
}

func TestDeadClusterDoesNotBlockOthers(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	fx := newFixture(t, "cam-1")
	remote := fx.addCluster("c2", "t1", 1)
	remote.mapSource("cam-2", withGroups)
	fx.clusterTimeout = timing.ClusterTimeout
	var c *Consumer
	testkit.Until(t, "a consumer", func() (err error) {
		c, _, err = fx.Open(t.Context(), wire.Consume{Consumer: "ABCDEFGHIJKLMNOP", Sources: []string{"cam-*"}, Group: "g", KeepLast: 100})
		return err
	})
	defer c.Close(false)
	for _, on := range []*fixture{fx, remote} {
		on.await("g", "it has joined", func(s groupstore.GroupSource) bool { return s.Owner != "" })
	}
	remote.put("cam-2", 100)
	_, held := fx.take(c, 1)
	remote.servers.Servers[0].Pause()
	fx.must(c.End(t.Context(), held, nil))
	for n := range 30 {
		fx.put("cam-1", n)
		fx.want(c, n)
	}
	remote.servers.Servers[0].Resume()
	remote.put("cam-2", 101)
	fx.want(c, 101)
}

// Dropped frames are reported even if the frame that carried their count lacks the size.
func TestDropsAreAlwaysReported(t *testing.T) {
	t.Parallel()
	const source = "pread" // with the letter of a counter before it, this is "spread"
	fx := newFixture(t, source)
	c := fx.join(wire.Consume{Sources: []string{source}, Group: "g", Size: "64x48"})
	defer c.Close(false)
	fx.put(source, 1, 2)
	if got, err := c.Take(t.Context(), Want{Frames: 1}); err != nil || len(got.List) > 0 {
		t.Fatalf("got %+v, %v", got, err)
	}
	fx.write(source, 1, 3)
	fx.runKeeper()
	if f := fx.want(c, 3); f.Dropped != 2 {
		t.Errorf("got %+v", f)
	}
	fx.join(c.spec).Close(false) // the group's settings are unchanged
}
