package video

import (
	"context"
	"sync/atomic"
	"time"
)

// SharedRecording is a Recording that a second connection can continue without an overlap.
type SharedRecording interface {
	Recording
	// Hold keeps finished segments on disk while it is on, because EndBefore may still cut them.
	Hold(on bool)
	// EndBefore discards the video from a PTS on. It is called after ffmpeg has exited, and before End.
	EndBefore(pts int64)
}

const (
	// readAhead is how many packets a recording ffmpeg reads before its decoder needs them. They
	// bridge the start of a second connection, which takes seconds on a busy machine.
	readAhead = 512
	// handoverTime is how much longer a slow ffmpeg may run, to reach the start of the second connection.
	handoverTime = 5 * time.Minute
	// A camera has only one session if a second connection does not last secondTrial beside the
	// decoder's new one, or if that fails maxRefusals times in a row.
	secondTrial = time.Minute
	maxRefusals = 3
	// oneSessionTime is how long such a camera is not asked again.
	oneSessionTime = time.Hour
)

// secondConnection records a camera whose first connection cannot keep up. It ends at its first failure.
type secondConnection struct {
	stop    context.CancelFunc
	done    chan struct{}
	ended   time.Time                   // set when done is closed
	packets atomic.Pointer[packetClock] // of its current ffmpeg
	// recording is that of its latest ffmpeg. It stays open after a failure, because the first
	// connection may make it superfluous. Others use it only after done is closed.
	recording Recording

	joined   time.Time // when the decoder first connected beside it
	refusals int       // of the decoder
}

// openRecording is a Recording that outlasts its ffmpeg.
type openRecording struct{ Recording }

func (openRecording) End() {}

// newCopier returns a Camera that only records, and knows what the first connection has shown.
func (c *Camera) newCopier(first *packetClock) *Camera {
	return &Camera{
		Address: c.Address, Trust: c.Trust, Options: Options{FFmpeg: c.Options.FFmpeg}, RecordOnly: true,
		checked: true, onlyUDP: c.onlyUDP, wrongStamps: c.wrongStamps,
		isInOrder: first.isInOrder() && !c.wrongStamps,
		Deliver:   func(Frame, string) {},
	}
}

// startSecond starts a connection that lasts until it fails, endSecond is called, or the camera is stopped.
func (c *Camera) startSecond(ctx context.Context, first *packetClock) {
	ctx, stop := context.WithCancel(context.WithoutCancel(ctx))
	s := &secondConnection{stop: stop, done: make(chan struct{})}

	copier := c.newCopier(first)
	copier.connected = s.packets.Store
	copier.Failed = func(*Failure) { stop() }
	copier.Record = func() Recording {
		s.endRecording()
		s.recording = c.Record()
		if s.recording == nil {
			stop()
			return nil
		}
		return openRecording{s.recording}
	}

	c.second = s
	go func() {
		defer close(s.done)
		copier.Run(ctx)
		s.ended = time.Now()
	}()

	// A hung disk may keep Run from reaching endSecond.
	go func(stopped <-chan struct{}) {
		select {
		case <-stopped:
			stop()
		case <-s.done:
		}
	}(c.stopped)
}

func (c *Camera) isStopped() bool {
	select {
	case <-c.stopped:
		return true
	default:
		return false
	}
}

func (s *secondConnection) endRecording() {
	if s.recording != nil {
		s.recording.End()
	}
}

func (s *secondConnection) hasEnded() bool {
	select {
	case <-s.done:
		return true
	default:
		return false
	}
}

// endSecond stops the second connection, if there is one, and waits for it.
func (c *Camera) endSecond() {
	if c.second != nil {
		c.second.stop()
		<-c.second.done
		c.second.endRecording()
		c.second = nil
	}
}

// reviewSecond gives up a second connection that has ended, or that keeps the decoder out. The
// next connection then records again.
func (c *Camera) reviewSecond() {
	s := c.second
	if s == nil || (!s.hasEnded() && s.refusals < maxRefusals) {
		return
	}

	c.endSecond()
	if c.isStopped() {
		return
	}
	if s.joined.IsZero() || s.ended.Sub(s.joined) < secondTrial || s.refusals >= maxRefusals {
		c.oneSessionUntil = time.Now().Add(oneSessionTime)
	}
}

// noteConnection is called before each connection of the decoder.
func (c *Camera) noteConnection() {
	c.reviewSecond()
	if c.second != nil && c.second.joined.IsZero() {
		c.second.joined = time.Now()
	}
}

// noteFailure counts the connections that have failed without a frame beside a second one.
func (c *Camera) noteFailure(hadFrames bool) {
	switch {
	case c.second == nil:
	case hadFrames:
		c.second.refusals = 0
	default:
		c.second.refusals++
	}
}

// protectRecording keeps the backlog of a connection's decoder from harming the recording. It
// returns why the connection must end, or nil.
func (c *Camera) protectRecording(ctx context.Context, packets *packetClock, backlog time.Duration) error {
	switch {
	case packets.recording == nil:
		if c.second != nil && c.second.hasEnded() {
			return errOtherWay
		}
	case c.copiesOnly():
	case c.second != nil && c.second.hasEnded():
		return c.abandonHandover(packets, backlog)
	case c.second != nil:
		if packets.reaches(c.second.packets.Load()) {
			return errOtherWay
		}
	case time.Now().Before(c.oneSessionUntil):
		if backlog > c.patience.oldAfter {
			return errTooSlow
		}
	case backlog > c.patience.splitAfter:
		packets.hold(true)
		c.startSecond(ctx, packets)
	}
	return nil
}

// abandonHandover follows the failure of a second connection. Its video is deleted once the first
// has it too. It returns why the first must end before that, or nil.
func (c *Camera) abandonHandover(packets *packetClock, backlog time.Duration) error {
	if backlog > c.patience.oldAfter {
		return errTooSlow
	}

	if second := c.second.packets.Load(); second.hasVideo() {
		if !packets.hasPassed(second.latest()) {
			return nil
		}
		second.deleteFirstSegment()
	}

	c.reviewSecond()
	packets.hold(false)
	return nil
}

// settleHandover is called when a connection's ffmpeg has exited. One that has failed during a
// handover may have got further than protectRecording has seen, even beyond the end of the second.
func (c *Camera) settleHandover(packets *packetClock) {
	if packets.recording == nil || c.second == nil {
		return
	}

	hasEnded, second := c.second.hasEnded(), c.second.packets.Load()
	packets.noteExit()
	if hasEnded && (!second.hasVideo() || packets.latest().After(second.latest())) {
		packets.cancelCut()
	} else {
		packets.reaches(second)
	}
	c.reviewSecond()
}
