package video

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
)

const (
	selfTestSize   = "50x8" // ffmpeg pads its rows
	selfTestBytes  = 3 * 50 * 8
	selfTestFrames = 6
	// selfTestPause precedes each copy, so that an ffmpeg which does not wait overwrites the picture.
	selfTestPause   = 2 * time.Millisecond
	selfTestTimeout = time.Minute
)

// CheckDirectRead returns nil if Options.DirectRead works with the program, or else the reason for
// leaving it out. It has ffmpeg convert a few tiny pictures, and compares each byte.
func CheckDirectRead(ctx context.Context, program string) error {
	ctx, cancel := context.WithTimeout(ctx, selfTestTimeout)
	defer cancel()

	rgb := make([]byte, selfTestFrames*selfTestBytes)
	for i := range rgb {
		rgb[i] = byte(i % 251) // a prime, so no two rows are equal
	}
	bgr := slices.Clone(rgb)
	for pixel := range slices.Chunk(bgr, 3) {
		slices.Reverse(pixel)
	}

	slowly := func(_ string, n int) Buffer {
		retry.Sleep(ctx, selfTestPause)
		return make(heapBuffer, n)
	}
	p := &process{stdin: bytes.NewReader(rgb), args: strings.Fields("-f rawvideo -pixel_format rgb24 -video_size " + selfTestSize + " -i pipe:0")}
	d, err := decode(ctx, p, plan{Options: Options{FFmpeg: program, Pixels: wire.PixelsBGR24, DirectRead: true, Alloc: slowly}})
	if err != nil {
		return err
	}
	defer d.close()

	for want := range slices.Chunk(bgr, selfTestBytes) {
		f, err := d.next()
		if err != nil {
			return fmt.Errorf("the self-test failed: %w", err)
		}
		if !bytes.Equal(f.Pictures[0].Data, want) {
			return fmt.Errorf("the self-test failed: %w: the pixels differ", errNoDirectRead)
		}
	}
	return nil
}
