package video

import "time"

// RetimedRecording is a Recording whose last video can be put right after its camera's timestamps have
// gone wrong. Both methods are called after ffmpeg has exited, and before End.
type RetimedRecording interface {
	Recording
	// EndBefore discards the video from a PTS on.
	EndBefore(pts int64)
	// Respace spreads the frames of the last segment evenly over the time in which they came. The
	// last one was captured lag before it arrived.
	Respace(lag time.Duration)
}

const (
	// maxBFrames is the longest run of B-frames that encoders make.
	maxBFrames = 16
	// jumpPause is how long a recorded camera's clock must go on between two jumps to stay in use.
	jumpPause = time.Minute
)

// jumpWatch finds the jumps in the PTS of a recorded connection's packets. It is stricter than clock,
// which can follow a new offset: a segment has only one, and segmentStamps repairs only a single stray packet.
type jumpWatch struct {
	believed     int           // packets
	arrival, pts time.Duration // of the latest one that was shown after all others
	behind       int           // packets since then that are shown before it
	hasReordered bool
	isAfterStray bool
}

// check judges the next packet. c is the clock of the packets before it.
func (w *jumpWatch) check(c *clock, arrival, pts time.Duration) (isStray, hasJumped bool) {
	if w.believed > 0 && (w.isAhead(c, arrival, pts) || w.isBehind(pts)) {
		hasJumped, w.isAfterStray = w.isAfterStray, true
		return true, hasJumped
	}

	w.isAfterStray = false
	w.believed++
	if w.believed > 1 && pts < w.pts {
		w.behind++
		w.hasReordered = true
		return false, w.behind > maxBFrames
	}

	w.arrival, w.pts, w.behind = arrival, pts, 0
	return false, false
}

// isAhead allows for frames that come in a burst, after ffmpeg's start or a pause of the network.
func (w *jumpWatch) isAhead(c *clock, arrival, pts time.Duration) bool {
	limit := maxSkew
	if c.isSet(arrival) {
		limit = strayBy
	}

	gained := (pts - w.pts) - (arrival - w.arrival)
	return gained > limit && c.ahead(arrival, pts) > limit
}

func (w *jumpWatch) isBehind(pts time.Duration) bool {
	if !w.hasReordered && w.believed > 2*maxBFrames {
		return w.pts-pts > strayBy
	}
	return w.pts-pts >= maxSkew
}

// noteJump keeps later frames from moving the recording's clock. isEarly says that too few packets
// came before the jump to tell which side of it is wrong.
func (p *packetClock) noteJump(isEarly bool) {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.hasJumped, p.jumpedEarly = true, isEarly
}

// endAtJumpLocked keeps the video before a jump, with the offset that held there.
func (p *packetClock) endAtJumpLocked() {
	if p.jumpedEarly {
		p.deleteFirstSegment()
	}

	p.recording.Clock(p.ticks, p.captured.Round(0).Add(-p.lag))
	if r, ok := retimed(p.recording); ok {
		r.EndBefore(p.ticks)
	}
}

func retimed(r Recording) (RetimedRecording, bool) {
	if open, ok := r.(openRecording); ok {
		r = open.Recording
	}
	found, ok := r.(RetimedRecording)
	return found, ok
}

// settleStamps follows the end of a connection's ffmpeg and of its packets. It returns why the connection
// has ended. Each jump costs a new connection, so a camera that keeps jumping gets the times of arrival.
func (c *Camera) settleStamps(p *packetClock, err error) error {
	if !p.hasJumped {
		if r, ok := retimed(p.recording); ok && err == errWrongStamps {
			r.Respace(p.lag)
		}
		return err
	}

	isRepeated := time.Since(c.jumpedAt) < jumpPause
	c.jumpedAt = time.Now()
	if isRepeated && p.lag == 0 { // HLS is played by its timestamps
		return errWrongStamps
	}
	return err
}
