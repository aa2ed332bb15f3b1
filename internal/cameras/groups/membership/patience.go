package membership

import (
	"time"

	"github.com/framedb/framedb/internal/cameras/groups/timing"
)

const (
	// HealthyPatience is the pause that a cluster causes once, when it stops answering.
	HealthyPatience = 250 * time.Millisecond
	// SlowPatience is the pause that each call to a slow cluster causes.
	SlowPatience = 2 * time.Millisecond
	// idlePatience is how long a request waits for its updates while no other cluster has a frame.
	idlePatience = time.Second

	// slowLatency is the average duration of calls from which a cluster counts as slow. One call counts
	// as maxLatency at most, so it takes two in a row to get there.
	slowLatency = 15 * time.Millisecond
	maxLatency  = 40 * time.Millisecond
)

// Patience says how long a request waits for one cluster before it turns to the others.
type Patience struct{ Healthy, Slow time.Duration }

func (s *machine) noteLatency(took time.Duration, err error) {
	if err != nil {
		s.latency = maxLatency
		return
	}
	s.latency += (min(took, maxLatency) - s.latency) / 4
}

// patience returns how long a request waits for the membership's work. worked is how long the
// program took for its last frames, and isStalled says that some cluster has stopped answering.
func (s *machine) patience(worked time.Duration, isStalled bool) time.Duration {
	p := s.set.cfg.Patience
	switch {
	case s.starved:
		return s.set.cfg.Timeout
	case s.latency < slowLatency && !isStalled:
		return p.Healthy
	}

	// A slow program loses little by waiting, and frames that were fetched ahead would grow old.
	return min(max(p.Slow, worked/4), p.Healthy)
}

// FetchDeadline returns until when a request waits for the fetches, or the zero time if that is over.
// It also reports whether any of them may still answer. worked is how long the program took for its last frames.
func (all Locked) FetchDeadline(now time.Time, worked time.Duration) (until time.Time, fetching bool) {
	return all.deadline(now, worked, (*machine).isFetching)
}

// deadline is FetchDeadline for the memberships that isAwaited selects.
func (all Locked) deadline(now time.Time, worked time.Duration, isAwaited func(*machine) bool) (until time.Time, busy bool) {
	cfg := &all.set.cfg

	// Clusters tend to die together. They must not add up their pauses.
	isStalled := false
	for _, m := range all.list {
		waited := now.Sub(m.state.busySince)
		isHopeless := len(all.list) > 1 && waited >= cfg.Timeout
		busy = busy || (isAwaited(m.state) && !isHopeless)
		isStalled = isStalled || (m.state.isBusy() && waited >= cfg.Patience.Healthy)
	}
	switch {
	case !busy:
		return time.Time{}, false
	case len(all.list) == 1:
		return now.Add(cfg.Patience.Healthy), true
	}

	for _, m := range all.list {
		at := m.state.busySince.Add(m.state.patience(worked, isStalled))
		if isAwaited(m.state) && at.After(now) {
			until = timing.Earliest(until, at)
		}
	}

	return until, true
}

// FlushDeadline returns until when a request waits for the updates that were flushed, or the zero time
// if that is over. It stops waiting for a slow cluster as soon as that would hold up frames.
func (all Locked) FlushDeadline(now time.Time, worked time.Duration) time.Time {
	until, flushing := all.deadline(now, worked, (*machine).isFlushing)
	if !flushing || !until.IsZero() {
		return until
	}

	for _, m := range all.list {
		s := m.state
		mayHaveFrames := s.mayCall() && (s.due.Load() || !s.askAt.IsZero())
		if !s.flushing && (len(s.held) > 0 || mayHaveFrames) {
			return time.Time{}
		}
		if at := s.busySince.Add(idlePatience); s.flushing && at.After(now) {
			until = timing.Earliest(until, at)
		}
	}

	return until
}
