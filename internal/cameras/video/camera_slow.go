package video

import (
	"context"
	"errors"
	"math"
	"runtime"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
)

// SlowRemedy says what to do about wire.CauseTooSlow.
const SlowRemedy = "use the camera's substream, fewer sizes or a lower rate, or give the agent more processor time"

const (
	// A stream with more than largeStream pixels gets up to maxThreads if one is too slow.
	largeStream = 1280 * 720
	maxThreads  = 4
)

// patience holds the times after which a Camera reacts to a slow decoder. Tests shorten them.
type patience struct {
	// splitAfter is the backlog at which the recording gets a second connection.
	splitAfter time.Duration
	// oldAfter is the backlog at which frames are dropped. If it stays for failAfter, the connection ends.
	oldAfter, failAfter time.Duration
	// retryAfter is how long decoding gives way at first. That doubles up to maxRetryAfter.
	retryAfter, maxRetryAfter time.Duration
}

func defaultPatience() patience {
	return patience{
		splitAfter: 1500 * time.Millisecond, oldAfter: 3 * time.Second, failAfter: 10 * time.Second,
		retryAfter: time.Minute, maxRetryAfter: 15 * time.Minute,
	}
}

// Effort says how much of a camera's video is decoded.
type Effort int

const (
	DecodeAsAsked   Effort = iota
	DecodeKeyframes        // because decoding has been too slow
	DecodeNothing          // because even that was too slow for the recording in the same connection
)

// relief is what a Camera has changed because decoding was too slow.
type relief struct {
	threads int // of the decoder; 0 means one
	effort  Effort
	until   time.Time     // when to decode as asked again
	pause   time.Duration // the latest time for which decoding has given way

	interval time.Duration // between the frames that were asked for
	previous time.Time     // the frames up to this time are delivered or counted
}

// errTooSlow ends a connection whose ffmpeg cannot keep up.
var errTooSlow = errors.New(wire.CauseTooSlow)

// decoding returns the options of the next connection.
func (c *Camera) decoding() Options {
	opts := c.Options
	opts.Keyframes = opts.Keyframes || c.relief.effort == DecodeKeyframes
	return opts
}

// copiesOnly reports whether the next connection decodes nothing.
func (c *Camera) copiesOnly() bool { return c.RecordOnly || c.relief.effort == DecodeNothing }

// supervise follows the pace of a connection. It returns why that must end, or nil when ctx ends.
func (c *Camera) supervise(ctx context.Context, conn *connection) error {
	for pause := idlePause; retry.Sleep(ctx, pause); {
		var backlog time.Duration
		if pause = conn.pace.check(conn.frames.process); pause == busyPause {
			backlog = conn.pace.backlog(time.Now())
		}
		// Old frames are dropped anyway. Without their copies, ffmpeg may catch up.
		hurries := &conn.frames.hurries
		hurries.Store(backlog > c.patience.oldAfter || (hurries.Load() && backlog > maxLag))

		if err := c.protectRecording(ctx, conn.packets, backlog); err != nil {
			return err
		}

		if conn.isUnwritable() {
			return errUnwritable
		}
		if c.pause.isOver() {
			return errOtherWay
		}

		limit := c.patience.oldAfter + c.patience.failAfter
		isHandingOver := c.recordsToo && c.second != nil
		if isHandingOver {
			limit += handoverTime
		}
		if isHandingOver && backlog > c.patience.oldAfter {
			conn.noteProgress()
		}

		switch {
		case backlog > limit:
			return errTooSlow
		case c.relief.effort != DecodeAsAsked && time.Now().After(c.relief.until) && !isHandingOver:
			return errOtherWay
		}
	}
	return nil
}

// relieve makes the next connection cheaper, after one that was too slow.
func (c *Camera) relieve() *Failure {
	failure := &Failure{wire.CauseTooSlow, SlowRemedy}
	width, height := dimensions(c.size)

	switch r := &c.relief; {
	case c.copiesOnly() || c.sendsStills:
	case c.recordsToo && c.second == nil:
		c.giveWayToRecording()
	case c.transfer != "":
		c.giveUpToneMapping(failure)
	case r.threads == 0 && width*height > largeStream && runtime.GOMAXPROCS(0) > 1 && !c.decoding().Keyframes:
		r.threads = min(runtime.GOMAXPROCS(0), maxThreads)
	case !c.decoding().Keyframes:
		c.giveWay()
	}
	return failure
}

// giveWay decodes only keyframes for a while. The while grows if decoding was too slow again soon after the last one.
func (c *Camera) giveWay() {
	r := &c.relief
	if time.Since(r.until) > c.patience.maxRetryAfter {
		r.pause = 0
	}

	r.pause = min(max(2*r.pause, c.patience.retryAfter), c.patience.maxRetryAfter)
	r.effort, r.until = DecodeKeyframes, time.Now().Add(r.pause)
}

// giveWayToRecording takes large steps and keeps them long, because each new connection costs the
// recording some seconds.
func (c *Camera) giveWayToRecording() {
	effort := DecodeKeyframes
	if c.decoding().Keyframes {
		effort = DecodeNothing
	}
	c.relief.effort, c.relief.until = effort, time.Now().Add(2*c.patience.maxRetryAfter)
}

// reviewEffort decodes as asked again, if that is due.
func (c *Camera) reviewEffort() {
	if time.Now().After(c.relief.until) {
		c.relief.effort = DecodeAsAsked
	}
}

// framesUpTo returns how many frames were asked for since the previous call that has returned any.
func (r *relief) framesUpTo(t time.Time) int {
	if r.previous.IsZero() || r.interval <= 0 || t.Before(r.previous) {
		r.previous = t
		return 1
	}

	n := math.Round(float64(t.Sub(r.previous)) / float64(r.interval))
	r.previous = r.previous.Add(time.Duration(n) * r.interval)
	return int(n)
}

// threadDelay returns how long the decoder's further threads hold a frame back: one frame each.
func (c *Camera) threadDelay(ffmpeg *process) (delay time.Duration) {
	if c.relief.threads > 1 && !c.copiesOnly() {
		ffmpeg.withHealth(func(h *health) { delay = ticksToDuration(h.step) })
	}
	return min(delay, maxLag) * time.Duration(max(c.relief.threads-1, 0))
}
