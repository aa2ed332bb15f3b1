// Package clocks decides whether stored data may be deleted by its age. A clock that is two days
// fast for a minute must not delete two days of video. So a clock counts only if it has not jumped
// for an hour, and if most agents agree with it.
package clocks

import (
	"maps"
	"slices"
	"sync"
	"time"
)

const (
	// Tolerance is the largest difference or jump that is ignored. It is far above what NTP achieves, and
	// what a reading's latency adds.
	Tolerance = time.Minute
	// Hold is how long nothing is deleted by age after a jump.
	Hold = time.Hour
	// MaxLatency is how long a reading may take. A slower one could pass for a jump.
	MaxLatency = 10 * time.Second
	// longAbsence is the longest time between two runs of an agent that does not count as a possible jump.
	longAbsence = 15 * time.Minute
	// reportFor is how long a database is reported after its last reading. Its owner reads it every few seconds.
	reportFor = time.Minute
)

// Watch follows the clocks of this node, of other agents, and of the databases that this agent sweeps.
// It is safe for concurrent use.
type Watch struct {
	now func() (wall time.Time, uptime time.Duration)

	mu        sync.Mutex
	own       clock             // guarded by mu
	databases map[string]*clock // guarded by mu
	peers     []time.Time       // guarded by mu; their origins
	hasPeers  bool              // guarded by mu; SetPeers was called
}

// clock compares a wall clock with the monotonic one. Its durations, except jump, are uptimes.
type clock struct {
	// origin is a reading less the uptime. It stays the same until the clock is set.
	origin    time.Time
	readAt    time.Duration
	jump      time.Duration // the latest one
	heldUntil time.Duration
}

func (c *clock) read(wall time.Time, uptime time.Duration) {
	origin := wall.Add(-uptime)
	if step := origin.Sub(c.origin); !c.origin.IsZero() && step.Abs() > Tolerance {
		c.jump, c.heldUntil = step, uptime+Hold
	}
	c.origin, c.readAt = origin, uptime
}

// New returns a Watch that trusts no clock before the first call of SetPeers. lastSeen is when an
// earlier run last trusted this node's clock, or zero. A clock that was set while the agent was down
// cannot be told from a long absence, so both hold the deletions.
func New(lastSeen time.Time) *Watch {
	start := time.Now()
	return newWatch(lastSeen, func() (time.Time, time.Duration) {
		now := time.Now()
		return now.Round(0), now.Sub(start)
	})
}

func newWatch(lastSeen time.Time, now func() (time.Time, time.Duration)) *Watch {
	w := &Watch{now: now, databases: map[string]*clock{}}
	w.own.read(now())
	if !lastSeen.IsZero() && w.own.origin.Sub(lastSeen).Abs() > longAbsence {
		w.own.heldUntil = Hold
	}
	return w
}

// Reading is what another agent's clock has shown.
type Reading struct{ origin time.Time }

// Read must be called as soon as another agent's time has arrived.
func (w *Watch) Read(theirs time.Time) Reading {
	_, uptime := w.now()
	return Reading{theirs.Add(-uptime)}
}

// SetPeers replaces the readings of the other agents.
func (w *Watch) SetPeers(readings []Reading) {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.peers, w.hasPeers = nil, true
	for _, r := range readings {
		w.peers = append(w.peers, r.origin)
	}
}

// TrustsOwn reports whether data may be deleted by this node's clock. A nil Watch always does.
func (w *Watch) TrustsOwn() bool {
	if w == nil {
		return true
	}

	w.mu.Lock()
	defer w.mu.Unlock()

	w.own.read(w.now())
	return w.trustsLocked(&w.own)
}

// Present returns the time on which most agents agree, even if this node's clock differs. It is
// zero if there is none, and for a nil Watch.
func (w *Watch) Present() time.Time {
	if w == nil {
		return time.Time{}
	}

	w.mu.Lock()
	defer w.mu.Unlock()

	w.own.read(w.now())
	agreed := clock{origin: w.own.origin.Add(-w.offsetLocked(&w.own))}
	if w.offsetLocked(&agreed) != 0 {
		return time.Time{}
	}
	return agreed.origin.Add(w.own.readAt)
}

// TrustsDatabase records the time that a database has just given, and reports whether data may be deleted by it.
func (w *Watch) TrustsDatabase(name string, theirs time.Time) bool {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.own.read(w.now())
	uptime := w.own.readAt
	maps.DeleteFunc(w.databases, func(_ string, c *clock) bool { return uptime-c.readAt > Hold })

	c := w.databases[name]
	if c == nil {
		c = &clock{}
		w.databases[name] = c
	}
	c.read(theirs, uptime)

	// A database on this node may have jumped with it, before its first reading.
	return w.trustsLocked(c) && uptime >= w.own.heldUntil
}

func (w *Watch) trustsLocked(c *clock) bool {
	return w.hasPeers && w.own.readAt >= c.heldUntil && w.offsetLocked(c) == 0
}

// offsetLocked returns 0 if most agents agree with a clock. Otherwise it returns how far the clock is
// ahead of the median of those that do not.
func (w *Watch) offsetLocked(c *clock) time.Duration {
	agents := append([]time.Time{w.own.origin}, w.peers...)

	var offsets []time.Duration
	for _, origin := range agents {
		if offset := c.origin.Sub(origin); offset.Abs() > Tolerance {
			offsets = append(offsets, offset)
		}
	}
	if 2*len(offsets) < len(agents) {
		return 0
	}

	slices.Sort(offsets)
	return offsets[len(offsets)/2]
}

// Doubt describes a clock that differs or has jumped.
type Doubt struct {
	// Database is empty for this node's clock.
	Database string
	// Ahead is how far the clock is ahead of the agents. It is 0 if most of them agree with it.
	Ahead time.Duration
	// Jump is the clock's latest step forward, and Left the rest of the hold after it.
	Jump, Left time.Duration
}

// Doubts returns the doubtful clocks, this node's first. It leaves out databases that only share this
// node's fault.
func (w *Watch) Doubts() (doubts []Doubt) {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.own.read(w.now())
	own, isOwnDoubted := w.doubtLocked("", &w.own)
	if isOwnDoubted {
		doubts = append(doubts, own)
	}

	for _, name := range slices.Sorted(maps.Keys(w.databases)) {
		c := w.databases[name]
		sharesFault := isOwnDoubted && c.origin.Sub(w.own.origin).Abs() <= Tolerance
		if d, isDoubted := w.doubtLocked(name, c); isDoubted && !sharesFault && w.own.readAt-c.readAt <= reportFor {
			doubts = append(doubts, d)
		}
	}
	return doubts
}

func (w *Watch) doubtLocked(database string, c *clock) (d Doubt, isDoubted bool) {
	d = Doubt{Database: database, Ahead: w.offsetLocked(c)}
	if left := c.heldUntil - w.own.readAt; left > 0 {
		d.Jump, d.Left = c.jump, left
	}
	return d, d.Ahead != 0 || d.Jump != 0
}
