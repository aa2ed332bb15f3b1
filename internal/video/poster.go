package video

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
)

// A few bytes can declare any dimensions, so these bound the memory of ffmpeg. They suffice for 4K.
const (
	maxPosterPixels     = 4096 * 2304
	maxPosterAllocation = 128 << 20
)

// Poster returns the first frame at or after a position as an upright JPEG. It uses one core, and
// reads only the ranges that ffmpeg needs. The caller bounds its time with ctx.
//
// Errors: ErrNoFFmpeg, ErrNotVideo, ErrUnreadable, ctx's.
func Poster(ctx context.Context, program string, content *io.SectionReader, position time.Duration) ([]byte, error) {
	input := fmt.Sprintf("-max_alloc %d -max_pixels %d -threads 1 -filter_threads 1", maxPosterAllocation, maxPosterPixels)
	if position > 0 {
		input += fmt.Sprintf(" -ss %.3f", position.Seconds())
	}
	const output = "-map 0:V:0 -frames:v 1 -threads 1 -c:v mjpeg -pix_fmt yuvj420p -q:v 3 -f image2pipe pipe:1"

	var jpeg bytes.Buffer
	p := File{content: content}.reader()
	p.program, p.stdout = program, &jpeg
	p.args = slices.Concat(quietArgs(), strings.Fields(input), p.args, strings.Fields(output))
	if err := p.start(ctx); err != nil {
		return nil, err
	}

	switch err := p.wait(); {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case errors.Is(err, ErrUnreadable):
		return nil, err
	case err != nil || jpeg.Len() == 0:
		return nil, fmt.Errorf("%w: it is broken, is larger than 4K, or has no frame at that position", ErrNotVideo)
	}
	return jpeg.Bytes(), nil
}
