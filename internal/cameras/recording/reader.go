package recording

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/video"
)

// Reader reads the segments that Find has returned. It has one object open at a time.
type Reader struct {
	Store func(wire.FrameDBID) *objects.Store
	// FFmpeg names the program; the default is the one in PATH.
	FFmpeg string
	// Starts, if not nil, is told the start of an MP4 before its first byte is written.
	Starts func(time.Time)
	// Upright turns video by the Rotate of its segments. Recorded frames are turned already.
	Upright bool
}

func (r *Reader) read(ctx context.Context, s *Segment, f func(io.Reader) error) error {
	object, err := r.Store(s.Instance).Get(ctx, objects.Key(s.Key), objects.GetOptions{})
	if errors.Is(err, wire.ErrNotFound) {
		return wire.Errorf(wire.CodeNotFound, "the segment of %s has expired or was deleted meanwhile: begin later", s.From.Format(time.RFC3339))
	}
	if err == nil {
		defer object.Close()
		err = f(object)
	}
	if err != nil {
		return fmt.Errorf("segment %s in %s: %w", s.Key, s.Instance, err)
	}
	return nil
}

// MP4 writes a period as a fragmented MP4 without its gaps. Video is copied, from the keyframe
// before the period. Frames are encoded as H.264. The MP4's creation time is that of its start.
//
// Errors: ErrConflict (the encoding or the rotation changes, or the frames are no pictures), ErrNotFound (no
// frame lies in the period, or a segment is gone), those of ffmpeg, the instances and w.
func (r *Reader) MP4(ctx context.Context, w io.Writer, segments []Segment, p wire.Period) error {
	first := &segments[0]
	for _, s := range segments {
		if s.Kind != first.Kind || (s.Kind != wire.RecordedFrames && s.Codec != first.Codec) {
			return errChange(first, &s)
		}
		if from, to := r.rotationOf(first), r.rotationOf(&s); from != to {
			return wire.Errorf(wire.CodeConflict,
				"the camera's rotation changes from %d to %d degrees at %s, and one upright video cannot hold both: get the parts separately",
				from, to, s.From.Format(time.RFC3339Nano))
		}
	}
	if first.Kind == wire.RecordedFrames {
		begin, err := r.checkStills(ctx, segments, withEnd(p))
		if err != nil {
			return err
		}

		start := r.starts(begin.From)
		return pipe(
			func(stills io.Writer) error { return r.writeStills(ctx, stills, begin.Codec, segments, withEnd(p)) },
			func(stills io.Reader) error {
				return video.EncodeMP4(ctx, r.FFmpeg, stills, begin.Codec, start, w)
			})
	}
	spans := spansOf(segments, withEnd(p))
	_, keyframe, err := r.keyframeBefore(ctx, &spans[0].segments[0], p.From)
	if err != nil {
		return err
	}
	start := r.starts(keyframe)
	return pipe(
		func(ts io.Writer) error { return r.join(ctx, ts, true, spans...) },
		func(ts io.Reader) error {
			return video.CopyMP4(ctx, r.FFmpeg, ts, first.Codec, start, r.rotationOf(first), w)
		})
}

func errChange(before, after *Segment) error {
	return wire.Errorf(wire.CodeConflict, "the recording changes from %s %q to %s %q at %s, and one video cannot hold both: get the parts separately",
		before.Kind, before.Codec, after.Kind, after.Codec, after.From.Format(time.RFC3339Nano))
}

// checkStills describes the first frame in p, and refuses a change of the encoding before any byte is sent.
// A segment names only its first frame's encoding. The next one shows a change in it, so only the ends are read.
// A change that is undone before the next segment is left to writeStills.
func (r *Reader) checkStills(ctx context.Context, segments []Segment, p wire.Period) (first *Segment, err error) {
	for i := range segments {
		s := &segments[i]
		if first != nil && s.Codec != first.Codec {
			// The change may lie within the previous segment.
			_, err := r.checkFrames(ctx, segments[i-1:i], p, first)
			return nil, cmp.Or(err, errChange(first, s))
		}

		if first == nil || i == len(segments)-1 {
			if first, err = r.checkFrames(ctx, segments[i:i+1], p, first); err != nil {
				return nil, err
			}
		}
	}

	if first == nil {
		return nil, noFrame(&segments[0])
	}
	return first, nil
}

// checkFrames compares the frames in p with first. If that is nil, it returns the first of them instead.
func (r *Reader) checkFrames(ctx context.Context, segments []Segment, p wire.Period, first *Segment) (*Segment, error) {
	for f, err := range r.stored(ctx, segments, p) {
		if err != nil && first == nil {
			return nil, err
		} else if err != nil {
			break // the video ends there, with that error
		}

		frame := segmentAt(&f)
		first = cmp.Or(first, frame)
		if frame.Codec != first.Codec {
			return nil, errChange(first, frame)
		}
	}
	return first, nil
}

func (r *Reader) starts(at time.Time) time.Time {
	if r.Starts != nil {
		r.Starts(at)
	}
	return at
}

func noFrame(nearest *Segment) error {
	return wire.Errorf(wire.CodeNotFound, "the period lies between two frames: the nearest recording begins at %s", nearest.From.Format(time.RFC3339Nano))
}
