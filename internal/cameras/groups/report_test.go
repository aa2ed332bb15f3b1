package groups

import (
	"crypto/rand"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/memory/framewrite"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/test/testkit"
)

// expectFrame waits for the consumer's next frame, which must have the given number.
func (fx *fixture) expectFrame(c *Consumer, number int) wire.ConsumedFrame {
	fx.t.Helper()
	got, err := c.Take(fx.t.Context(), Want{Frames: 1, Wait: time.Minute})
	if err != nil || len(got.List) != 1 {
		fx.t.Fatalf("waiting for frame %d: got %+v, %v", number, got, err)
	}
	defer got.Release()
	if n := fx.check(got.List[0]); n != number {
		fx.t.Fatalf("got frame %d, want %d", n, number)
	}
	return got.List[0].ConsumedFrame
}

// expectNoFrame checks that the consumer gets no frame now.
func (fx *fixture) expectNoFrame(c *Consumer) {
	fx.t.Helper()
	if got, err := c.Take(fx.t.Context(), Want{Frames: 8}); err != nil || len(got.List) > 0 {
		fx.t.Fatalf("got %+v, %v, want no frame", got, err)
	}
}

func (fx *fixture) nack(c *Consumer, f wire.ConsumedFrame) {
	fx.t.Helper()
	fx.must(c.End(fx.t.Context(), nil, []string{f.ID}))
}

func TestDropCountSurvivesRedelivery(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	c := fx.join(wire.Consume{Sources: []string{"cam-1"}, Group: "g"})
	defer c.Close(false)
	fx.put("cam-1", 1, 2, 3)
	first := fx.expectFrame(c, 3)
	fx.put("cam-1", 4)
	fx.nack(c, first) // frame 4 displaces it
	for range 3 {
		f := fx.expectFrame(c, 4)
		if fx.nack(c, f); f.Dropped != 3 {
			t.Errorf("delivery %d reports %d dropped frames, want 3", f.Deliveries, f.Dropped)
		}
	}
	fx.put("cam-1", 5)
	if f := fx.want(c, 5); f.Dropped != 4 {
		t.Errorf("after three drops and a failure, %d frames are reported", f.Dropped)
	}
	fx.put("cam-1", 6)
	if f := fx.want(c, 6); f.Dropped != 0 {
		t.Errorf("%d frames are reported twice", f.Dropped)
	}
}

func TestGroupRestartIsReportedUntilAcknowledged(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1", "cam-2")
	in := wire.Consume{Sources: []string{"cam-*"}, Group: "g", KeepLast: 10}
	returning := in
	returning.Resumed = true // and finds no group
	fx.join(returning).Close(false)
	c := fx.join(in)
	defer c.Close(false)
	for _, source := range []wire.SourceID{"cam-1", "cam-2"} {
		fx.put(source, 1, 2, 3)
		first, second := fx.expectFrame(c, 1), fx.expectFrame(c, 2)
		fx.nack(c, first)
		again := fx.want(c, 1)
		fx.nack(c, second)
		if rest := fx.want(c, 2); !first.Restarted || second.Restarted || !again.Restarted || rest.Restarted || fx.want(c, 3).Restarted {
			t.Errorf("%s: restarted is %v, %v, %v, %v", source, first.Restarted, second.Restarted, again.Restarted, rest.Restarted)
		}
	}
}

func TestGroupRestartPassesASkippedFrameWithinItsBatch(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1", "cam-2", "cam-3", "cam-4")
	c := fx.join(wire.Consume{Sources: []string{"cam-*"}, Group: "g", KeepLast: 10, Size: "8x8", Resumed: true})
	defer c.Close(false)
	for _, source := range []wire.SourceID{"cam-1", "cam-2", "cam-3", "cam-4"} {
		fx.put(source, 1, 2, 3)
	}

	// The first frame lacks its data, lacks the size, or has broken meta. That of cam-4 is whole.
	fx.must(fx.rdb.Del(t.Context(), frame("cam-1", 1).Data("8x8")).Err())
	for source, replacement := range map[wire.SourceID]string{"cam-2": " 4x4 ", "cam-3": " 8x8 - {"} {
		queue := groupstore.WaitingKey("g", source)
		entry := fx.rdb.LIndex(t.Context(), queue, 0).Val()
		fx.must(fx.rdb.LSet(t.Context(), queue, 0, strings.Replace(entry, " 8x8 ", replacement, 1)).Err())
	}
	c.largest = 1 // or the first fetch takes a single frame

	got := map[wire.SourceID]string{}
	for left := 9; left > 0; {
		batch, err := c.Take(t.Context(), Want{Frames: 12, Wait: time.Minute})
		if err != nil || len(batch.List) == 0 {
			t.Fatalf("got %v and %v, want %d more frames", got, err, left)
		}
		for _, f := range batch.List {
			got[f.Source] += fmt.Sprintf("%d:%v ", fx.check(f), f.Restarted)
		}
		left -= len(batch.List)
		batch.Release()
	}

	want := map[wire.SourceID]string{
		"cam-1": "2:true 3:false ", "cam-2": "2:true 3:false ", "cam-3": "2:true 3:false ", "cam-4": "1:true 2:false 3:false ",
	}
	if !maps.Equal(got, want) {
		t.Errorf("got the frames and restarts %v, want %v", got, want)
	}
}

func TestLiveBatchHasOneFrameOfEachSource(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1", "cam-2")
	c := fx.join(wire.Consume{Sources: []string{"cam-*"}, Group: "g"})
	defer c.Close(false)
	fx.put("cam-1", 1)
	batch := make(chan *Frames, 1)
	go func() {
		got, _ := c.Take(t.Context(), Want{Frames: 2, Wait: time.Minute, Linger: time.Minute})
		batch <- got
	}()
	fx.await("g", "the batch has begun", func(s groupstore.GroupSource) bool { return s.Pending == 1 })
	fx.put("cam-1", 2)
	fx.put("cam-2", 7)
	got := <-batch
	defer got.Release()
	if len(got.List) != 2 || fx.check(got.List[0]) != 1 || fx.check(got.List[1]) != 7 {
		t.Fatalf("got %+v", got.List)
	}
	fx.want(c, 2)
}

// Older writers check less, and anybody may write to Redis.
func TestUndeliverableFramesCountAsLost(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	c := fx.join(wire.Consume{Sources: []string{"cam-1"}, Group: "g", KeepLast: 10})
	defer c.Close(false)
	libraries, err := fx.rdb.Do(t.Context(), "FUNCTION", "LIST", "LIBRARYNAME", "framedb_groups_*").Result()
	fx.must(err)
	_, version, _ := strings.Cut(fmt.Sprint(libraries), "framedb_groups_")
	n := 0
	announce := func(time, sizes, rest string) func() {
		return func() {
			fx.write("cam-1", 1, n)
			fx.must(fx.rdb.FCall(t.Context(), "framedb_group_announce_"+strings.TrimRight(strings.Fields(version)[0], "]"), nil, frame("cam-1", n).String(), time, sizes, rest).Err())
		}
	}
	for desc, write := range map[string]func(){
		"a negative time":     announce("-1097262584", "8x8,64x48", " "),
		"a fractional time":   announce("1.5e12", "8x8,64x48", " "),
		"a distant time":      announce("999999999999999999", "8x8,64x48", " "),
		"no time":             announce("", "8x8,64x48", " "),
		"a size with a space": announce("0", "8x8,64x48,a b", " "),
		"broken meta":         announce("0", "8x8,64x48", " {"),
		"deep meta":           announce("0", "8x8,64x48", " "+strings.Repeat("[", 2000)+strings.Repeat("]", 2000)),
		"a binary format":     announce("0", "8x8,64x48", "\x00\x1b "),
		"no entry at all": func() {
			fx.put("cam-1", n)
			fx.must(fx.rdb.LSet(t.Context(), groupstore.WaitingKey("g", "cam-1"), 0, rand.Text()).Err())
			fx.must(fx.rdb.Decr(t.Context(), frame("cam-1", n).Count()).Err())
		},
		"too much data": func() {
			fx.put("cam-1", n)
			fx.must(fx.rdb.SetRange(t.Context(), frame("cam-1", n).Data("8x8"), wire.MaxFrame, "x").Err())
		},
	} {
		n += 2
		write()
		fx.put("cam-1", n+1)
		if f := fx.expectFrame(c, n+1); f.Dropped != 1 {
			t.Errorf("after %s, %d frames are reported", desc, f.Dropped)
		} else {
			fx.must(c.End(t.Context(), []string{f.ID}, nil))
		}
	}
	fx.await("g", "all are counted", func(s groupstore.GroupSource) bool { return s.Lost == 10 && s.Acknowledged == 10 && s.Pending == 0 })
	fx.awaitKeys("*cam-1[?]*", 2) // the history

	n += 2
	announce("0", "8x8,64x48", " \"K\xe4fer\"")()
	if f := fx.expectFrame(c, n); string(f.Meta) != "\"K\uFFFDfer\"" {
		t.Errorf("meta in Latin-1 arrives as %q", f.Meta)
	}
}

func TestLagDoesNotDependOnCaptureTime(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	c := fx.join(wire.Consume{Sources: []string{"cam-1"}, Group: "g"})
	defer c.Close(false)
	f, before := frame("cam-1", 1), time.Now().Add(-time.Second)
	for _, taken := range []time.Time{time.Unix(5, 0), time.Unix(0, 0)} {
		fx.must(fx.storeFrame(t.Context(), f, taken, framewrite.Options{}))
		if s, err := clusterpool.Groups(fx.cluster).GroupState(t.Context(), "g"); err != nil || s.Sources[0].Oldest.Before(before) {
			t.Errorf("got %+v, %v", s.Sources, err)
		}
		if got := fx.want(c, 1); !got.Time.Equal(taken) {
			t.Errorf("the time %v arrives as %v", taken, got.Time)
		}
	}
}

// The output buffer of a replica is not the groups' memory.
func TestStalledReplicaDropsNoFrames(t *testing.T) {
	t.Parallel()
	fx := newFixtureOf(t, 2, "cam-1")
	fx.servers.WaitSynced()
	c := fx.join(wire.Consume{Sources: []string{"cam-1"}, Group: "g", KeepLast: 10})
	defer c.Close(false)
	fx.put("cam-1", 1, 2, 3)
	fx.servers.Servers[1].Pause()
	defer fx.servers.Servers[1].Resume()
	fx.must(fx.rdb.ConfigSet(t.Context(), "maxmemory", "32mb").Err())
	for range 64 {
		fx.must(fx.rdb.Set(t.Context(), "traffic", make([]byte, 1<<20), 0).Err())
	}
	testkit.Until(t, "the buffer exceeds the limit", func() error {
		var used int
		if fmt.Sscan(fx.rdb.InfoMap(t.Context(), "memory").Item("Memory", "used_memory"), &used); used < 32<<20 {
			return fmt.Errorf("%d bytes are used", used)
		}
		return nil
	})
	if r, err := clusterpool.Groups(fx.cluster).Relieve(t.Context()); r.Frames > 0 || err != nil {
		t.Errorf("got %+v, %v", r, err)
	}
}
