// Package rate finds the rate that an API allows, and makes the calls of one process keep to it. It is
// carried. Python's worker follows the same rules, and client/testdata/rates.json has their cases.
//
// One number stands for the rate: the calls in progress. It bounds them, and it also spaces their starts, so
// it serves limits on concurrent calls and on calls a second alike, and may fall below 1.
//
//   - When over a tenth of the recent calls are refused, it is halved. Each success raises it a little.
//   - It is halved only once between two successes. Further refusals cause a growing pause, which one success
//     ends. So neither an outage nor a quota for each minute leaves a low rate behind.
//   - If an eighth of the rate is refused as before, the refusals are random, and the halvings are taken back.
//   - If a lone call is refused, the limit is not on concurrent calls. A few may then be in progress at any
//     rate, so that one slow call does not hold up all others.
package rate

import (
	"math"
	"math/bits"
	"time"
)

const (
	// maxPause is the longest time between two calls while all are refused, and maxGap that at the lowest rate.
	minPause, maxPause = 50 * time.Millisecond, 15 * time.Second
	maxGap             = 30 * time.Second
	// spacing is the share of an even gap that is kept, so that calls of uneven length can keep all places busy.
	spacing = 0.7
	// recent is how many outcomes count.
	recent = 30
	// A success raises the calls by the share raise, but at most by maxRaise. Below the share safe of the
	// rate that was too high, they rise four times as fast.
	raise, maxRaise, safe = 0.008, 0.25, 0.75
	// If calls are refused as before when the rate has fallen by the factor futile, half of the next
	// tolerantFor outcomes may be refusals.
	futile, tolerantFor = 8, 500
	// After a lone call was refused, at least pacedPlaces may be in progress for pacedFor outcomes.
	pacedPlaces, pacedFor = 3, 200
	// wall is a number of refusals in a row that chance does not explain.
	wall = 7
)

// call is a call in progress.
type call struct {
	began  time.Time
	round  int
	isLone bool // no other was in progress when it began
}

// mark is where the rate began to fall, although most calls succeeded.
type mark struct {
	calls float64
	each  time.Duration // from one outcome to the next
}

// finder only decides. It has no clock and no lock.
type finder struct {
	workers, calls       float64
	running              int
	lastStart, heldUntil time.Time
	pause                time.Duration // between two calls, until one succeeds

	// mean is the duration of a successful call, and duration the same when the limit began. A changing
	// one would shake the rate.
	mean, duration time.Duration

	// round grows with each halving and each pause. The refusal of a call from an earlier round is no news.
	round int
	// refused has a bit for each outcome, the latest lowest. outcomes counts them, and inRound those since the halving.
	refused           uint64
	outcomes, inRound int
	inARow            int
	mayHalve          bool // a call has succeeded since the last halving

	tooHigh     float64 // calls before the last halving
	halved      time.Time
	mark        *mark
	tolerantFor int
	pacedFor    int
}

func newFinder(workers int) *finder {
	return &finder{workers: float64(workers), calls: float64(workers), mayHalve: true, tooHigh: math.Inf(1)}
}

// never is the delay of a call that must wait for the end of another.
const never = time.Duration(math.MaxInt64)

// delay returns how long the next call must wait.
func (f *finder) delay(now time.Time) time.Duration {
	gap := f.pause
	if f.isLimited() {
		if f.running >= f.places() {
			return never
		}
		gap = max(gap, f.gap())
	}
	return max(f.lastStart.Add(gap).Sub(now), f.heldUntil.Sub(now), 0)
}

// places returns how many calls may be in progress.
func (f *finder) places() int {
	fewest := 1
	if f.pacedFor > 0 {
		fewest = pacedPlaces
	}
	return max(int(f.calls+0.5), fewest)
}

func (f *finder) isLimited() bool { return f.calls < f.workers }

func (f *finder) gap() time.Duration { return time.Duration(spacing * float64(f.duration) / f.calls) }

// begin follows the start of a call. Each needs one end.
func (f *finder) begin(now time.Time) call {
	f.running++
	f.lastStart = now
	return call{began: now, round: f.round, isLone: f.running == 1}
}

func (f *finder) end() { f.running-- }

func (f *finder) noteSuccess(c call, now time.Time) {
	took := max(now.Sub(c.began), 100*time.Microsecond)
	if f.mean == 0 {
		f.mean, f.duration = took, took
	}
	f.mean += (took - f.mean) / 16

	f.remember(0)
	f.pause, f.inARow, f.mayHalve = 0, 0, true
	if !f.isLimited() {
		return
	}

	// A slow program catches up with those that share its limit.
	share := raise * math.Sqrt(max(2*f.gap().Seconds(), 1))
	step := min(share*f.calls, maxRaise)
	if f.calls < safe*f.tooHigh {
		step *= 4
	}
	f.calls = min(f.calls+step, f.workers)
}

// noteRefusal holds up all calls for retryAfter, but only if refusals are frequent.
func (f *finder) noteRefusal(c call, now time.Time, retryAfter time.Duration) {
	if c.isLone {
		f.pacedFor = pacedFor
	}
	if c.round != f.round {
		return
	}

	// Refusals overtake the calls beside them, which may still succeed.
	if c.isLone || !f.mayHalve {
		f.inARow++
	}
	if f.mayHalve {
		f.noteOverload(c, now)
	} else {
		f.remember(1)
		f.pause = min(max(2*f.pause, f.gap(), minPause), maxPause)
		f.round++
	}

	if f.inARow >= wall {
		f.mark, f.tolerantFor = nil, 0
	}
	if until := now.Add(retryAfter); c.round != f.round && until.After(f.heldUntil) {
		f.heldUntil = until
	}
}

// noteOverload follows an error that may be a refusal. It lowers the rate, but causes no pause.
func (f *finder) noteOverload(c call, now time.Time) {
	if c.round != f.round || !f.mayHalve {
		return
	}

	tolerated := recent / 10
	f.remember(1)
	if f.tolerantFor > 0 {
		tolerated = recent / 2
	}
	if f.refusedOfLast(f.inRound) > tolerated {
		f.halve(now)
	}
}

// endPause lets calls go on, although none has succeeded.
func (f *finder) endPause() { f.pause, f.heldUntil = 0, time.Time{} }

func (f *finder) remember(bit uint64) {
	f.refused = f.refused<<1 | bit
	f.outcomes = min(f.outcomes+1, recent)
	f.inRound++
	f.tolerantFor = max(f.tolerantFor-1, 0)
	f.pacedFor = max(f.pacedFor-1, 0)
}

func (f *finder) refusedOfLast(n int) int {
	return bits.OnesCount64(f.refused & (1<<min(n, recent) - 1))
}

func (f *finder) halve(now time.Time) {
	each := now.Sub(f.halved) / time.Duration(f.inRound)
	isFalling := f.calls < f.tooHigh && 2*f.refusedOfLast(recent) <= f.outcomes
	if !f.isLimited() {
		f.duration, f.mark = f.mean, nil
	} else if !isFalling || f.mark == nil {
		f.mark = &mark{calls: f.calls, each: each}
	}

	f.tooHigh, f.halved, f.inRound = f.calls, now, 0
	f.round++

	if f.mark != nil && f.mark.calls >= futile*f.calls && each >= futile*f.mark.each {
		f.calls, f.mark, f.tolerantFor = f.mark.calls, nil, tolerantFor
		return
	}

	lowest := min(spacing*f.duration.Seconds()/maxGap.Seconds(), 0.5)
	f.calls, f.mayHalve = max(f.calls/2, lowest), false
}
