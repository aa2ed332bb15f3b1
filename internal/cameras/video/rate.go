package video

import (
	"fmt"
	"math"
	"strconv"
	"time"
)

// A camera's rate is limited by giving each interval of 1/FPS one frame. If the camera sends at
// that very rate, jitter puts two frames into one interval, and none into the next. So a frame may
// take the next interval's place, if its predecessor is at least earlyAfter intervals older.
const earlyAfter = 0.6

// SlotOf returns the number of the interval of 1/fps in which a time lies. client/testdata/frame_rates.json has
// the cases, which Python's jobs follow too.
func SlotOf(seconds, fps float64) float64 { return math.Floor(seconds*fps + slotSlack(fps)) }

// slotSlack returns the part of an interval by which a frame may be early for it: a millisecond, because Matroska
// and FLV round their times to that, or a thousandth if that is more.
func slotSlack(fps float64) float64 { return 0.001 * max(fps, 1) }

// slotExpression returns SlotOf as an expression of a filter, for the time in a variable.
func slotExpression(variable string, fps float64) string {
	number := func(f float64) string { return strconv.FormatFloat(f, 'f', -1, 64) }
	return fmt.Sprintf("floor(%s*%s+%s)", variable, number(fps), number(slotSlack(fps)))
}

// liveRate returns the rule of earlyAfter as an expression of the filter select. Variable 1 has the time of the
// latest choice, 2 the interval that it took, and 3 the frame's own interval.
func liveRate(fps float64) string {
	const (
		isFree      = `isnan(prev_selected_t)+gt(ld(3),ld(2))+lt(ld(3),ld(2)-1)` // the last term is for a clock that goes back
		standsStill = `lte(t,prev_t+0.001)*gte((time(0)-ld(1))*%[1]s,1)`
		isEarly     = `eq(ld(3),ld(2))*gte((t-prev_t)*%[1]s,%[2]g)`
	)
	return fmt.Sprintf(`(st(3,%[3]s);if(`+isFree+`+`+standsStill+`,st(2,ld(3));1,if(`+isEarly+`,st(2,ld(3)+1);1)))`,
		strconv.FormatFloat(fps, 'f', -1, 64), earlyAfter, slotExpression("t", fps))
}

// rateLimit applies the rule to JPEGs. With an fps of 0, it admits all.
type rateLimit struct {
	fps      float64
	next     float64 // the first interval without a frame
	previous time.Duration
}

// admits reports whether a frame is chosen. Call it for each, with times that do not go back.
func (r *rateLimit) admits(at time.Duration) bool {
	own, pause := SlotOf(at.Seconds(), r.fps), (at-r.previous).Seconds()*r.fps
	r.previous = at

	isEarly := own == r.next-1 && pause >= earlyAfter
	if r.fps > 0 && own < r.next && !isEarly {
		return false
	}
	r.next = max(own, r.next) + 1
	return true
}
