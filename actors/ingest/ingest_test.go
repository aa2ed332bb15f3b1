package ingest

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/framewrite"
)

func TestFramesAreWrittenCompletely(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, nil)
	var fs []ingest.Frame
	for n := range 200 {
		fs = append(fs, frame(source, n))
	}
	for i, r := range fx.take(master, fs...) {
		if r.Frame != fs[i].Key.String() || r.Level != master || r.Duplicate {
			t.Errorf("frame %d: %+v", i, r)
		}
		if err := fx.checkStored(fs[i], "1"); err != nil {
			t.Error(err)
		}
	}
	fx.memoryIsReleased()
	if n := fx.metric("frames_total"); n != 200 {
		t.Errorf("metrics tell of %v frames", n)
	}
}

func TestSettingsSelectStoredData(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, nil)
	seven, two, none := int64(7), int64(2), int64(0)
	tagged := fx.target("rack-1")
	tagged.Sizes, tagged.RefCount = []string{"2x2"}, &two
	for i, c := range []struct {
		settings Settings
		own      *int64
		count    string
		sizes    []string
	}{
		{Settings{}, nil, "2", []string{"2x2"}},
		{Settings{RefCount: 7}, nil, "7", []string{"2x2"}},
		{Settings{Sizes: []string{"1x1", "2x2"}}, &seven, "7", []string{"1x1", "2x2"}},
		{Settings{TTL: 3_600_000}, nil, "2", []string{"2x2"}},
		{Settings{}, &none, "", nil},
	} {
		fx.routes.set(source, c.settings, tagged)
		f := frame(source, i)
		f.Count = c.own
		fx.take(ingest.Level{}, f)
		kept, err := fx.rdb().Keys(t.Context(), f.Key.String()+"__*").Result()
		if err != nil || len(kept) != len(c.sizes) {
			t.Errorf("case %d: %q, %v", i, kept, err)
		}
		if got := fx.rdb().Get(t.Context(), f.Key.Count()).Val(); got != c.count {
			t.Errorf("case %d: count %q", i, got)
		}
		if ttl := fx.rdb().PTTL(t.Context(), f.Key.Count()).Val(); (ttl > 0) != (c.settings.TTL > 0) {
			t.Errorf("case %d: lives for %v", i, ttl)
		}
	}
}

func TestInvalidFrameFailsAlone(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, nil)
	less := int64(-1)
	bad := map[string]func(*ingest.Frame){
		"frame":  func(f *ingest.Frame) { f.Key = wire.NewFrameKey("cam-2", 1, 1, 1) },
		"count":  func(f *ingest.Frame) { f.Count = &less },
		"sizes":  func(f *ingest.Frame) { f.Sizes[0].Data = nil },
		"ttl_ms": func(f *ingest.Frame) { f.TTL = -1 },
	}
	n := 0
	for field, mutate := range bad {
		fs := []ingest.Frame{frame(source, n), frame(source, n+1), frame(source, n+2)}
		n += 3
		mutate(&fs[1])
		results, err := fx.service.Ingest(t.Context(), source, fs, Options{})
		if err != nil || results[0].Error != nil || results[2].Error != nil || results[1].Error == nil || results[1].Error.Field != field {
			t.Fatalf("%s: %+v, %v", field, results, err)
		}
		for _, i := range []int{0, 2} {
			if err := fx.checkStored(fs[i], "1"); err != nil {
				t.Error(err)
			}
		}
	}
	missing := frame(source, n)
	missing.Sizes = missing.Sizes[:1]
	fx.routes.set(source, Settings{Sizes: []string{"2x2"}}, fx.target("rack-1"))
	results, err := fx.service.Ingest(t.Context(), source, []ingest.Frame{missing}, Options{})
	if err != nil || results[0].Error == nil || results[0].Error.Field != "sizes" {
		t.Errorf("a size that is not given: %+v, %v", results, err)
	}
	if _, err := fx.service.Ingest(t.Context(), "nobody", []ingest.Frame{frame("nobody", 1)}, Options{}); !errors.Is(err, wire.ErrNotFound) {
		t.Errorf("an unknown source: %v", err)
	}
	if _, err := fx.service.Ingest(t.Context(), "a?b", nil, Options{}); !isCode(err, wire.CodeInvalidArgument) {
		t.Errorf("a source that is none: %v", err)
	}
	if _, err := fx.service.Ingest(t.Context(), source, nil, Options{Level: ingest.Level{Promise: "gold"}}); !isCode(err, wire.CodeInvalidArgument) {
		t.Errorf("a level that is none: %v", err)
	}
	if results, err := fx.service.Ingest(t.Context(), source, nil, Options{}); err != nil || len(results) != 0 {
		t.Errorf("no frames: %v, %v", results, err)
	}
	fx.memoryIsReleased()
}

func TestRetryStoresFrameAndCountOnce(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, nil)
	f := frame(source, 1)
	fx.take(master, f)
	// It is read and counted down; then the producer, who got no reply, repeats.
	if _, err := fx.cluster.Decrement(t.Context(), "", []wire.Decrement{{Key: f.Key.Count(), By: 1, Sizes: []string{"1x1", "2x2"}}}); err != nil {
		t.Fatal(err)
	}
	for _, level := range []ingest.Level{master, durable, received} {
		if r := fx.take(level, f)[0]; level == master && !r.Duplicate {
			t.Errorf("%s: %+v", level, r)
		}
		fx.idle()
	}
	if n := fx.rdb().Exists(t.Context(), f.Key.Count(), f.Key.Data("1x1")).Val(); n != 0 {
		t.Error("a retry brought a frame back that was counted down")
	}
	twice := fx.take(master, frame(source, 2), frame(source, 2))
	if twice[0].Duplicate || !twice[1].Duplicate {
		t.Errorf("twice in a batch: %+v", twice)
	}
}

func TestFramesWithoutAKeyAreNumbered(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, nil)
	unnamed := func(id wire.RequestID, data string) ingest.Frame {
		return ingest.Frame{ID: id, Sizes: []ingest.Size{{Name: "1x1", Data: []byte(data)}}}
	}
	first := fx.take(master, unnamed("", "a"), unnamed("", "a"), unnamed("x", "a"), unnamed("y", "a"))
	again := fx.take(master, unnamed("x", "a"), unnamed("x", "b"), unnamed("", "a"))
	seen := map[string]bool{}
	for _, r := range append(first, again[1:]...) {
		k, ok := wire.ParseFrame(r.Frame)
		if !ok || k.Source() != source || seen[r.Frame] || r.Duplicate {
			t.Errorf("%+v", r)
		}
		seen[r.Frame] = true
	}
	if again[0].Frame != first[2].Frame || !again[0].Duplicate {
		t.Errorf("a retry: %+v, want the key %s", again[0], first[2].Frame)
	}
	fx.stop()
	fx.start()
	later := fx.take(master, unnamed("x", "a"), unnamed("", "a"))
	if later[0].Frame != first[2].Frame || !later[0].Duplicate || seen[later[1].Frame] {
		t.Errorf("after a restart: %+v", later)
	}
	if tokens := fx.rdb().Keys(t.Context(), framewrite.FrameTokenPrefix+"*").Val(); len(tokens) != 3 {
		t.Errorf("%d token keys, want one for each of the 3 frames with an ID", len(tokens))
	}
}

func TestConcurrentProducersKeepSourceOrder(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, nil)
	g := &gatedDestination{Destination: fx.memory}
	var producers sync.WaitGroup
	for i := range 8 {
		s := wire.SourceID(fmt.Sprint("cam-", i))
		target := fx.target("rack-1")
		target.Destination = g
		fx.routes.set(s, Settings{}, target)
		producers.Go(func() {
			for n := range 50 {
				level := []ingest.Level{received, master, durable}[(n/10+i)%3]
				if r, err := fx.service.Ingest(t.Context(), s, []ingest.Frame{frame(s, n)}, Options{Level: level}); err != nil || r[0].Error != nil {
					t.Errorf("%+v, %v", r, err)
				}
			}
		})
	}
	producers.Wait()
	fx.eventually("all is written", func() error {
		if st := fx.service.Status(); st.SpoolFrames > 0 || st.MemoryBytes > 0 || st.Spooling > 0 {
			return fmt.Errorf("%+v", st)
		}
		return nil
	})
	next := map[wire.SourceID]uint64{}
	for _, f := range g.order() {
		k, _ := wire.ParseFrame(f)
		if k.Number != next[k.Source()] {
			t.Errorf("%s came when %d was due", f, next[k.Source()])
		}
		next[k.Source()] = k.Number + 1
	}
	if len(next) != 8 || len(g.order()) != 400 {
		t.Errorf("%d frames of %d sources", len(g.order()), len(next))
	}
	fx.nothingDropped()
}

func TestReceivedLevelAcknowledgesBeforeWrite(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, nil)
	g := &gatedDestination{Destination: fx.memory, closed: make(chan struct{})}
	target := fx.target("rack-1")
	target.Destination = g
	fx.routes.set(source, Settings{}, target)
	if r := fx.take(received, frame(source, 1))[0]; r.Level != received {
		t.Errorf("%+v", r)
	}
	if err := fx.checkStored(frame(source, 1), "1"); err == nil {
		t.Error("it is written before the FrameDB answers")
	}
	g.set(func() { close(g.closed); g.closed = nil })
	fx.eventually("it is written", func() error { return fx.checkStored(frame(source, 1), "1") })
}

func TestIngestOutcomeIsUnknownAfterDeadline(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, func(c *Config) { c.SpillAfter = time.Hour })
	g := &gatedDestination{Destination: fx.memory, closed: make(chan struct{})}
	target := fx.target("rack-1")
	target.Destination = g
	fx.routes.set(source, Settings{}, target)
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	r, err := fx.service.Ingest(ctx, source, []ingest.Frame{frame(source, 1)}, Options{})
	if !errors.Is(err, context.DeadlineExceeded) || !errors.Is(r[0].Error, wire.ErrOutcomeUnknown) {
		t.Errorf("%+v, %v", r, err)
	}
	g.set(func() { close(g.closed); g.closed = nil })
	fx.take(master, frame(source, 1))
	if err := fx.checkStored(frame(source, 1), "1"); err != nil {
		t.Error(err)
	}
}

func TestFramesExpireInSpool(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, nil)
	fx.redis.Servers[0].Kill()
	short, long := frame(source, 1), frame(source, 2)
	short.TTL, long.TTL = time.Millisecond, time.Hour
	fx.take(master, short, long)
	failed := fx.metric("retries_total")
	fx.eventually("the spool is read several times", func() error {
		if n := fx.metric("retries_total") - failed; n < 3 {
			return fmt.Errorf("%v writes have failed", n)
		}
		return nil
	})
	fx.redis.Servers[0].Restart()
	fx.idle()
	if err := fx.checkStored(long, "1"); err != nil {
		t.Error(err)
	}
	if n := fx.metric("expired_frames_total"); n != 1 {
		t.Errorf("%v frames have expired", n)
	}
}

func TestRefusedFrameDoesNotBlockOthers(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, nil)
	picky := rejectingDestination{fx.memory, frame(source, 3).Key.String()}
	target := fx.target("rack-1")
	target.Destination = picky
	fx.routes.set(source, Settings{Linger: 50}, target)
	var fs []ingest.Frame
	for n := range 6 {
		fs = append(fs, frame(source, n))
	}
	results, err := fx.service.Ingest(t.Context(), source, fs, Options{})
	if err != nil {
		t.Fatal(err)
	}
	for n, r := range results {
		if n == 3 && !isCode(r.Error, wire.CodeTooLarge) || n != 3 && (r.Error != nil || fx.checkStored(fs[n], "1") != nil) {
			t.Errorf("frame %d: %+v", n, r)
		}
	}
}

// rejectingDestination refuses one frame for good.
type rejectingDestination struct {
	Destination
	bad string
}

func (p rejectingDestination) Store(ctx context.Context, batch frames.Lane, opts frames.PutOptions) ([]frames.Stored, error) {
	for _, f := range batch.Frames {
		if f.Frame == p.bad {
			return nil, wire.Errorf(wire.CodeTooLarge, "%s is not wanted", f.Frame)
		}
	}
	return p.Destination.Store(ctx, batch, opts)
}

// discard is a destination that needs no I/O, for tests with a fake clock.
type discard struct{}

func (discard) Store(_ context.Context, batch frames.Lane, _ frames.PutOptions) ([]frames.Stored, error) {
	return make([]frames.Stored, len(batch.Frames)), nil
}

func TestWritesAreBatchedAndLinger(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fx := &fixture{t: t, routes: &routes{}}
		fx.cfg = Config{Router: fx.routes, SpoolDir: t.TempDir(), SpillAfter: 2 * time.Second}
		fx.start()
		g := &gatedDestination{Destination: discard{}}
		target := Target{Name: OfTag("rack-1"), Destination: g}
		fx.routes.set(source, Settings{Linger: wire.MaxLinger, BatchFrames: 10}, target)
		for n := range 20 {
			fx.take(received, frame(source, n))
		}
		if synctest.Wait(); g.writes != 2 {
			t.Errorf("20 frames took %d writes of 10", g.writes)
		}
		// Lingering for longer than SpillAfter does not spool a frame.
		fx.routes.set(source, Settings{Linger: 3000}, target)
		start := time.Now()
		r := fx.take(master, frame(source, 20))[0]
		if elapsed := time.Since(start); elapsed != 3*time.Second || r.Level != master {
			t.Errorf("one frame lingered for %v: %+v", elapsed, r)
		}
	})
}

func TestStoredSettingsAreCapped(t *testing.T) {
	t.Parallel()
	s := Settings{TTL: 1 << 50, Linger: 1 << 50, BatchFrames: 5000, Ack: "durable"}
	if s.ttl() != ingest.MaxTTL || s.linger() != 10*time.Second || s.batchFrames() != wire.MaxBatchFrames || s.level(ingest.Level{}) != durable {
		t.Error(s.ttl(), s.linger(), s.batchFrames(), s.level(ingest.Level{}))
	}
}
