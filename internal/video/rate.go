package video

import (
	"fmt"
	"math"
	"time"
)

// A camera's rate is limited by giving each interval of 1/FPS one frame. If the camera sends at
// that very rate, jitter puts two frames into one interval, and none into the next. So a frame may
// take the next interval's place, if its predecessor is at least earlyAfter intervals older.
const earlyAfter = 0.6

// liveRate returns that rule as an expression of the filter select. Variable 1 has the time of the
// latest choice, 2 the interval that it took, and 3 the frame's own interval.
func liveRate(fps string) string {
	const (
		isFree      = `isnan(prev_selected_t)+gt(ld(3),ld(2))+lt(ld(3),ld(2)-1)` // the last term is for a clock that goes back
		standsStill = `lte(t,prev_t+0.001)*gte((time(0)-ld(1))*%[1]s,1)`
		isEarly     = `eq(ld(3),ld(2))*gte((t-prev_t)*%[1]s,%[2]g)`
	)
	return fmt.Sprintf(`(st(3,floor(t*%[1]s+0.001));if(`+isFree+`+`+standsStill+`,st(2,ld(3));1,if(`+isEarly+`,st(2,ld(3)+1);1)))`, fps, earlyAfter)
}

// rateLimit applies the rule to JPEGs. With an fps of 0, it admits all.
type rateLimit struct {
	fps      float64
	next     float64 // the first interval without a frame
	previous time.Duration
}

// admits reports whether a frame is chosen. Call it for each, with times that do not go back.
func (r *rateLimit) admits(at time.Duration) bool {
	own, pause := math.Floor(at.Seconds()*r.fps), (at-r.previous).Seconds()*r.fps
	r.previous = at

	isEarly := own == r.next-1 && pause >= earlyAfter
	if r.fps > 0 && own < r.next && !isEarly {
		return false
	}
	r.next = max(own, r.next) + 1
	return true
}
