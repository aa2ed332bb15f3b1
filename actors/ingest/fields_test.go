package ingest

import (
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/test/testkit"
)

// withGroups gives the source groups and a history of 100 frames. It returns the gate in
// front of the cluster.
func (fx *fixture) withGroups() *gatedDestination {
	fx.t.Helper()
	if err := clusterpool.Groups(fx.cluster).SetHistory(fx.t.Context(), source, 100); err != nil {
		fx.t.Fatal(err)
	}
	g := &gatedDestination{Destination: fx.memory}
	fx.routes.set(source, Settings{}, Target{Name: OfTag("rack-1"), NodeTag: "rack-1", Groups: true, Destination: g})
	return g
}

// announced returns the source's history.
func (fx *fixture) announced() (all []groupstore.Delivery) {
	fx.t.Helper()
	for _, text := range fx.rdb().LRange(fx.t.Context(), "framedb:waiting::"+string(source), 0, -1).Val() {
		d, err := groupstore.ParseEntry(text)
		if err != nil {
			fx.t.Fatal(err)
		}
		all = append(all, d)
	}
	return all
}

func frameWithMeta(n int) ingest.Frame {
	f := frame(source, n)
	f.Time, f.Format, f.Meta = time.UnixMilli(1_700_000_000_123), "gray", `{"street": "<Straße>"}`
	return f
}

func TestTimeFormatAndMetaSurviveSpoolAndRestart(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, nil)
	g := fx.withGroups()
	fx.take(master, frameWithMeta(0))
	g.set(func() { g.refuse = wire.Errorf(wire.CodeUnavailable, "down") })
	fx.take(master, frameWithMeta(1))
	arrival := time.UnixMilli(1_600_000_000_456)
	if r, err := fx.service.Ingest(t.Context(), source, []ingest.Frame{frame(source, 2)}, Options{arrivals: &[]time.Time{arrival}}); err != nil || r[0].Level != durable {
		t.Fatalf("%+v, %v", r, err)
	}
	before := time.Now().Truncate(time.Millisecond)
	fx.take(master, frame(source, 3))
	after := time.Now()
	fx.stop()
	g.set(func() { g.refuse = nil })
	fx.start()
	fx.eventually("the spool is drained", func() error { return fx.rdb().Get(t.Context(), frame(source, 3).Key.Count()).Err() })

	got := fx.announced()
	if len(got) != 4 {
		t.Fatalf("announced: %+v", got)
	}
	for n, d := range got[:2] {
		want := frameWithMeta(n)
		if !d.Time.Equal(want.Time) || d.Format != want.Format || string(d.Meta) != want.Meta {
			t.Errorf("frame %d: %+v", n, d)
		}
		batch, format, err := fx.cluster.GetWithFormat(t.Context(), want.Key.Data("1x1"))
		if err != nil || format != "gray" {
			t.Fatalf("a reader of frame %d gets the format %q, %v", n, format, err)
		}
		batch.Release()
	}
	if !got[2].Time.Equal(arrival) || got[3].Time.Before(before) || got[3].Time.After(after) {
		t.Errorf("the default times are %v and %v, want %v and %v to %v", got[2].Time, got[3].Time, arrival, before, after)
	}
}

func TestUndeliverableFieldsAreRefused(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, nil)
	for _, c := range []struct {
		field  string
		code   wire.Code
		change func(*ingest.Frame)
	}{
		{"meta", wire.CodeConflict, func(f *ingest.Frame) { f.Meta = "1" }}, // the source has no groups
		{"meta", wire.CodeInvalidArgument, func(f *ingest.Frame) { f.Meta = "{" }},
		{"time", wire.CodeInvalidArgument, func(f *ingest.Frame) { f.Time = time.Unix(-1, 0) }},
		{"format", wire.CodeInvalidArgument, func(f *ingest.Frame) { f.Format = "a b" }},
		{"format", wire.CodeInvalidArgument, func(f *ingest.Frame) { f.Format, f.TTL = "gray", time.Hour }},
	} {
		f := frame(source, 1)
		c.change(&f)
		r, err := fx.service.Ingest(t.Context(), source, []ingest.Frame{f}, Options{})
		if err != nil || r[0].Error == nil || r[0].Error.Code != c.code || r[0].Error.Field != c.field {
			t.Errorf("want %s in %s, got %+v, %v", c.code, c.field, r, err)
		}
	}
	if keys := fx.rdb().Keys(t.Context(), "*cam-1*").Val(); len(keys) > 0 {
		t.Errorf("stored: %q", keys)
	}
}

func TestNoSpoolFailsWhenTargetIsDownOrSlow(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, nil)
	g := fx.withGroups()
	send := func(n int) <-chan ingest.Result {
		result := make(chan ingest.Result, 1)
		go func() {
			r, err := fx.service.Ingest(t.Context(), source, []ingest.Frame{frame(source, n)}, Options{Level: ingest.Level{Promise: ingest.Durable, NoSpool: true}})
			if err != nil {
				r = []ingest.Result{{Error: wire.AsError(err)}}
			}
			result <- r[0]
		}()
		return result
	}
	fails := func(r ingest.Result, code wire.Code) {
		t.Helper()
		if r.Error == nil || r.Error.Code != code {
			t.Errorf("want %s, got %+v", code, r)
		}
	}
	g.set(func() { g.refuse = wire.Errorf(wire.CodeUnavailable, "down") })
	fails(<-send(0), wire.CodeOutcomeUnknown)

	open := make(chan struct{})
	g.set(func() { g.refuse, g.closed = nil, open })
	p := fx.service.partition(partitionKey{source, OfTag("rack-1")})
	await := func(inFlight, queued int) {
		fx.eventually("the frames wait", func() error {
			p.mu.Lock()
			defer p.mu.Unlock()
			if p.spooling || len(p.inFlight) != inFlight || len(p.queue) != queued {
				return wire.Errorf(wire.CodeUnavailable, "%d in flight, %d queued", len(p.inFlight), len(p.queue))
			}
			return nil
		})
	}
	await(0, 0)
	first := send(1)
	await(1, 0)
	second := send(2)
	await(1, 1)
	p.tooSlow()
	fails(<-second, wire.CodeUnavailable)
	fails(<-send(3), wire.CodeUnavailable)
	close(open)
	if r := <-first; r.Error != nil || r.Level != master {
		t.Errorf("the frame in flight: %+v", r)
	}
	await(0, 0)
	if r := <-send(4); r.Error != nil {
		t.Errorf("after the outage: %v", r.Error)
	}
	if n, got := fx.metric("spooled_frames_total"), fx.announced(); n != 0 || len(got) != 2 {
		t.Errorf("%v frames were spooled; announced: %+v", n, got)
	}
	fx.memoryIsReleased()
}

// The stream's second frame arrives when the target has recovered.
func TestNoSpoolKeepsOrderAfterFailure(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	fx := newFixture(t, nil)
	g := fx.withGroups()
	g.set(func() { g.refuse = wire.Errorf(wire.CodeOverloaded, "full") })
	var results []ingest.Result
	take := fx.service.ingestTo(t.Context(), source, ingest.Level{NoSpool: true}, func(r ingest.Result) error {
		results = append(results, r)
		return nil
	})
	for n := range 2 {
		if err := take([]streamItem{{frame: frame(source, n)}}); err != nil || results[n].Error == nil || isPermanent(results[n].Error) {
			t.Fatalf("%+v, %v", results, err)
		}
		g.set(func() { g.refuse = nil })
		fx.spoolingEnds()
	}
	if got := fx.announced(); len(got) > 0 {
		t.Errorf("announced: %+v", got)
	}
}

func TestStoreReturnsMarksOnlyForCurrentData(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, nil)
	fx.withGroups()
	lane := frames.Lane{}
	for i, n := range []int{1, 2, 2, 1} { // a frame, one that is overwritten, and a duplicate
		e := entryOf(n)
		e.TTL, e.Token = 0, frames.FrameToken{byte(i % 3)}
		f := e.laneFrame(&Target{Groups: true})
		f.WantMark = true
		lane.Frames = append(lane.Frames, f)
	}
	stored, err := fx.memory.Store(t.Context(), lane, frames.PutOptions{})
	if err != nil {
		t.Fatal(err)
	}
	got, history := make([]string, len(stored)), fx.announced()
	for i, s := range stored {
		got[i] = strconv.FormatInt(s.Mark, 10)
	}
	if want := []string{string(history[0].Mark), "0", string(history[1].Mark), "0"}; !slices.Equal(got, want) {
		t.Errorf("the marks are %q, want %q", got, want)
	}
}
