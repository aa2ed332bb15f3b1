package video

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"strconv"
	"time"
)

// ErrBehindEnd is returned for a period that begins after the last frame of a file.
var ErrBehindEnd = errors.New("the period begins behind the end of the video")

// Period selects the frames of a file whose PTS is at least From, and less than To. A To of 0 means
// the end.
type Period struct{ From, To time.Duration }

// Within returns the file with only the frames of a period. They have the same PTS as in the
// whole file. program is that of Probe.
//
// Errors: ErrBehindEnd, if the file declares its duration (otherwise the Decoder returns it);
// ErrUnreadable; ctx's.
func (f File) Within(ctx context.Context, program string, p Period) (File, error) {
	f.period = p
	if f.Duration == 0 || p.From < f.Duration {
		return f, nil
	}

	// A writer that was interrupted may have declared too little. If ffmpeg fails here, it has found no more.
	e, err := f.measure(ctx, program, max(0, f.Duration-tolerance))
	if ctx.Err() != nil || errors.Is(err, ErrUnreadable) {
		return f, cmp.Or(ctx.Err(), err)
	}
	if e.lastPicture >= f.Duration {
		f.Duration = e.end
	}

	if p.From >= f.Duration {
		return f, behindEnd(f.Duration)
	}
	return f, nil
}

func behindEnd(end time.Duration) error {
	return fmt.Errorf("%w, which is at %.1f s", ErrBehindEnd, end.Seconds())
}

func durationToTicks(d time.Duration) int64 { return int64(math.Round(d.Seconds() * ticksPerSecond)) }

// seekTarget returns where decoding begins. That is early enough for FPS to select the same frames
// as in the whole file. Formats without a declared duration have no index, and their timestamps may
// jump, so a position in them is known only by reading up to it.
func (f File) seekTarget(opts Options) time.Duration {
	seconds := f.period.From.Seconds() - 0.5
	if opts.FPS > 0 {
		seconds -= 1 / opts.FPS
	}
	if f.Duration == 0 || f.interval == 0 || seconds <= 0 {
		return 0
	}
	return time.Duration(seconds * float64(time.Second))
}

// seekArgs makes ffmpeg begin at the keyframe before a position, and keep the timestamps.
func seekArgs(to time.Duration) []string {
	if to == 0 {
		return nil
	}
	at := strconv.FormatInt(to.Microseconds(), 10) + "us"
	return []string{"-noaccurate_seek", "-ss", at, "-itsoffset", at}
}

// missesStart reports whether a seek has led to no good frame before the period, given the
// pipeline's first result.
func (r *fileReader) missesStart(f Frame, err error) bool {
	if err != nil {
		return err == io.EOF
	}
	return f.mark.leading || f.mark.smeared || f.mark.ticks > durationToTicks(r.file.period.From)
}

// next returns the next frame of the period.
func (r *fileReader) next() (Frame, error) {
	from, to := durationToTicks(r.file.period.From), durationToTicks(r.file.period.To)
	for {
		f, err := r.nextOfFile()
		switch {
		case err == io.EOF && from > 0 && r.timeline.last < from && r.end <= r.file.period.From:
			return f, behindEnd(r.end)
		case err != nil:
			return f, err
		case to > 0 && f.Ticks >= to:
			f.Release()
			return Frame{}, r.finishPeriod()
		case from == 0 || f.Ticks >= from:
			f.Number = r.numberOf(f)
			return f, nil
		}
		f.Release()
	}
}
