package groupstore

import (
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/redismaster"
)

//go:embed times.lua
var timesScript string

const (
	fnNoteTimes redismaster.Function = "group_note_times"
	fnTimes     redismaster.Function = "group_times"
)

// Times collects how long the frames of each source took. Unlike quantiles, those of several
// consumers can be added.
type Times struct {
	since   time.Time
	sources map[wire.SourceID]*sourceTimes
}

type sourceTimes struct {
	Took    histogram `json:"t"`
	Age     histogram `json:"a"`
	Dropped int64     `json:"d,omitempty"`
}

func newSourceTimes() *sourceTimes { return &sourceTimes{Took: histogram{}, Age: histogram{}} }

// NewTimes returns an empty collection for the period that begins at since.
func NewTimes(since time.Time) Times { return Times{since: since} }

// Add adds an acknowledged frame.
func (t *Times) Add(d *Delivery, took, age time.Duration) {
	if t.sources == nil {
		t.sources = map[wire.SourceID]*sourceTimes{}
	}
	s := t.sources[d.Frame.Source()]
	if s == nil {
		s = newSourceTimes()
		t.sources[d.Frame.Source()] = s
	}
	s.Took.add(took)
	s.Age.add(age)
	s.Dropped += d.Dropped
}

// histogram counts durations by the logarithm of their microseconds.
type histogram map[int]int64

// bucketsPerDoubling makes a bucket 9 % wide.
const bucketsPerDoubling = 8

func (h histogram) add(d time.Duration) {
	h[int(math.Round(bucketsPerDoubling*math.Log2(float64(max(1, d.Microseconds())))))]++
}

func (h histogram) merge(other histogram) {
	for bucket, n := range other {
		h[bucket] += n
	}
}

func (h histogram) count() (all int64) {
	for _, n := range h {
		all += n
	}
	return all
}

// quantileMS returns the least duration that a fraction q of the durations do not exceed.
func (h histogram) quantileMS(q float64) float64 {
	rank := int64(math.Ceil(q * float64(h.count())))
	for _, bucket := range slices.Sorted(maps.Keys(h)) {
		if rank -= h[bucket]; rank <= 0 {
			return math.Round(math.Exp2(float64(bucket)/bucketsPerDoubling)) / 1000
		}
	}
	return 0
}

// NoteTimes adds to the times of a group. It sends nothing if t is empty.
//
// Errors: ErrOverloaded, ErrOutcomeUnknown.
func (st Store) NoteTimes(ctx context.Context, g wire.GroupName, t Times) error {
	if len(t.sources) == 0 {
		return nil
	}
	text, _ := json.Marshal(t.sources) // cannot fail
	_, err := st.master.Call(ctx, Library, fnNoteTimes, false, nil, []string{string(g), redismaster.Milliseconds(time.Since(t.since)), string(text)})
	return err
}

// LastMinute returns a group's times for the sources that have some.
func (st Store) LastMinute(ctx context.Context, g wire.GroupName) (map[wire.SourceID]*wire.GroupTimes, error) {
	reply, err := st.call(ctx, fnTimes, []string{string(g)})
	return summarize(redismaster.Strings(reply)), err
}

// summarize adds up reports. A source's rate is that of the period from its first report to its last.
func summarize(reports []string) map[wire.SourceID]*wire.GroupTimes {
	type total struct {
		*sourceTimes
		from, until int64
	}
	totals := map[wire.SourceID]*total{}
	for _, report := range reports {
		var from, until int64
		var sources map[wire.SourceID]sourceTimes
		f := strings.SplitN(report, " ", 3)
		if _, err := fmt.Sscan(report, &from, &until); err != nil || len(f) < 3 || json.Unmarshal([]byte(f[2]), &sources) != nil {
			continue
		}
		for source, s := range sources {
			if totals[source] == nil {
				totals[source] = &total{sourceTimes: newSourceTimes(), from: from}
			}
			t := totals[source]
			t.Took.merge(s.Took)
			t.Age.merge(s.Age)
			t.Dropped, t.from, t.until = t.Dropped+s.Dropped, min(t.from, from), until
		}
	}
	all := map[wire.SourceID]*wire.GroupTimes{}
	for source, t := range totals {
		all[source] = &wire.GroupTimes{
			FPS: math.Round(1e5*float64(t.Took.count())/float64(max(1, t.until-t.from))) / 100, Dropped: t.Dropped,
			MedianMS: t.Took.quantileMS(0.5), P99MS: t.Took.quantileMS(0.99), AgeMedianMS: t.Age.quantileMS(0.5), AgeP99MS: t.Age.quantileMS(0.99),
		}
	}
	return all
}
