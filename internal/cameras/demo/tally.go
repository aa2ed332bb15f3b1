package demo

import (
	"bytes"
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// tally records the frames written and received on one path: FrameDB or plain Redis.
type tally struct {
	written map[uint64]event
	groups  map[wire.GroupName]map[uint64][]event // the deliveries of each frame
}

func newTally() *tally {
	t := &tally{written: map[uint64]event{}, groups: map[wire.GroupName]map[uint64][]event{}}
	for _, g := range groups {
		t.groups[g] = map[uint64][]event{}
	}
	return t
}

func (t *tally) add(by Part, e event) {
	if by.Role == RoleWriter {
		t.written[e.Frame] = e
	} else {
		t.groups[by.Group][e.Frame] = append(t.groups[by.Group][e.Frame], e)
	}
}

// received returns the number of distinct frames received, summed over all groups.
func (t *tally) received() int {
	n := 0
	for _, g := range t.groups {
		n += len(g)
	}
	return n
}

// complete reports whether each group has received every frame.
func (t *tally) complete() bool { return t.received() >= len(groups)*len(t.written) }

// Group is the result for one consumer group.
type Group struct {
	Name wire.GroupName `json:"group"`
	// Received counts distinct frames. Redelivered counts the deliveries that were repeated
	// because the consumer holding the frame was killed.
	Received    int `json:"received"`
	Redelivered int `json:"redelivered"`
	Lost        int `json:"lost"`
	// Changed counts the deliveries whose data differed from the written data.
	Changed int `json:"changed"`
}

// compare compares the frames that a group received with those written. It also returns the
// delay of each first delivery and the number of bytes checked.
func (t *tally) compare(name wire.GroupName) (g Group, delays []time.Duration, checked int64) {
	g.Name = name
	for n, w := range t.written {
		if len(t.groups[name][n]) == 0 {
			g.Lost++
		}
		for _, d := range t.groups[name][n] {
			checked += int64(d.Bytes)
			if !bytes.Equal(w.Sum, d.Sum) {
				g.Changed++
			}
			if d.Deliveries > 1 {
				g.Redelivered++
			} else {
				delays = append(delays, max(0, d.At.Sub(w.At)))
			}
		}
	}
	g.Received = len(t.written) - g.Lost
	return g, delays, checked
}

// Delay is the time from an acknowledged write until a reader had the data. It is zero if
// the data arrived before the acknowledgement.
type Delay struct {
	P50 time.Duration `json:"p50_ns"`
	P99 time.Duration `json:"p99_ns"`
}

func delayOf(all []time.Duration) Delay {
	slices.Sort(all)
	return Delay{quantile(all, 50), quantile(all, 99)}
}

// quantile returns the given percentile of the sorted values, using the nearest rank.
func quantile(sorted []time.Duration, percent int) time.Duration {
	if len(sorted) == 0 {
		return 0
	}
	return sorted[(len(sorted)*percent+99)/100-1]
}
