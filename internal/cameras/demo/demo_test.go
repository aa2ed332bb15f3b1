package demo

import (
	"bytes"
	"errors"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
)

func TestOptionsAreChecked(t *testing.T) {
	t.Parallel()
	for field, mutate := range map[string]func(*Options){
		"frames": func(o *Options) { o.Frames = 0 },
		"fps":    func(o *Options) { o.FPS = -1 },
		"input":  func(o *Options) { o.Input = "/none" },
		"":       func(o *Options) { o.Source = "a?b" },
	} {
		o := Defaults()
		mutate(&o)
		if err := o.validate(); !errors.Is(err, wire.ErrInvalidArgument) || wire.AsError(err).Field != field {
			t.Errorf("%s: %v", field, err)
		}
	}
}

func TestQuantilesAreComputed(t *testing.T) {
	t.Parallel()
	var d []time.Duration
	for i := range 200 {
		d = append(d, time.Duration(i+1))
	}
	for percent, want := range map[int]time.Duration{50: 100, 99: 198, 100: 200} {
		if got := quantile(d, percent); got != want {
			t.Errorf("p%d of 1..200 is %d", percent, got)
		}
	}
	if quantile(nil, 99) != 0 || quantile(d[:1], 50) != 1 {
		t.Error("few values")
	}
}

func TestRedeliveredFramesAreCountedOnce(t *testing.T) {
	t.Parallel()
	tally, at := newTally(), time.Now()
	for n := range uint64(2) {
		tally.add(Part{Role: RoleWriter}, event{Frame: n, At: at})
	}
	consumer := Part{Role: RoleConsumer, Group: groups[0]}
	for _, e := range []event{
		{Frame: 0, At: at.Add(-1), Deliveries: 1}, // before the writer had its answer
		{Frame: 0, At: at.Add(time.Hour), Deliveries: 2},
		{Frame: 1, At: at.Add(time.Hour), Deliveries: 2}, // the first consumer never got it
	} {
		tally.add(consumer, e)
	}
	g, delays, _ := tally.compare(groups[0])
	if want := (Group{Name: groups[0], Received: 2, Redelivered: 2}); g != want || len(delays) != 1 || delays[0] != 0 {
		t.Errorf("%+v, %v", g, delays)
	}
}

func TestSummaryReportsResults(t *testing.T) {
	t.Parallel()
	r := Report{Frames: 2, FramesPerSec: 25, BytesChecked: 10, LeftOver: 1,
		Groups:  []Group{{Name: "a", Received: 2, Redelivered: 1}, {Name: "b", Received: 1, Lost: 1}},
		FrameDB: Delay{P50: time.Millisecond, P99: 2 * time.Millisecond}, Redis: Delay{P50: 900 * time.Microsecond, P99: time.Millisecond}}
	var b bytes.Buffer
	r.Print(&b)
	want := `frames written     2, 25.0 a second
group a            2 received, 1 redelivered, 0 lost, 0 changed
group b            1 received, 0 redelivered, 1 lost, 0 changed
bytes checked      10
keys left over     1
write to consumer  p50 1ms, p99 2ms (plain Redis: p50 900µs, p99 1ms)
`
	if b.String() != want {
		t.Errorf("got\n%s", b.String())
	}
}
