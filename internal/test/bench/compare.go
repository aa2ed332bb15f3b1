package main

import (
	"cmp"
	"fmt"
	"math"
	"runtime"
	"slices"
	"sync"
	"time"
)

// side is one of the two workloads in a comparison. It runs for about d and returns its
// rate in items (frames, keys) per second.
type side func(d time.Duration) float64

// timeCalls calls op concurrently in each worker, at least once and for about d. It
// returns the calls per second and the duration of each call.
func (b *bench) timeCalls(workers int, d time.Duration, op func(worker int) error) (float64, []time.Duration) {
	took, errs := make([][]time.Duration, workers), make([]error, workers)
	runtime.GC() // no side pays for the other's garbage
	var wg sync.WaitGroup
	start := time.Now()
	for w := range workers {
		wg.Go(func() {
			for more := true; more; more = errs[w] == nil && time.Since(start) < d {
				start := time.Now()
				errs[w] = op(w)
				took[w] = append(took[w], time.Since(start))
			}
		})
	}
	wg.Wait()
	elapsed := time.Since(start)
	check(cmp.Or(b.ctx.Err(), cmp.Or(errs...)))
	all := slices.Concat(took...)
	return float64(len(all)) / elapsed.Seconds(), all
}

// parallel returns a side whose workers repeat op, which handles the given number of items.
func (b *bench) parallel(workers, items int, op func(worker int) error) side {
	return func(d time.Duration) float64 {
		rate, _ := b.timeCalls(workers, d, op)
		return rate * float64(items)
	}
}

// serial is like parallel, but uses one worker.
func (b *bench) serial(items int, op func() error) side {
	return b.parallel(1, items, func(int) error { return op() })
}

// medianRate runs s alone, without a comparison, and returns its median rate.
func medianRate(s side, rounds int, slot time.Duration) float64 {
	rates := make([]float64, rounds)
	for i := range rates {
		rates[i] = s(slot)
	}
	return median(rates)
}

// shortTurn is how long each side runs at a time when calls take microseconds. The
// duration of such calls varies fourfold with the cores that the kernel picks for client
// and server. The kernel keeps its choice for tenths of a second, so sides that alternate
// quickly run under the same conditions.
const shortTurn = 5 * time.Millisecond

// comparison describes one ratio; the package comment explains the method.
type comparison struct {
	name, peer   string
	ours, theirs side

	// The remaining fields are optional.
	goal   float64         // upper bound for the ratio
	bytes  int             // size of an item, to report MB/s
	rounds int             // overrides -rounds
	slot   time.Duration   // overrides -slot
	turn   time.Duration   // splits a slot into alternating turns; the round uses their median ratio
	before func(round int) // runs before each round, after the warm-up
}

func (b *bench) compare(c comparison) {
	if b.skips(c.name) {
		return
	}
	slot := cmp.Or(c.slot, b.slot)
	turn, sides := cmp.Or(c.turn, slot), [2]side{c.ours, c.theirs}
	for _, warmUp := range sides {
		warmUp(2 * slot)
	}
	var ratios, ours, theirs []float64
	for round := range cmp.Or(c.rounds, b.rounds) {
		if c.before != nil {
			c.before(round)
		}
		var turns []float64
		for t := range int(slot / turn) {
			var rate [2]float64
			first := (round + t) % 2
			rate[first] = sides[first](turn)
			rate[1-first] = sides[1-first](turn)
			ours, theirs = append(ours, rate[0]), append(theirs, rate[1])
			turns = append(turns, rate[1]/rate[0]) // an item's cost is the reciprocal of the rate
		}
		ratios = append(ratios, median(turns))
	}
	b.reportRatios(c.name, ratios, c.goal, fmt.Sprintf("%s; %s: %s", c.describe(median(ours)), c.peer, c.describe(median(theirs))))
}

// reportRatios adds the median of the rounds' ratios, with its confidence interval.
func (b *bench) reportRatios(name string, ratios []float64, target float64, detail string) {
	ratio, cut := median(ratios), cutOff(len(ratios))
	low, high := ratios[cut], ratios[len(ratios)-1-cut]
	b.add(row{name, ratio, fmt.Sprintf("× (%.2f-%.2f)", low, high), goal{upper: target}.verdict(ratio, low), detail})
}

func (c comparison) describe(rate float64) string {
	if c.bytes > 0 {
		return fmt.Sprintf("%.0f/s, %.0f MB/s", rate, rate*float64(c.bytes)/1e6)
	}
	return fmt.Sprintf("%.0f/s, %.1f µs", rate, 1e6/rate)
}

// median sorts values and returns the middle one, or the lower of the middle two.
func median[T cmp.Ordered](values []T) T {
	slices.Sort(values)
	return values[(len(values)-1)/2]
}

// cutOff returns how many of n sorted values can be dropped at each end so that the
// rest contains the true median with 95 % confidence (the sign test). That confidence
// needs at least six values.
func cutOff(n int) int {
	p, below := math.Pow(0.5, float64(n)), 0.0 // p: probability that exactly k values are below the median
	for k := range n {
		if below += p; below > 0.025 {
			return max(0, k-1)
		}
		p *= float64(n-k) / float64(k+1)
	}
	return 0
}
