package recording

import (
	"cmp"
	"context"
	"io"
	"iter"
	"slices"
	"sync"
	"time"

	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/video"
)

// Replay calls send for each frame in a period, with its original time. Recorded frames also
// have their meta, and keep their bytes unless opts asks for other sizes or pixels.
//
// Errors: ErrNotFound (no frame lies in the period, or a segment is gone), those of ffmpeg,
// the instances and send.
func (r *Reader) Replay(ctx context.Context, segments []Segment, p wire.Period, opts video.Options, send func(ingest.Frame) error) error {
	sent := false
	counted := func(f ingest.Frame) error {
		sent = true
		return send(f)
	}
	for rest := segments; len(rest) > 0; {
		n := slices.IndexFunc(rest, func(s Segment) bool { return s.Kind != rest[0].Kind })
		if n < 0 {
			n = len(rest)
		}
		replay := r.replayFrames
		if rest[0].Kind == wire.RecordedVideo {
			replay = r.replayVideo
		}
		if err := replay(ctx, rest[:n], withEnd(p), opts, counted); err != nil {
			return err
		}
		rest = rest[n:]
	}
	if !sent {
		return noFrame(&segments[0])
	}
	return nil
}

// replayVideo decodes each stretch by itself, so that the timestamps give the times.
func (r *Reader) replayVideo(ctx context.Context, segments []Segment, p wire.Period, opts video.Options, send func(ingest.Frame) error) error {
	for _, st := range spansOf(segments, p) {
		var last time.Time
		rest := st.segments
		opts.Rotate = r.rotationOf(&rest[0]) // a change of that setting ends the connection
		err := pipe(func(ts io.Writer) error { return r.join(ctx, ts, false, st) }, func(ts io.Reader) error {
			d, err := video.DecodeStream(ctx, ts, "mpegts", opts)
			if err != nil {
				return err
			}
			return eachDecoded(d, func(f *video.Frame) error {
				for len(rest) > 1 && ticksAfter(f.Ticks, rest[1].PTS) >= 0 {
					rest = rest[1:]
				}
				at := timeOf(&rest[0], f.Ticks)
				if !inPeriod(at, st.Period) {
					return nil
				}
				last = maxTime(last, at) // each segment has its own offset
				return send(decoded(f, opts, last, ""))
			})
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func eachDecoded(d *video.Decoder, f func(*video.Frame) error) error {
	defer d.Close()
	for {
		frame, err := d.Next()
		if err == io.EOF {
			return nil
		} else if err == nil {
			err = f(&frame)
		}
		if err != nil {
			return err
		}
	}
}

func decoded(f *video.Frame, opts video.Options, at time.Time, meta string) ingest.Frame {
	frame := ingest.Frame{Time: at, Format: string(cmp.Or(opts.Pixels, wire.PixelsJPEG)), Meta: meta}
	for _, p := range f.Pictures {
		frame.Sizes = append(frame.Sizes, ingest.Size{Name: p.Size, Data: p.Data})
	}
	return frame
}

// frameCursor looks one frame ahead, and keeps the frames that a rate allows.
type frameCursor struct {
	next func() (ingest.Frame, error, bool)
	fps  float64

	frame ingest.Frame
	more  bool
	err   error
}

func (c *frameCursor) advance() {
	slot := func(t time.Time) float64 { return video.SlotOf(float64(t.UnixMicro())/1e6, c.fps) }
	for previous := c.frame.Time; ; {
		c.frame, c.err, c.more = c.next()
		if c.more = c.more && c.err == nil; !c.more || c.fps == 0 || slot(c.frame.Time) != slot(previous) {
			return
		}
	}
}

// conversion returns a name for the frames that one ffmpeg can convert together with f, or ""
// if f needs no conversion.
func conversion(f *ingest.Frame, opts video.Options) string {
	size := f.Sizes[0].Name
	switch {
	case (opts.Pixels == "" || string(opts.Pixels) == stillOf(f).Format) && (len(opts.Sizes) == 0 || slices.Equal(opts.Sizes, []string{size})):
		return ""
	case len(opts.Sizes) == 0:
		return stillOf(f).Format + " " + size
	}
	return stillOf(f).Encoding() + " resized"
}

func (r *Reader) replayFrames(ctx context.Context, segments []Segment, p wire.Period, opts video.Options, send func(ingest.Frame) error) error {
	next, stop := iter.Pull2(r.stored(ctx, segments, p))
	defer stop()
	c := frameCursor{next: next, fps: opts.FPS}
	opts.FPS = 0
	for c.advance(); c.more; {
		var err error
		if conversion(&c.frame, opts) != "" {
			err = convert(ctx, &c, opts, send)
		} else if err = send(c.frame); err == nil {
			c.advance()
		}
		if err != nil {
			return err
		}
	}
	return c.err
}

// convert decodes the cursor's frames for as long as they need the same conversion. A frame's
// PTS is its number in seconds, which leads back to its time and meta.
func convert(ctx context.Context, c *frameCursor, opts video.Options, send func(ingest.Frame) error) error {
	var pending sync.Map // of ingest.Frame without data, by PTS
	kind, encoding := conversion(&c.frame, opts), stillOf(&c.frame).Encoding()
	err := pipe(func(w io.Writer) error {
		out := video.NewStillWriter(w, encoding)
		for pts := time.Duration(0); c.more && conversion(&c.frame, opts) == kind; pts += time.Second {
			still := stillOf(&c.frame)
			still.PTS = pts
			pending.Store(pts, ingest.Frame{Time: c.frame.Time, Meta: c.frame.Meta})
			if err := out.Write(still); err != nil {
				return err
			}
			c.advance()
		}
		return nil
	}, func(stream io.Reader) error {
		d, err := video.DecodeStills(ctx, stream, encoding, opts)
		if err != nil {
			return err
		}
		return eachDecoded(d, func(f *video.Frame) error {
			original, found := pending.LoadAndDelete(f.PTS.Round(time.Second))
			if !found { // a later picture of an animation
				return nil
			}
			return send(decoded(f, opts, original.(ingest.Frame).Time, original.(ingest.Frame).Meta))
		})
	})
	for _, left := range pending.Range {
		return cmp.Or(err, error(wire.Errorf(wire.CodeCorrupt, "ffmpeg cannot decode the frame of %s: replay it without other sizes or pixels", left.(ingest.Frame).Time.Format(time.RFC3339Nano))))
	}
	return err
}
