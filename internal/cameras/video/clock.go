package video

import (
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
)

const (
	// warmUp is how long the first frames only set the offset. They arrive late, in a burst.
	warmUp = 500 * time.Millisecond
	// maxFirstStep is how far the timestamps of two such frames may lie apart, at the lowest rates.
	maxFirstStep = time.Minute
	// window is how long the quickest frame determines the offset.
	window = 30 * time.Second
	// maxSkew is how far frames may be ahead of the clock.
	maxSkew = 5 * time.Second
	// A timestamp that is off by strayBy is believed only if confirmations frames in a row agree.
	strayBy       = time.Second
	confirmations = 3
	// A camera's clock is slow if frames reach ffmpeg late by more than maxLag for lagDuration. It
	// is fast if it gains maxLag within gainDuration, twice in a window.
	maxLag       = 500 * time.Millisecond
	lagDuration  = time.Second
	gainDuration = 10 * time.Second
)

// clock relates the PTS of one connection to the local time. A frame's delay is its arrival minus
// its PTS; the frame with the smallest delay is taken to have arrived at once. That holds only if
// ffmpeg had no backlog, so the clock needs to know when it was idle.
//
// Erratic timestamps can put a frame's time off by up to 3 s. B-frames make it late, by about 200 ms
// at 25 fps, unless the camera is recorded: only its packets show that delay.
type clock struct {
	// stampsArrivals says that a PTS is the time at which ffmpeg has read the packet.
	stampsArrivals bool

	minDelays []sample      // of the window, by growing arrival and growing delay
	anchored  bool          // a frame has followed an idle ffmpeg
	pts       time.Duration // the latest that was believed
	strays    int           // timestamps in a row that were not believed

	lagBegan   sample // the first of the late frames
	lagging    int    // their number
	gainBegan  sample // the smallest delay at that time
	slippedAt  time.Duration
	wrongUntil time.Duration
	erratic    bool // the camera's clock has lost or gained time twice in a window
}

type sample struct{ arrival, delay time.Duration }

// age returns how long before its arrival a frame was captured. idle is when ffmpeg was last seen
// idle, or negative. Both times count from the first frame's arrival. The error says why the
// connection cannot be trusted any more.
func (c *clock) age(arrival, pts, idle time.Duration) (time.Duration, error) {
	delay := arrival - pts
	if isStray, err := c.checkStray(arrival, pts); isStray {
		return 0, err
	}
	if c.isSet(arrival) {
		c.checkRate(sample{arrival, delay}, min(idle, arrival)-pts)
	}
	c.pts, c.strays = pts, 0
	c.anchored = c.anchored || (idle >= 0 && idle <= arrival)

	// The window ends when ffmpeg was idle. Otherwise a lasting backlog would become the offset.
	c.minDelays = slices.DeleteFunc(c.minDelays, func(s sample) bool { return s.delay >= delay || s.arrival < idle-window })
	c.minDelays = append(c.minDelays, sample{arrival, delay})
	if c.isWrong(arrival) {
		return 0, nil
	}
	return delay - c.minDelays[0].delay, nil
}

// isReordered reports whether a packet is shown before the latest one that was believed, as a B-frame is.
func (c *clock) isReordered(pts time.Duration) bool { return pts < c.pts && c.pts-pts < maxSkew }

// isSet reports whether frames can get their times.
func (c *clock) isSet(arrival time.Duration) bool { return c.anchored && arrival >= warmUp }

// isWrong reports whether timestamps say nothing about the capture, so that arrivals replace them.
func (c *clock) isWrong(arrival time.Duration) bool {
	return c.stampsArrivals || arrival < c.wrongUntil
}

// isCertain reports whether the latest age includes all the time that its frame has waited.
func (c *clock) isCertain(arrival time.Duration) bool {
	return c.anchored && c.strays == 0 && !c.isWrong(arrival)
}

// checkStray reports whether a timestamp is not believed. The error is for a jump of the clock.
func (c *clock) checkStray(arrival, pts time.Duration) (isStray bool, err error) {
	if len(c.minDelays) == 0 {
		return false, nil
	}

	// The burst of the first frames gains time, but not in one large step.
	ahead, back := c.ahead(arrival, pts), c.pts-pts
	if max(ahead, back) <= strayBy || (arrival < warmUp && back.Abs() < maxFirstStep) {
		return false, nil
	}

	c.strays++
	if c.strays >= confirmations && (ahead > maxSkew || back > strayBy) {
		return true, &Failure{Cause: wire.CauseClockJump}
	}
	return c.strays < confirmations, nil
}

// ahead returns how much sooner a frame has come than the quickest one would.
func (c *clock) ahead(arrival, pts time.Duration) time.Duration {
	if len(c.minDelays) == 0 {
		return 0
	}
	return c.minDelays[0].delay - (arrival - pts)
}

// checkRate notices a camera's clock that loses or gains time. leastDelay is the frame's delay
// without any time that it may have spent in ffmpeg or before it.
func (c *clock) checkRate(s sample, leastDelay time.Duration) {
	isSlow := c.runsSlow(sample{s.arrival, leastDelay})
	if !isSlow && !c.runsFast(s) {
		return
	}

	since := s.arrival - c.slippedAt
	isRepeated := c.slippedAt > 0 && since >= lagDuration && since < window
	c.erratic, c.slippedAt = c.erratic || isRepeated, s.arrival
	if isSlow || isRepeated {
		c.minDelays, c.wrongUntil = nil, s.arrival+window
	}
}

// runsSlow reports whether the camera's clock has lost time. After a pause of the network, the
// delays shrink again.
func (c *clock) runsSlow(s sample) bool {
	switch {
	case s.delay-c.minDelays[0].delay <= maxLag:
		c.lagging = 0
		return false
	case c.lagging == 0 || s.delay < c.lagBegan.delay-maxLag/2:
		c.lagBegan, c.lagging = s, 0
	}

	c.lagging++
	if c.lagging < confirmations || s.arrival-c.lagBegan.arrival < lagDuration {
		return false
	}
	c.lagging = 0
	return true
}

// runsFast reports whether the camera's clock has gained time.
func (c *clock) runsFast(s sample) bool {
	since := s.arrival - c.gainBegan.arrival
	hasGained := c.gainBegan.arrival > 0 && since >= lagDuration && c.gainBegan.delay-s.delay > maxLag
	if hasGained || c.gainBegan.arrival == 0 || since > gainDuration {
		c.gainBegan = sample{s.arrival, min(s.delay, c.minDelays[0].delay)}
	}
	return hasGained
}

// captureTimes gives frames their times by the wall clock. They decrease only when that is set back.
type captureTimes struct {
	latest time.Duration // since a fixed instant, by the monotonic clock
}

// next returns the time of a frame that arrived at an instant, given by both clocks.
func (c *captureTimes) next(wall time.Time, monotonic, age time.Duration) time.Time {
	c.latest = max(c.latest+time.Millisecond, monotonic-age)
	return wall.Round(0).Add(min(0, c.latest-monotonic))
}
