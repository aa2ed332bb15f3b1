package video

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// packetClock relates the PTS of a connection to the local time by the arrival of its packets.
// Decoded frames may be rare or never come, and a decoder that gets only keyframes holds back as
// many of them as it would reorder frames.
type packetClock struct {
	recording Recording     // may be nil
	began     time.Time     // before ffmpeg was started
	lag       time.Duration // see feed
	pace      *pace
	// timesFrames says that frames take their times from here. Otherwise they have their own
	// clock, which also takes over the recording.
	timesFrames bool

	mu        sync.Mutex
	ticks     int64     // guarded by mu: the latest PTS that was believed
	captured  time.Time // guarded by mu: its time; zero before the first packet
	isWarm    bool      // guarded by mu: see clock.isSet
	hasFrames bool      // guarded by mu: a frame has set the recording's clock
	isCertain bool      // guarded by mu: see clock.isCertain

	hasJumped   bool // guarded by mu: see jumpWatch
	jumpedEarly bool // guarded by mu: see noteJump

	hasReordered atomic.Bool // a packet has had an earlier PTS than the one before

	firstKeyframe keyframe   // guarded by mu
	keyframes     []keyframe // guarded by mu: the latest ones
	cut           *cut       // guarded by mu: set when a second connection has taken over
	hasExited     bool       // guarded by mu: no more packets come
}

// packetOutput returns the arguments that write the PTS of each packet to a descriptor. The muxer
// would hide all that follow a stray DTS, so that is replaced. The filter holds back one packet,
// which therefore gets the PTS of the one that has just arrived.
func packetOutput(descriptor int) []string {
	return strings.Fields(fmt.Sprintf("-map 0:v:0 -c copy -bsf:v setts=pts=NEXT_PTS:dts=N-10000000 -avoid_negative_ts disabled "+
		"-time_base 1:90000 -flush_packets 1 -f framecrc pipe:%d", descriptor))
}

// follow reads packetOutput to its end. It calls stop if frames cannot get their times any more,
// or the recording cannot.
func (p *packetClock) follow(output io.Reader, c clock, stop func(error)) {
	lines := bufio.NewReader(output)
	if err := p.read(lines, c); err != nil && (p.timesFrames || p.hasJumped) { // only this goroutine sets it
		stop(err)
	}
	_, _ = io.Copy(io.Discard, lines) // a full pipe would block ffmpeg
}

// read returns the error of the clock, or nil at the end of the lines.
func (p *packetClock) read(lines *bufio.Reader, c clock) error {
	var first time.Time
	var ticks int64
	var jumps jumpWatch
	for {
		line, err := readPacket(lines)
		if err != nil {
			return nil // ffmpeg's end says why
		}
		p.noteLine(line, ticks)
		ticks = line.pts

		arrival, pts := arrivalNow(), ticksToDuration(ticks)

		// B-frames may lie just before the start. A PTS far before it means that ffmpeg counts from a stray one.
		isLeading := pts < 0 && pts > -maxSkew
		if ticks == noTimestamp || isLeading {
			continue
		}
		if first.IsZero() {
			first = arrival
		}
		since := arrival.Sub(first)

		if p.recording != nil && !c.stampsArrivals {
			isStray, hasJumped := jumps.check(&c, since, pts)
			if hasJumped {
				p.noteJump(jumps.believed < confirmations)
				return &Failure{Cause: wire.CauseClockJump}
			}
			if isStray {
				continue
			}
		}
		if c.isReordered(pts) {
			p.hasReordered.Store(true)
			continue
		}

		age, err := c.age(since, pts, p.pace.lastIdle(first))
		if err != nil {
			return err
		}
		if p.timesFrames && p.needsOtherStamps(&c) {
			return errWrongStamps
		}

		if p.timesFrames {
			p.pace.note(arrival, age, c.isCertain(since))
		}
		if c.strays == 0 {
			p.set(ticks, arrival.Add(-age), c.isSet(since), c.isCertain(since))
		}
	}
}

// isInOrder reports whether the video has had no B-frames so far.
func (p *packetClock) isInOrder() bool { return !p.hasReordered.Load() }

// needsOtherStamps reports whether to return errWrongStamps. HLS is played by its timestamps, so it keeps them.
func (p *packetClock) needsOtherStamps(c *clock) bool {
	return c.erratic && !c.stampsArrivals && p.recording != nil && p.lag == 0
}

func (p *packetClock) set(ticks int64, captured time.Time, isWarm, isCertain bool) {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.ticks, p.captured, p.isWarm, p.isCertain = ticks, captured, isWarm, isCertain
	if isWarm {
		p.recordLocked()
	}
}

func (p *packetClock) recordLocked() {
	if p.recording != nil && !p.captured.IsZero() && (p.timesFrames || !p.hasFrames) {
		p.recording.Clock(p.ticks, p.captured.Round(0).Add(-p.lag))
	}
}

// recordFrame gives the recording the time of a frame, so that both agree.
func (p *packetClock) recordFrame(f Frame) {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.hasFrames = true
	if p.recording != nil && !p.hasJumped {
		p.recording.Clock(f.Ticks, f.Time)
	}
}

// ageOf returns how long before its arrival a frame was captured. It reports false if the clock
// is not set yet.
func (p *packetClock) ageOf(f Frame) (age time.Duration, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()

	return f.arrival.Sub(p.captured) + ticksToDuration(p.ticks-f.Ticks), p.isWarm
}

// end gives a time to the video of a connection that has ended before its clock was set. If it was
// only a trial of ffmpeg's arguments, its video is deleted instead, and the next one begins the recording.
func (p *packetClock) end(wasTrial bool) {
	p.mu.Lock()
	defer p.mu.Unlock()

	switch {
	case p.cut != nil:
		p.cutLocked()
	case p.hasJumped:
		p.endAtJumpLocked()
	case p.isWarm || p.hasFrames || p.recording == nil:
	case wasTrial:
		p.deleteFirstSegment()
	default:
		p.recordLocked()
	}
}

func (p *packetClock) deleteFirstSegment() {
	os.Remove(filepath.Join(p.recording.Dir(), "000000.ts")) // it may not exist
}
