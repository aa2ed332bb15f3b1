package recording

import (
	"errors"
	"io"
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// ErrEmpty is returned for a file without a whole frame.
var ErrEmpty = errors.New("the segment has no frame")

// ErrCodec is returned for video that MPEG-TS cannot hold, such as MJPEG.
var ErrCodec = errors.New("the camera's encoding cannot be recorded: set it to H.264 or H.265")

// futureSlack is how far a frame's time may lie after the moment at which it was written. A
// camera is restarted when its clock is that far ahead.
const futureSlack = 5 * time.Second

// ErrClockJump is returned for a file whose last frames have no known time, because the
// camera's clock jumped.
var ErrClockJump = errors.New("the camera's clock jumped")

// maxStrays is how many frames in a row may have wrong timestamps without being a jump of the clock.
const maxStrays = 2

// stampedFrame is a frame of a file. Its timestamps do not wrap.
type stampedFrame struct{ offset, pts, dts int64 }

// ScanVideo describes a file of ffmpeg's segment output, which was last modified at written.
// A frame's time is zero plus its PTS. The segment ends before a frame that is cut off. It keeps
// stray frames, whose timestamps eachRepaired replaces.
//
// Errors: ErrEmpty, ErrCodec, and those of r. With ErrClockJump, the segment describes the
// frames before the jump, of which there may be none.
func ScanVideo(r io.Reader, zero, written time.Time) (Segment, error) {
	s := Segment{Kind: wire.RecordedVideo}
	now := ticksOf(written.Sub(zero))
	var frames []stampedFrame
	err := eachPacket(r, func(p *packet, offset int64) bool {
		if name, isMap := p.codec(); isMap {
			s.Codec = name
		} else if pts, dts := p.stamps(); pts != nil {
			frames = append(frames, stampedFrame{offset, now + ticksAfter(readStamp(pts), now), now + ticksAfter(readStamp(dts), now)})
		}
		s.Bytes = offset + packetSize
		return true
	})
	if n := len(frames); errors.Is(err, errCutOff) && n > 0 {
		s.Bytes, frames = frames[n-1].offset, frames[:n-1]
	} else if err != nil && !errors.Is(err, errCutOff) {
		return Segment{}, err
	}
	if len(frames) == 0 {
		return Segment{}, ErrEmpty
	}
	if s.Codec == "" {
		return Segment{}, ErrCodec
	}
	trusted := trustedFrames(frames, now+ticksOf(futureSlack))
	if len(trusted) == 0 {
		return Segment{}, ErrClockJump
	}
	begin, end := trusted[0], trusted[len(trusted)-1]+1
	if s.Frames, err = len(frames), nil; s.Frames-end > maxStrays {
		s.Frames, s.Bytes, err = end, frames[end].offset, ErrClockJump
	}
	first, last := frames[begin].pts, frames[begin].pts
	for _, i := range trusted {
		first, last = min(first, frames[i].pts), max(last, frames[i].pts)
	}
	step := (last - first) / int64(max(1, end-begin-1)) // for the strays at both ends
	first, last = first-int64(begin)*step, last+int64(s.Frames-end)*step
	s.From, s.PTS = zero.Add(durationOf(first)).UTC(), first&(tickWrap-1)
	s.To = endOfFrames(s.From, zero.Add(durationOf(last)).UTC(), s.Frames)
	return s, err
}

// trustedFrames returns the indexes of the frames whose timestamps agree with those around
// them and are not after limit. It stops at a jump of the clock.
func trustedFrames(frames []stampedFrame, limit int64) (trusted []int) {
	follows := func(a, b stampedFrame) bool { return b.dts >= a.dts && b.dts-a.dts < ticksOf(longestSegment) }
	for i, previous := 0, -1; i < len(frames) && i-previous <= maxStrays+1; i++ {
		f, next := frames[i], frames[i+1:min(len(frames), i+2+maxStrays)]
		confirmed := slices.ContainsFunc(next, func(n stampedFrame) bool { return follows(f, n) })
		switch {
		case f.pts > limit || durationOf(f.pts-f.dts).Abs() >= longestSegment:
		case previous < 0 && len(next) > 0 && !confirmed:
		case previous >= 0 && !follows(frames[previous], f):
		case previous >= 0 && len(next) > 0 && !follows(f, next[0]) && follows(frames[previous], next[0]):
		default:
			trusted, previous = append(trusted, i), i
		}
	}
	return trusted
}

// eachRepaired is like eachPacket for the data of a segment. It gives each stray frame
// timestamps just after those of the frame before it.
func eachRepaired(r io.Reader, s *Segment, f func(p *packet, offset int64) bool) error {
	length, step := ticksOf(s.To.Sub(s.From)), max(1, ticksOf(interval(s))/2)
	shown, decoded, begun := -step, -step, false // of the latest frame, counted from s.PTS
	return eachPacket(r, func(p *packet, offset int64) bool {
		if pts, dts := p.stamps(); pts != nil {
			at, due := ticksAfter(readStamp(pts), s.PTS), ticksAfter(readStamp(dts), s.PTS)
			if at < 0 || max(at, due) > length || due <= -ticksOf(longestSegment) || begun && due < decoded {
				at, due = shown+step, decoded+step
				writeStamp(pts, s.PTS+at)
				writeStamp(dts, s.PTS+due)
			} else {
				begun = true
			}
			shown, decoded = at, due
		}
		return f(p, offset)
	})
}
