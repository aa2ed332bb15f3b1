package video

import (
	"context"
	"io"
	"time"
)

// Decoder yields the frames of a file or a stream, from its first keyframe on. ffmpeg works at the
// caller's pace. Its methods must not be called concurrently.
type Decoder struct {
	from interface {
		next() (Frame, error)
		close()
	}
	frames int64
	result error // once all frames are returned
}

// DecodeStream decodes r, whose format is named as in ffmpeg, such as "mpegts". Frames keep the
// stream's own PTS. The caller must close the Decoder.
//
// Errors: images.ErrNoFFmpeg; ErrInvalidArgument for the options.
func DecodeStream(ctx context.Context, r io.Reader, format string, opts Options) (*Decoder, error) {
	return decodeStdin(ctx, r, []string{"-protocol_whitelist", "pipe", "-f", format, "-i", "pipe:0"}, opts)
}

func decodeStdin(ctx context.Context, r io.Reader, input []string, opts Options) (*Decoder, error) {
	p, err := decode(ctx, &process{stdin: r, args: append([]string{"-copyts"}, input...)}, plan{Options: opts})
	if err != nil {
		return nil, err
	}
	return &Decoder{from: p}, nil
}

// Next returns the next frame, or io.EOF after the last one.
//
// Errors: for a file, ErrTruncated and ErrDamaged, after its last frame; the context's; else one
// with ffmpeg's last messages.
func (d *Decoder) Next() (Frame, error) {
	for d.result == nil {
		var f Frame
		if f, d.result = d.from.next(); f.mark.leading {
			f.Release()
		} else if d.result == nil {
			f.Index = d.frames
			d.frames++
			return f, nil
		}
	}
	return Frame{}, d.result
}

// End returns the position at which a file ends. It is known after Next has returned an error.
func (d *Decoder) End() time.Duration {
	if r, isFile := d.from.(*fileReader); isFile {
		return r.end
	}
	return 0
}

// Remark returns the first error that ffmpeg has reported for a file and that is no damage by
// itself, or "".
func (d *Decoder) Remark() string {
	if r, isFile := d.from.(*fileReader); isFile {
		return quotable(r.health().remark, r.pipeline.process.secrets)
	}
	return ""
}

// Close ends ffmpeg and releases the pictures that Next has not returned.
func (d *Decoder) Close() { d.from.close() }
