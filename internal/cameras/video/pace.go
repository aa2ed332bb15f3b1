package video

import (
	"sync"
	"time"
)

const (
	// An idle ffmpeg is checked again after idlePause, and a busy one after busyPause.
	idlePause = 200 * time.Millisecond
	busyPause = 10 * time.Millisecond
	// While its newest frame is younger than overdue, it is checked only once in routinePause.
	overdue      = 300 * time.Millisecond
	routinePause = 5 * time.Second
)

// pace tracks how far a camera's ffmpeg is behind. Late frames alone do not show that, because
// the camera's clock may be slow. But an idle ffmpeg has processed all that it has received.
type pace struct {
	mu       sync.Mutex
	began    time.Time // guarded by mu: when the first frame arrived
	idleAt   time.Time // guarded by mu: when ffmpeg was last seen idle after that
	newest   time.Time // guarded by mu: the capture time of the latest frame
	captured time.Time // guarded by mu: the same, of the latest frame whose time was certain
}

// note takes the result of a clock for a frame.
func (p *pace) note(arrival time.Time, age time.Duration, isCertain bool) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.began.IsZero() {
		p.began = arrival
	}
	p.newest = arrival.Add(-age)
	if isCertain {
		p.captured = p.newest
	}
}

// lastIdle returns when ffmpeg was last seen idle, counted from first. It is negative if it was not.
func (p *pace) lastIdle(first time.Time) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.idleAt.IsZero() {
		return -1
	}
	return p.idleAt.Sub(first)
}

// backlog returns the longest time that video can have waited for ffmpeg or for its reader.
func (p *pace) backlog(now time.Time) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()

	switch {
	case p.began.IsZero():
		return 0
	case p.idleAt.IsZero():
		return now.Sub(p.began)
	}
	return min(now.Sub(p.idleAt), now.Sub(p.captured))
}

// check looks at ffmpeg if that is due, and returns the pause before the next call.
func (p *pace) check(ffmpeg *process) time.Duration {
	now := time.Now()
	if !p.isDue(now) {
		return idlePause
	}

	isIdle, isKnown := ffmpeg.awaitsInput()
	p.mu.Lock()
	defer p.mu.Unlock()

	switch {
	case !isKnown: // the timestamps must be believed
		p.idleAt = p.newest
	case isIdle:
		p.idleAt = now
	default:
		return busyPause
	}
	return idlePause
}

func (p *pace) isDue(now time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	return !p.began.IsZero() && (now.Sub(p.captured) > overdue || now.Sub(p.idleAt) > routinePause)
}

// awaitsInput reports whether ffmpeg sleeps although each of its frames has been taken. It prints
// a frame's mark before it can block on that frame, so it can then only wait for the camera.
func (p *process) awaitsInput() (awaits, isKnown bool) {
	// A thread may wake one that was read before it, so the threads are read twice.
	for range 2 {
		if awaits, isKnown = allThreadsSleep(p.pid); !awaits {
			return false, isKnown
		}
	}

	p.withHealth(func(h *health) { awaits = len(h.marks) == 0 })
	return awaits, true
}
