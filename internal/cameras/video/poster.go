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

	"github.com/framedb/framedb/internal/lib/images"
)

// A few bytes can declare any dimensions, so these bound the memory of ffmpeg. They suffice for 4K.
const (
	maxPosterPixels     = 4096 * 2304
	maxPosterAllocation = 128 << 20
)

// memoryInterval is how often the memory of ffmpeg is compared with images.MaxPosterMemory. It is watched,
// because some of its libraries hang when an allocation is refused.
const memoryInterval = 20 * time.Millisecond

// posterOutput makes ffmpeg write one JPEG.
const posterOutput = "-map 0:V:0 -frames:v 1 -threads 1 -c:v mjpeg -pix_fmt yuvj420p -q:v 3 -f image2pipe pipe:1"

// Poster returns the first frame at or after a position as an upright JPEG. It uses one core, and
// reads only the ranges that ffmpeg needs. The caller bounds its time with ctx.
//
// Errors: images.ErrNoFFmpeg, images.ErrNoPoster, ErrUnreadable, images.ErrPosterMemory, ctx's.
func Poster(ctx context.Context, program string, content *io.SectionReader, position time.Duration) ([]byte, error) {
	return posterWithin(ctx, images.MaxPosterMemory, program, content, position)
}

func posterWithin(ctx context.Context, memory int64, program string, content *io.SectionReader, position time.Duration) ([]byte, error) {
	input := fmt.Sprintf("-max_alloc %d -max_pixels %d -threads 1 -filter_threads 1", maxPosterAllocation, maxPosterPixels)
	if position > 0 {
		input += fmt.Sprintf(" -ss %.3f", position.Seconds())
	}

	var jpeg bytes.Buffer
	p := File{content: content}.reader()
	p.program, p.stdout = program, &jpeg
	p.args = slices.Concat(quietArgs(), strings.Fields(input), p.args, strings.Fields(posterOutput))
	if err := p.start(ctx); err != nil {
		return nil, err
	}

	wasKilled := p.killAbove(memory)
	switch err := p.wait(); {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case wasKilled:
		return nil, images.ErrPosterMemory
	case errors.Is(err, ErrUnreadable):
		return nil, err
	case err != nil || jpeg.Len() == 0:
		return nil, images.ErrNoPoster
	}
	return jpeg.Bytes(), nil
}

// killAbove waits until the process ends, or kills it when it holds more memory. It reports whether it has.
func (p *process) killAbove(memory int64) bool {
	ticker := time.NewTicker(memoryInterval)
	defer ticker.Stop()

	for {
		select {
		case <-p.done:
			return false
		case <-ticker.C:
		}

		if privateMemory(p.pid) > memory {
			p.kill()
			return true
		}
	}
}
