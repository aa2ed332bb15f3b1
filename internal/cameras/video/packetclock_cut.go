package video

import "time"

const (
	// keptKeyframes is how many keyframes a packetClock remembers.
	keptKeyframes = 256
	// latenessLimit keeps a handover short if a camera's slow clock has lost minutes in a long connection.
	latenessLimit = 30 * time.Second
)

// keyframe identifies a keyframe in two connections to one camera, whose timestamps differ.
type keyframe struct {
	size     int64
	checksum string
	// ticks is its PTS, and next that of the following packet. The first packet has only the latter.
	ticks, next int64
}

// cut is where a second connection continues a recording.
type cut struct {
	before int64 // the PTS of its first frame
	// The PTS ticks was captured at this time, by the second connection's clock.
	ticks    int64
	captured time.Time
}

// noteLine takes a line of packetOutput, which has the PTS of the following packet.
func (p *packetClock) noteLine(line packet, previousPTS int64) {
	if !line.key {
		return
	}

	p.mu.Lock()
	defer p.mu.Unlock()

	k := keyframe{line.size, line.checksum, previousPTS, line.pts}
	if len(p.keyframes) == 0 {
		p.firstKeyframe = k
	}
	p.keyframes = append(p.keyframes[max(0, len(p.keyframes)-keptKeyframes):], k)
}

// followsFirstKeyframe reports whether a PTS is too late for the first keyframe of video with B-frames.
func (p *packetClock) followsFirstKeyframe(ticks int64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	return !p.isInOrder() && ticks > p.firstKeyframe.next
}

func (p *packetClock) timeOfLocked(ticks int64) time.Time {
	return p.captured.Add(ticksToDuration(ticks - p.ticks))
}

// start returns the keyframe that begins the recording and the time of its field next, once that is known.
func (p *packetClock) start() (k keyframe, at time.Time, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()

	return p.firstKeyframe, p.timeOfLocked(p.firstKeyframe.next), p.isWarm && len(p.keyframes) > 0
}

// reaches reports whether the recording has all video up to the start of a second one, which may
// be nil. It notes where to cut, if that is certain.
func (p *packetClock) reaches(second *packetClock) bool {
	if second == nil {
		return false
	}
	start, at, ok := second.start()

	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.cut != nil:
		return true
	case !ok || p.captured.IsZero():
		return false
	}

	// A backlog can only make our times too late. So an earlier keyframe is another one with the same bytes.
	for _, k := range p.keyframes {
		isRecent := p.timeOfLocked(k.next).After(at.Add(-maxLag))
		if isRecent && k.size == start.size && k.checksum == start.checksum {
			p.cut = &cut{k.ticks, k.next, at}
			return true
		}
	}

	// Some cameras encode each session anew. Then the times must do, once they are clearly past
	// or no keyframe can follow.
	margin := p.marginLocked()
	if p.isCertain && p.hasExited {
		margin = p.maxLatenessLocked()
	}
	if p.captured.Sub(at) < margin {
		return false
	}

	// Uncertain times may be too late by any amount. A cut could then remove the only copy.
	if !p.isCertain {
		return true
	}
	ticks := p.ticks - int64(p.captured.Sub(at).Seconds()*ticksPerSecond)
	p.cut = &cut{ticks, ticks, at}
	return true
}

// marginLocked returns by how much the times must be beyond those of another connection to count as later.
func (p *packetClock) marginLocked() time.Duration {
	if p.isCertain {
		return p.maxLatenessLocked() + maxLag
	}
	return max(p.maxLatenessLocked()+maxLag, maxSkew)
}

// maxLatenessLocked returns by how much the times can be too late. An idle ffmpeg does not rule that
// out, because video may wait in the camera. But live video begins no sooner than its connection.
func (p *packetClock) maxLatenessLocked() time.Duration {
	lateness := p.timeOfLocked(0).Sub(p.began)
	return min(max(lateness, 0), latenessLimit)
}

// hasPassed reports whether the recording is clearly beyond a time of another connection.
func (p *packetClock) hasPassed(at time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	return p.captured.Sub(at) >= p.marginLocked()
}

// latest returns the capture time of the latest packet, or zero.
func (p *packetClock) latest() time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()

	return p.captured
}

// hasVideo reports whether a packet has been recorded. p may be nil.
func (p *packetClock) hasVideo() bool {
	return p != nil && p.recording != nil && !p.latest().IsZero()
}

func (p *packetClock) noteExit() {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.hasExited = true
}

func (p *packetClock) cancelCut() {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.cut = nil
}

func (p *packetClock) hold(on bool) {
	if shared, ok := p.recording.(SharedRecording); ok {
		shared.Hold(on)
	}
}

// cutLocked ends the recording where the second connection has begun. That one had no backlog, so
// its clock is the better one.
func (p *packetClock) cutLocked() {
	p.recording.Clock(p.cut.ticks, p.cut.captured.Round(0).Add(-p.lag))
	if shared, ok := p.recording.(SharedRecording); ok {
		shared.EndBefore(p.cut.before)
	}
}
