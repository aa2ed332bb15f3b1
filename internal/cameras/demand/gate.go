package demand

import (
	"sync"
	"time"
)

// historyInterval is the longest time between two stored frames, so that the page has a picture.
const historyInterval = time.Second

// Gate decides for each frame of one camera. It skips none before Allow. It is safe for concurrent use.
type Gate struct {
	Consumers *Consumers

	mu       sync.Mutex
	allowed  bool          // guarded by mu
	sessions []string      // guarded by mu
	passed   time.Time     // guarded by mu: the latest frame that was not skipped
	interval time.Duration // guarded by mu: between frames; 0 until it is measured
	since    time.Time     // guarded by mu: the start of the current measurement
	frames   int           // guarded by mu: since then
}

// Allow says whether frames may be skipped, and which sessions may get the next one.
func (g *Gate) Allow(allowed bool, sessions []string) {
	g.mu.Lock()
	defer g.mu.Unlock()

	g.allowed, g.sessions = allowed, sessions
}

// Skips reports whether nobody needs the frame that has just been decoded. Call it once for each.
func (g *Gate) Skips(now time.Time) bool {
	g.mu.Lock()
	defer g.mu.Unlock()

	g.measureLocked(now)
	historyCanWait := g.interval > 0 && now.Sub(g.passed)+g.interval <= historyInterval
	if g.allowed && historyCanWait && g.Consumers.areBusy(g.sessions, g.interval, now) {
		return true
	}

	g.passed = now
	return false
}

// measureLocked averages the interval over a second, because frames arrive in bursts.
func (g *Gate) measureLocked(now time.Time) {
	if g.since.IsZero() {
		g.since = now
		return
	}

	g.frames++
	if elapsed := now.Sub(g.since); elapsed >= time.Second {
		g.interval = elapsed / time.Duration(g.frames)
		g.since, g.frames = now, 0
	}
}
