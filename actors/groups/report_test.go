package groups

import (
	"crypto/rand"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/testkit/polltest"
)

// one waits for the consumer's next frame, which must have the given number.
func (b *fixture) one(c *Consumer, number int) wire.ConsumedFrame {
	b.t.Helper()
	got, err := c.Take(b.t.Context(), Want{Frames: 1, Wait: time.Minute})
	if err != nil || len(got.List) != 1 {
		b.t.Fatalf("waiting for frame %d: got %+v, %v", number, got, err)
	}
	defer got.Release()
	if n := b.check(got.List[0]); n != number {
		b.t.Fatalf("got frame %d, want %d", n, number)
	}
	return got.List[0].ConsumedFrame
}

// none checks that the consumer gets no frame now.
func (b *fixture) none(c *Consumer) {
	b.t.Helper()
	if got, err := c.Take(b.t.Context(), Want{Frames: 8}); err != nil || len(got.List) > 0 {
		b.t.Fatalf("got %+v, %v, want no frame", got, err)
	}
}

func (b *fixture) nack(c *Consumer, f wire.ConsumedFrame) {
	b.t.Helper()
	b.must(c.End(b.t.Context(), nil, []string{f.ID}))
}

func TestReportOutlivesAReturnedFrame(t *testing.T) {
	t.Parallel()
	b := newFixture(t, "cam-1")
	c := b.join(wire.Consume{Sources: []string{"cam-1"}, Group: "g"})
	defer c.Close(false)
	b.put("cam-1", 1, 2, 3)
	first := b.one(c, 3)
	b.put("cam-1", 4)
	b.nack(c, first) // frame 4 displaces it
	for range 3 {
		f := b.one(c, 4)
		if b.nack(c, f); f.Dropped != 3 {
			t.Errorf("delivery %d reports %d dropped frames, want 3", f.Deliveries, f.Dropped)
		}
	}
	b.put("cam-1", 5)
	if f := b.want(c, 5); f.Dropped != 4 {
		t.Errorf("after three drops and a failure, %d frames are reported", f.Dropped)
	}
	b.put("cam-1", 6)
	if f := b.want(c, 6); f.Dropped != 0 {
		t.Errorf("%d frames are reported twice", f.Dropped)
	}
}

func TestRestartIsReportedUntilAcknowledged(t *testing.T) {
	t.Parallel()
	b := newFixture(t, "cam-1", "cam-2")
	in := wire.Consume{Sources: []string{"cam-*"}, Group: "g", KeepLast: 10}
	returning := in
	returning.Resumed = true // and finds no group
	b.join(returning).Close(false)
	c := b.join(in)
	defer c.Close(false)
	for _, source := range []wire.SourceID{"cam-1", "cam-2"} {
		b.put(source, 1, 2, 3)
		first, second := b.one(c, 1), b.one(c, 2)
		b.nack(c, first)
		again := b.want(c, 1)
		b.nack(c, second)
		if rest := b.want(c, 2); !first.Restarted || second.Restarted || !again.Restarted || rest.Restarted || b.want(c, 3).Restarted {
			t.Errorf("%s: restarted is %v, %v, %v, %v", source, first.Restarted, second.Restarted, again.Restarted, rest.Restarted)
		}
	}
}

func TestLiveBatchHasOneFrameOfEachSource(t *testing.T) {
	t.Parallel()
	b := newFixture(t, "cam-1", "cam-2")
	c := b.join(wire.Consume{Sources: []string{"cam-*"}, Group: "g"})
	defer c.Close(false)
	b.put("cam-1", 1)
	batch := make(chan *Frames, 1)
	go func() {
		got, _ := c.Take(t.Context(), Want{Frames: 2, Wait: time.Minute, Linger: time.Minute})
		batch <- got
	}()
	b.await("g", "the batch has begun", func(s frames.GroupSource) bool { return s.Pending == 1 })
	b.put("cam-1", 2)
	b.put("cam-2", 7)
	got := <-batch
	defer got.Release()
	if len(got.List) != 2 || b.check(got.List[0]) != 1 || b.check(got.List[1]) != 7 {
		t.Fatalf("got %+v", got.List)
	}
	b.want(c, 2)
}

// Older writers check less, and anybody may write to Redis.
func TestUndeliverableFramesCountAsLost(t *testing.T) {
	t.Parallel()
	b := newFixture(t, "cam-1")
	c := b.join(wire.Consume{Sources: []string{"cam-1"}, Group: "g", KeepLast: 10})
	defer c.Close(false)
	libraries, err := b.rdb.Do(t.Context(), "FUNCTION", "LIST", "LIBRARYNAME", "framedb_groups_*").Result()
	b.must(err)
	_, version, _ := strings.Cut(fmt.Sprint(libraries), "framedb_groups_")
	n := 0
	announce := func(time, sizes, rest string) func() {
		return func() {
			b.write("cam-1", 1, n)
			b.must(b.rdb.FCall(t.Context(), "framedb_group_announce_"+strings.TrimRight(strings.Fields(version)[0], "]"), nil, frame("cam-1", n).String(), time, sizes, rest).Err())
		}
	}
	for what, write := range map[string]func(){
		"a negative time":     announce("-1097262584", "8x8,64x48", " "),
		"a fractional time":   announce("1.5e12", "8x8,64x48", " "),
		"a distant time":      announce("999999999999999999", "8x8,64x48", " "),
		"no time":             announce("", "8x8,64x48", " "),
		"a size with a space": announce("0", "8x8,64x48,a b", " "),
		"broken meta":         announce("0", "8x8,64x48", " {"),
		"deep meta":           announce("0", "8x8,64x48", " "+strings.Repeat("[", 2000)+strings.Repeat("]", 2000)),
		"a binary format":     announce("0", "8x8,64x48", "\x00\x1b "),
		"no entry at all": func() {
			b.put("cam-1", n)
			b.must(b.rdb.LSet(t.Context(), frames.WaitingKey("g", "cam-1"), 0, rand.Text()).Err())
			b.must(b.rdb.Decr(t.Context(), frame("cam-1", n).Count()).Err())
		},
		"too much data": func() {
			b.put("cam-1", n)
			b.must(b.rdb.SetRange(t.Context(), frame("cam-1", n).Data("8x8"), wire.MaxFrame, "x").Err())
		},
	} {
		n += 2
		write()
		b.put("cam-1", n+1)
		if f := b.one(c, n+1); f.Dropped != 1 {
			t.Errorf("after %s, %d frames are reported", what, f.Dropped)
		} else {
			b.must(c.End(t.Context(), []string{f.ID}, nil))
		}
	}
	b.await("g", "all are counted", func(s frames.GroupSource) bool { return s.Lost == 10 && s.Acknowledged == 10 && s.Pending == 0 })
	b.awaitKeys("*cam-1[?]*", 2) // the history

	n += 2
	announce("0", "8x8,64x48", " \"K\xe4fer\"")()
	if f := b.one(c, n); string(f.Meta) != "\"K\uFFFDfer\"" {
		t.Errorf("meta in Latin-1 arrives as %q", f.Meta)
	}
}

func TestLagIgnoresTheWritersTime(t *testing.T) {
	t.Parallel()
	b := newFixture(t, "cam-1")
	c := b.join(wire.Consume{Sources: []string{"cam-1"}, Group: "g"})
	defer c.Close(false)
	f, before := frame("cam-1", 1), time.Now().Add(-time.Second)
	pairs := []frames.Pair{{Key: f.Data("8x8"), Value: []byte("data " + f.String())}, {Key: f.Count(), Value: []byte("1")}}
	for _, taken := range []time.Time{time.Unix(5, 0), time.Unix(0, 0)} {
		b.must(b.cluster.PutFrame(t.Context(), f, pairs, frames.PutOptions{Time: taken}, true))
		if s, err := b.cluster.GroupState(t.Context(), "g"); err != nil || s.Sources[0].Oldest.Before(before) {
			t.Errorf("got %+v, %v", s.Sources, err)
		}
		if got := b.want(c, 1); !got.Time.Equal(taken) {
			t.Errorf("the time %v arrives as %v", taken, got.Time)
		}
	}
}

// The output buffer of a replica is not the groups' memory.
func TestStalledReplicaDropsNoFrames(t *testing.T) {
	t.Parallel()
	b := newBedOf(t, 2, "cam-1")
	b.servers.WaitSynced()
	c := b.join(wire.Consume{Sources: []string{"cam-1"}, Group: "g", KeepLast: 10})
	defer c.Close(false)
	b.put("cam-1", 1, 2, 3)
	b.servers.Servers[1].Pause()
	defer b.servers.Servers[1].Resume()
	b.must(b.rdb.ConfigSet(t.Context(), "maxmemory", "32mb").Err())
	for range 64 {
		b.must(b.rdb.Set(t.Context(), "traffic", make([]byte, 1<<20), 0).Err())
	}
	polltest.Until(t, "the buffer exceeds the limit", func() error {
		var used int
		if fmt.Sscan(b.rdb.InfoMap(t.Context(), "memory").Item("Memory", "used_memory"), &used); used < 32<<20 {
			return fmt.Errorf("%d bytes are used", used)
		}
		return nil
	})
	if r, err := b.cluster.Relieve(t.Context()); r.Frames > 0 || err != nil {
		t.Errorf("got %+v, %v", r, err)
	}
}
