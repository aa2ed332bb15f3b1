package video

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"strconv"
)

var (
	// ErrOldFFmpeg is returned for a version before 5.1.
	ErrOldFFmpeg = errors.New("ffmpeg is too old")
	// ErrNoAccelerator is returned when ffmpeg cannot use Options.HWAccel.
	ErrNoAccelerator = errors.New("the accelerator is not available")
)

var (
	// release matches the version of a release. Builds from git have none, and are trusted.
	release     = regexp.MustCompile(`^ffmpeg version n?((\d{1,2})\.(\d{1,3})[.\d]*)`)
	accelerator = regexp.MustCompile(`^[a-z][a-z0-9]{1,31}$`)
)

// Check reports whether the program and the accelerator of opts can be used. It starts ffmpeg.
//
// Errors: images.ErrNoFFmpeg, ErrOldFFmpeg, ErrNoAccelerator, those of Run.
func Check(ctx context.Context, opts Options) error {
	if err := CheckAccelerator(opts.HWAccel); err != nil {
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
			return fmt.Errorf("%w: it is version %s, and video needs 5.1 or later", ErrOldFFmpeg, m[1])
		}
	}
	if opts.HWAccel == "" || opts.HWAccel == "auto" || opts.HWAccel == "none" {
		return nil
	}
	if err := Run(ctx, opts.FFmpeg, nil, nil, "-init_hw_device", opts.HWAccel, "-f", "lavfi", "-i", "nullsrc=s=16x16:d=0.01", "-f", "null", "-"); err != nil {
		return cmp.Or(ctx.Err(), fmt.Errorf("%w: ffmpeg finds no device for %s; give auto, or one of `ffmpeg -hwaccels` that this machine has (%v)", ErrNoAccelerator, opts.HWAccel, err))
	}
	return nil
}

// CheckAccelerator refuses what cannot be the name of an accelerator. The empty name means none.
//
// Errors: ErrNoAccelerator.
func CheckAccelerator(name string) error {
	if name != "" && !accelerator.MatchString(name) {
		return fmt.Errorf("%w: %.40q is no name of one; give auto, or one of `ffmpeg -hwaccels`, such as vaapi or cuda", ErrNoAccelerator, name)
	}
	return nil
}
