package video

import (
	"cmp"
	"context"
	"errors"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
)

// Recording receives the copied segments of one connection.
type Recording interface {
	// Dir is the directory in which ffmpeg writes 000000.ts, 000001.ts and so on.
	Dir() string
	// Clock gives the capture time of a PTS in 1/90000 s. It must not block.
	Clock(pts int64, at time.Time)
	// End is called after ffmpeg has exited.
	End()
}

// Camera decodes a network camera. Run calls its functions one at a time, except Record.
type Camera struct {
	Address wire.CameraAddress
	Trust   Trust
	Options Options
	// RecordOnly decodes nothing. Deliver then gets a frame without pictures for each packet.
	RecordOnly bool
	// RecordedApart says that another Camera records this one. The times of both then agree.
	RecordedApart bool
	// Deliver receives each frame, with the camera's own resolution. It must not block.
	Deliver func(f Frame, size string)
	// Failed is called when a connection has ended.
	Failed func(*Failure)
	// Record is called before each connection whose video can be copied, which JPEGs cannot.
	// It may be nil, or return nil. If decoding falls behind, a second connection takes over the
	// recording, and calls it concurrently.
	Record func() Recording
	// Await, if it is not nil, is called before each connection, and may delay it until ctx ends.
	Await func(ctx context.Context)
	// Admitted, if it is not nil, is called when an RTSP or HTTP camera has accepted the URL and
	// the login of a connection.
	Admitted func()

	pictureTimeout time.Duration // 0 means the constant
	started        time.Time
	stopped        <-chan struct{} // closed when the context of Run ends
	times          captureTimes
	delivered      int64
	patience       patience // the zero value means the default
	relief         relief
	connected      func(*packetClock) // if it is not nil, it is called for each ffmpeg

	teardownTimeout time.Duration // 0 means the constant

	second          *secondConnection // records instead, if it is not nil
	oneSessionUntil time.Time         // the camera has refused a second connection
	recordsToo      bool              // the latest connection had a recording
	pause           recordingPause
	jumpedAt        time.Time // when the clock of a recorded connection last jumped

	// What earlier connections have shown:
	attempted     bool   // there has been one
	checked       bool   // ffmpeg can be used
	selfTested    bool   // fallback is known
	refusedQuick  bool   // see plan.quick
	onlyUDP       bool   // the camera has refused TCP in a way that ffmpeg does not understand
	transfer      string // see plan.transfer
	tooSlowForHDR bool   // tone mapping has been given up
	size          string // of the video
	sendsStills   bool   // see feed.stills
	wrongStamps   bool   // the camera's timestamps would misplace the recording
	isInOrder     bool   // the video has no B-frames; only a second connection knows that
	fallback      error  // see Frame.Fallback
}

const (
	// pictureTimeout is how long a camera may send no picture. The first may take twice as long.
	pictureTimeout = 10 * time.Second
	// keyframeTimeout replaces it if only keyframes are decoded.
	keyframeTimeout = time.Minute
	// maxHeldBack is how long a decoder may hold back a keyframe.
	maxHeldBack = 3 * keyframeTimeout
	// loginPause follows a refused login, because cameras lock accounts after a few attempts.
	loginPause = time.Minute
)

// Run connects again and again until ctx ends.
func (c *Camera) Run(ctx context.Context) {
	if c.started.IsZero() {
		c.started, c.times = time.Now(), captureTimes{latest: math.MinInt64}
	}
	c.patience = cmp.Or(c.patience, defaultPatience())
	c.stopped = ctx.Done()
	defer c.endSecond()

	for backoff := retry.NewBackoff(500*time.Millisecond, 5*time.Second); ; {
		if c.Await != nil {
			c.Await(ctx)
		}
		if ctx.Err() != nil {
			return
		}

		before := c.delivered
		c.noteConnection()
		c.reviewEffort()
		err := c.attempt(ctx)
		if ctx.Err() != nil {
			return
		} else if other, ok := errors.AsType[otherTransfer](err); ok {
			c.transfer = string(other)
			continue
		} else if err == errOtherWay {
			continue
		} else if err == errWrongStamps {
			c.wrongStamps = true
			continue
		} else if err == errTooSlow {
			c.Failed(c.relieve())
			continue
		}

		c.noteFailure(c.delivered > before)
		c.wrongStamps = false // the camera may have been restarted
		failure := failureOf(err)
		failure.Detail = quotable(failure.Detail, secrets(c.Address))
		if c.Failed(failure); c.delivered > before {
			backoff.Reset()
		}
		pause := min(backoff.NextBackOff(), 5*time.Second)
		if failure.Cause == wire.CauseLogin {
			pause = loginPause
		}
		if !retry.Sleep(ctx, pause) {
			return
		}
	}
}

// errOtherWay ends a connection that has shown that ffmpeg needs other arguments.
var errOtherWay = errors.New("ffmpeg needs other arguments")

// errWrongStamps ends a recorded connection whose timestamps keep losing or gaining time. A segment
// has only one offset, so the next ffmpeg replaces them with the times of arrival.
var errWrongStamps = errors.New("the camera's timestamps are wrong")

// attempt checks ffmpeg and connects. The check starts an ffmpeg of its own, which would prolong the
// pause of a camera that moves. So the first attempt connects at once. An ffmpeg that is too old
// refuses the arguments for decoding, and the check then runs to give a clearer error.
func (c *Camera) attempt(ctx context.Context) error {
	checkLater := !c.attempted && !c.RecordOnly && c.Options.HWAccel == ""
	c.attempted = true
	if checkLater {
		err := c.connect(ctx)
		return cmp.Or(c.checkFFmpeg(ctx), err)
	}

	if err := c.checkFFmpeg(ctx); err != nil {
		return err
	}
	return c.connect(ctx)
}

// checkFFmpeg runs [Check], unless ffmpeg has already passed it or has delivered a frame.
func (c *Camera) checkFFmpeg(ctx context.Context) error {
	if c.checked || c.delivered > 0 || ctx.Err() != nil {
		return ctx.Err()
	}

	if err := Check(ctx, c.Options); err != nil {
		c.selfTested = false // another ffmpeg will be installed
		return err
	}
	c.checked = true
	return nil
}

// connect runs one ffmpeg. Each of its ends is a failure, whatever its exit code.
func (c *Camera) connect(ctx context.Context) (err error) {
	if !c.selfTested && c.Options.readsDirectly() {
		c.fallback = CheckDirectRead(ctx, c.Options.FFmpeg)
		c.selfTested = ctx.Err() == nil // an interrupted self-test has shown nothing
	}
	var pumping sync.WaitGroup
	defer pumping.Wait()
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)

	conn := new(connection)
	watchdog := c.watchdog(func(silent error) {
		if conn.pace.backlog(time.Now()) > c.patience.oldAfter {
			silent = errTooSlow
		}
		stop(silent)
	})
	watchdog.start()
	defer watchdog.stop()
	in, err := c.open(ctx)
	if err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	if in.isAdmitted && c.Admitted != nil {
		c.Admitted()
	}
	c.sendsStills = in.stills
	if c.wrongStamps {
		in.args = append([]string{"-use_wallclock_as_timestamps", "1"}, in.args...)
	}

	recording, began := c.beginRecording(in), time.Now()
	if recording != nil {
		defer recording.End()
	}
	c.recordsToo = recording != nil

	stdin, toStdin, err := os.Pipe()
	if err != nil {
		return err
	}
	var pumpFailure atomic.Pointer[Failure]
	pumping.Go(func() {
		defer toStdin.Close()
		if err := in.pump(toStdin); err != nil && !errors.Is(err, syscall.EPIPE) {
			pumpFailure.Store(failureOf(err)) // ffmpeg still finishes what it has
		}
	})
	p := &process{args: in.args, stdin: stdin, secrets: secrets(c.Address), log: messages{isLive: true}}
	if !c.copiesOnly() && !in.stills && !c.tooSlowForHDR {
		if p.report, err = c.watchTransfer(&pumping, stop); err != nil {
			stdin.Close()
			return err
		}
	}

	packets := &packetClock{
		recording: recording, began: began, lag: in.lag, pace: &conn.pace,
		timesFrames: c.decoding().Keyframes && !in.stills && !c.copiesOnly(),
	}
	if c.connected != nil {
		c.connected(packets)
	}

	var packetLines *os.File
	isRecorded := recording != nil || c.second != nil || (c.RecordedApart && !in.stills)
	if isRecorded || packets.timesFrames {
		if packetLines, p.packets, err = os.Pipe(); err != nil {
			closeAll([]*os.File{stdin, p.report})
			return err
		}
		defer packetLines.Close()
	}

	d, err := c.start(ctx, p, in, recording)
	if closeAll([]*os.File{stdin, p.report, p.packets}); err != nil {
		return err
	}
	watchdog.follow(loadMeter(p.pid))

	conn.alive = watchdog.alive
	conn.in, conn.frames, conn.packets, conn.clock = in, d, packets, clock{stampsArrivals: c.wrongStamps}

	var following sync.WaitGroup
	supervised, endSupervision := context.WithCancel(ctx)
	following.Go(func() {
		if err := c.supervise(supervised, conn); err != nil {
			stop(err)
		}
	})
	if packetLines != nil {
		following.Go(func() { packets.follow(packetLines, clock{stampsArrivals: c.wrongStamps}, stop) })
	}
	defer func() {
		endSupervision()
		d.close()
		following.Wait()
		if err == errUnwritable {
			err = c.failRecording(p, recording, time.Since(began))
		}

		_, isOtherTransfer := errors.AsType[otherTransfer](err)
		wasTrial := c.second == nil && (isOtherTransfer || err == errOtherWay)
		c.settleHandover(packets)
		packets.end(wasTrial)
		err = c.settleStamps(packets, err)
	}()

	before := c.delivered
	err = c.deliver(conn)
	if _, isFailure := errors.AsType[*Failure](err); isFailure || err == errWrongStamps || ctx.Err() != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	if errors.Is(err, errNoDirectRead) {
		c.fallback = err
		return errOtherWay
	}
	if conn.isUnwritable() {
		return errUnwritable
	}
	if c.triesOtherWay(p, c.delivered > before) {
		return errOtherWay
	}
	return cmp.Or(pumpFailure.Load(), failureOfFFmpeg(p, in, err))
}

// watchdog returns one whose times suit the options.
func (c *Camera) watchdog(end func(error)) *watchdog {
	silence := cmp.Or(c.pictureTimeout, pictureTimeout)
	first := 2 * silence
	if c.decoding().Keyframes {
		first, silence = keyframeTimeout, keyframeTimeout
	}
	if c.Options.FPS > 0 {
		silence = max(silence, time.Duration(3*float64(time.Second)/c.Options.FPS))
	}
	return &watchdog{first: first, silence: silence, end: end}
}

// start starts ffmpeg. recording may be nil.
func (c *Camera) start(ctx context.Context, p *process, in *feed, recording Recording) (*pipeline, error) {
	if strings.HasPrefix(c.Address.Scheme, "rtsp") {
		p.session = &session{timeout: cmp.Or(c.teardownTimeout, teardownTimeout)}
	}

	var segments []string
	if recording != nil {
		segments = segmentOutput(recording.Dir())
	}
	if recording != nil && !c.copiesOnly() {
		p.args = append([]string{"-thread_queue_size", strconv.Itoa(readAhead)}, p.args...)
	}

	how := plan{Options: c.decoding(), live: true, threads: c.relief.threads, transfer: c.transfer, quick: !in.stills && !c.refusedQuick && c.Options.Pixels != wire.PixelsBGR24}
	how.oneThread = how.threads == 0 || how.Keyframes // each further thread would hold a keyframe back
	how.DirectRead = how.DirectRead && c.fallback == nil
	switch {
	case c.RecordOnly && in.stills:
		return nil, unsupported("the camera sends JPEGs, which are recorded as frames: leave out --record-only and --record-url")
	case c.copiesOnly():
		p.args = slices.Concat(p.args, packetOutput(3), segments)
		return startPipeline(ctx, p, Options{FFmpeg: c.Options.FFmpeg}, nil)
	case in.stills:
		how.FPS = 0
	}
	return decode(ctx, p, how, segments...)
}

// triesOtherWay learns from an ended ffmpeg, and reports whether to connect again at once.
func (c *Camera) triesOtherWay(p *process, worked bool) bool {
	switch wasUDP := c.onlyUDP; {
	case !c.refusedQuick && p.log.matches(refusesQuick):
		c.refusedQuick = true
		return true
	case !worked && c.Address.Scheme == "rtsp":
		c.onlyUDP = !wasUDP && refusesTransport(p)
		return c.onlyUDP
	}
	return false
}
