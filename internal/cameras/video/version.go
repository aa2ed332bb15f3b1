package video

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"regexp"
	"strconv"

	"github.com/framedb/framedb/internal/lib/images"
)

// release matches the version of a release. Builds from git have none, and are trusted.
var release = regexp.MustCompile(`^ffmpeg version n?((\d{1,2})\.(\d{1,3})[.\d]*)`)

// Check reports whether the program and the accelerator of opts can be used. It starts ffmpeg.
//
// Errors: images.ErrNoFFmpeg, images.ErrOldFFmpeg, images.ErrNoAccelerator, those of Run.
func Check(ctx context.Context, opts Options) error {
	if err := images.CheckAccelerator(opts.HWAccel); err != nil {
		return err
	}
	var out bytes.Buffer
	if err := Run(ctx, opts.FFmpeg, nil, &out, "-version"); err != nil {
		return err
	}
	if m := release.FindStringSubmatch(out.String()); m != nil {
		major, _ := strconv.Atoi(m[2])
		minor, _ := strconv.Atoi(m[3])
		if major < 5 || major == 5 && minor < 1 {
			return fmt.Errorf("%w: it is version %s, and video needs 5.1 or later", images.ErrOldFFmpeg, m[1])
		}
	}
	if opts.HWAccel == "" || opts.HWAccel == "auto" || opts.HWAccel == "none" {
		return nil
	}
	if err := Run(ctx, opts.FFmpeg, nil, nil, "-init_hw_device", opts.HWAccel, "-f", "lavfi", "-i", "nullsrc=s=16x16:d=0.01", "-f", "null", "-"); err != nil {
		return cmp.Or(ctx.Err(), fmt.Errorf("%w: ffmpeg finds no device for %s; give auto, or one of `ffmpeg -hwaccels` that this machine has (%v)", images.ErrNoAccelerator, opts.HWAccel, err))
	}
	return nil
}
