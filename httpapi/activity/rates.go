package activity

import (
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
)

const (
	// rateStep is the minimum time between two rate points.
	rateStep = 10 * time.Second
	// ratesKept is how long rate points are kept.
	ratesKept = 15 * time.Minute
)

// RatePoint holds the per-second rates of the interval that ends at Until.
type RatePoint struct {
	Until    time.Time `json:"until"`
	Duration int64     `json:"duration_ms"`
	Frames   float64   `json:"frames"`
	Bytes    float64   `json:"bytes"`
	// Acknowledged counts frames once for each consumer group.
	Acknowledged float64 `json:"acknowledged"`
}

// Rates holds the recent rate points. They are differences of the sources' and groups'
// counters between two samples, so they cost nothing while nobody requests them.
type Rates struct {
	mu     sync.Mutex
	points []RatePoint                // guarded by mu
	last   map[wire.ClusterName]tally // guarded by mu
	at     time.Time                  // guarded by mu: when last was recorded
}

// tally records the progress of a cluster's sources and groups.
type tally struct {
	frames       map[wire.SourceID]int64
	acknowledged map[groupSource]int64
}

type groupSource struct {
	group  wire.GroupName
	source wire.SourceID
}

func tallyOf(a *Sample) tally {
	t := tally{map[wire.SourceID]int64{}, map[groupSource]int64{}}
	for source, newest := range a.Sources {
		t.frames[source] = newest.Total
	}
	for name, g := range a.groups {
		for _, s := range g.Sources {
			t.acknowledged[groupSource{name, s.Source}] = s.Acknowledged
		}
	}
	return t
}

// Add records the current samples and returns the recent points.
func (r *Rates) Add(now time.Time, samples map[wire.ClusterName]Sample) []RatePoint {
	r.mu.Lock()
	defer r.mu.Unlock()
	passed := now.Sub(r.at)
	if passed >= rateStep {
		next, moved := map[wire.ClusterName]tally{}, RatePoint{Until: now, Duration: passed.Milliseconds()}
		for name, a := range samples {
			next[name] = tallyOf(&a)
			moved.count(r.last[name], next[name], &a, passed.Seconds())
		}
		if r.last != nil {
			r.points = append(r.points, moved)
		}
		r.last, r.at = next, now
	}
	for len(r.points) > 0 && now.Sub(r.points[0].Until) > ratesKept {
		r.points = r.points[1:]
	}
	return append([]RatePoint{}, r.points...)
}

// count adds one cluster's progress. It skips a source or group that has restarted since
// the previous sample.
func (p *RatePoint) count(before, now tally, a *Sample, seconds float64) {
	for source, total := range now.frames {
		previous, found := before.frames[source]
		if !found || previous > total {
			continue
		}
		n := float64(total-previous) / seconds
		newest := a.Sources[source]
		p.Frames += n
		p.Bytes += n * float64(newest.bytes())
	}
	for key, n := range now.acknowledged {
		if previous, found := before.acknowledged[key]; found && n > previous {
			p.Acknowledged += float64(n-previous) / seconds
		}
	}
}
