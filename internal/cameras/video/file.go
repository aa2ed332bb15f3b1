package video

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
)

var (
	// ErrNotVideo is returned for a file that has no video track, or is no container of one.
	ErrNotVideo = errors.New("not a video")
	// ErrTruncated is returned after the last frame of a file that is shorter than it declares.
	ErrTruncated = errors.New("the video is cut off")
	// ErrDamaged is returned after the last frame of a file in which frames are missing or wrong.
	ErrDamaged = errors.New("the video is damaged")
	// ErrUnreadable wraps the error of the reader that was given to ProbeContent.
	ErrUnreadable = errors.New("the video cannot be read")
)

// File is a video file.
type File struct {
	Path string
	// Duration is the duration that the file declares, or 0.
	Duration time.Duration
	// Created is the creation time in the file's metadata, or zero.
	Created time.Time

	format, codec, track, transfer        string        // as ffmpeg names them
	width, height                         int           // 0 if they are not known
	interval                              time.Duration // between frames, on average; 0 if it is not known
	cut                                   bool          // its length does not fit its format
	isYUV, hasBFrames, beginsWithKeyframe bool

	size            int64
	headerErrors    int  // see health
	isReordered     bool // frames are stored in another order than they are shown
	hasConstantRate bool // its index shows that
	mayHaveFields   bool // a packet may be half a frame
	startsLate      bool // there is room for frames before its first one

	content  *io.SectionReader // replaces Path
	firstPTS time.Duration     // of the video track
	period   Period
}

// Decode starts decoding. PTS counts from the start of the file. The caller must close the Decoder.
//
// Errors: images.ErrNoFFmpeg; ErrInvalidArgument for the options.
func (f File) Decode(ctx context.Context, opts Options) (*Decoder, error) {
	r := &fileReader{ctx: ctx, file: f, slot: -1, plan: plan{
		Options: opts, track: f.track, transfer: f.transfer, isOdd: f.width%2+f.height%2 > 0,
		quick: f.isYUV && opts.Pixels != wire.PixelsBGR24, skipUnreferenced: f.gainsBySkipping(opts), oneThread: f.needsOneThread(opts),
	}}
	r.structure = sync.OnceValues(f.readStructure)
	r.timestamps = sync.OnceValue(r.readTimestamps)
	r.hasStray = sync.OnceValue(f.hasStray)

	if r.seek = f.seekTarget(opts); r.seek > 0 {
		r.plan.skipUnreferenced = false
	}
	if err := r.start(); err != nil {
		return nil, err
	}
	return &Decoder{from: r}, nil
}

// gainsBySkipping reports whether it pays to decode only the frames that others refer to. Small
// videos cost so little that they rather keep the first frame of each interval.
func (f File) gainsBySkipping(opts Options) bool {
	return f.hasBFrames && f.width*f.height >= 640*360 && f.Duration > 0 && f.beginsWithKeyframe &&
		!opts.Keyframes && opts.FPS > 0 && f.interval > 0 && 4*opts.FPS*f.interval.Seconds() <= 1.001
}

// needsOneThread reports whether more threads would only cost time. Keyframes are too far apart to
// be decoded side by side, and a small frame is decoded faster than it is delivered. With more
// threads, ffmpeg also stops at the second video of a chained Ogg.
func (f File) needsOneThread(opts Options) bool {
	return opts.Keyframes || f.format == "ogg" || (opts.FPS == 0 && f.width > 0 && f.width*f.height <= 640*480)
}

// fileReader reads a file with a plan that saves time. If that turns out not to suit the file, it
// starts again with a plain one, and continues where it was.
type fileReader struct {
	ctx      context.Context
	file     File
	plan     plan
	pipeline *pipeline
	taken    int64         // frames, from all pipelines
	repeated int64         // frames of this pipeline that an earlier one has given
	slot     int64         // the latest frame's interval of FPS
	seek     time.Duration // where decoding begins

	closesPauses bool // see takesStrayForPause
	// Each of these reads the file again, at its first call.
	structure  func() (structure, error)
	timestamps func() []int64
	hasStray   func() bool

	timeline timeline
	ahead    *Frame // the next frame, whose timestamp judges that of the one before
	result   error  // of the pipeline
	end      time.Duration
}

func (r *fileReader) start() error {
	p := r.file.reader()
	p.args = slices.Concat(r.pauseArgs(), seekArgs(r.seek), p.args)
	p.log.health.strict = r.file.beginsWithKeyframe && r.seek == 0
	started, err := decode(r.ctx, p, r.plan)
	if err == nil {
		r.pipeline, r.repeated = started, r.taken
	}
	return err
}

func (r *fileReader) close() {
	if r.pipeline.close(); r.ahead != nil {
		r.ahead.Release()
	}
}

func (r *fileReader) nextOfFile() (Frame, error) {
	if r.ahead == nil && r.result == nil {
		r.advance()
	}
	if r.ahead == nil {
		return Frame{}, r.finish()
	}
	f := *r.ahead
	following := f.mark.ticks
	if r.advance(); r.ahead != nil {
		following = r.ahead.mark.ticks
	}
	f.Ticks = r.timeline.place(f.mark.ticks, following)
	f.PTS = ticksToDuration(f.Ticks)
	return f, nil
}

// advance sets ahead, or else result.
func (r *fileReader) advance() {
	for r.ahead = nil; r.ahead == nil && r.result == nil; {
		f, err := r.pipeline.next()
		switch {
		case err == nil && r.repeated > 0:
			f.Release()
			r.repeated--
			continue
		case errors.Is(err, errNoDirectRead):
			r.plan.DirectRead = false
		case err != nil && r.plan.quick && r.pipeline.process.log.matches(refusesQuick):
			r.plan.quick = false
		case r.seek > 0 && r.taken == 0 && r.missesStart(f, err):
			r.seek = 0
		case r.plan.skipUnreferenced && r.missesSlot(f, err):
			r.plan.skipUnreferenced = false
		case r.takesStrayForPause(f):
			r.closesPauses = true
			r.timestamps = sync.OnceValue(r.readTimestamps)
		case err != nil:
			r.result = err
			continue
		default:
			r.ahead, r.taken, r.slot = &f, r.taken+1, r.slotOf(ticksToDuration(f.mark.ticks))
			continue
		}
		f.Release()
		r.pipeline.close()
		r.result = r.start()
	}
}

func (r *fileReader) slotOf(at time.Duration) int64 {
	return int64(SlotOf(at.Seconds(), r.plan.FPS))
}

// missesSlot reports whether an interval of FPS before this frame or end has had no frame.
func (r *fileReader) missesSlot(f Frame, err error) bool {
	if err == nil {
		return r.slotOf(ticksToDuration(f.mark.ticks)) != r.slot+1
	}
	if err != io.EOF || r.slotOf(r.file.Duration-r.file.interval) <= r.slot {
		return false
	}
	e, err := r.file.measure(r.ctx, r.plan.FFmpeg, r.seek)
	return err != nil || r.slotOf(e.lastPicture) > r.slot
}
