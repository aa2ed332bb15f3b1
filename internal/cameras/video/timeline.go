package video

// timeline repairs the timestamps of a file, so that they always grow. All are in ticks.
type timeline struct {
	begun      bool
	last, step int64 // the latest result, and its distance from the one before
	offset     int64 // makes up for jumps back
	repaired   bool  // a timestamp has strayed or jumped back
}

// place returns the position of a frame, given its timestamp and that of the next frame. For the
// last frame, both are the same.
func (t *timeline) place(ticks, next int64) int64 {
	ticks, next = ticks+t.offset, next+t.offset
	switch {
	case !t.begun && next < ticks: // the first one strays
		ticks, t.repaired = min(0, next-1), true
	case !t.begun:
	case next > t.last && (ticks > next || ticks < t.last): // this one strays
		ticks, t.repaired = t.last+(next-t.last)/2, true
	case ticks < t.last-ticksPerSecond/2: // the clock was set back
		t.offset += t.last + t.step - ticks
		ticks, t.repaired = t.last+t.step, true
	}
	if t.begun {
		ticks = max(ticks, t.last+1)
		t.step = ticks - t.last
	}
	t.begun, t.last = true, ticks
	return ticks
}
