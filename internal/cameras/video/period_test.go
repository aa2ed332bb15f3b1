package video_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/video"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

// content is a video in memory, whose bytes in a range cannot be read.
type content struct {
	data           []byte
	badFrom, badTo int64
	read           atomic.Int64
}

var errGone = errors.New("gone")

func (c *content) ReadAt(p []byte, offset int64) (int, error) {
	if offset < c.badTo && offset+int64(len(p)) > c.badFrom {
		return 0, errGone
	}
	c.read.Add(int64(len(p)))
	return bytes.NewReader(c.data).ReadAt(p, offset)
}

// decode returns the frames of a period, and the first error.
func (c *content) decode(t *testing.T, period video.Period, opts video.Options) ([]video.Frame, error) {
	f, err := video.ProbeContent(t.Context(), opts.FFmpeg, io.NewSectionReader(c, 0, int64(len(c.data))))
	if err == nil {
		f, err = f.Within(t.Context(), opts.FFmpeg, period)
	}
	if err != nil {
		return nil, err
	}
	d, err := f.Decode(t.Context(), opts)
	if err != nil {
		return nil, err
	}
	defer d.Close()
	return drain(d)
}

func describe(t *testing.T, all []video.Frame) (lines []string) {
	for _, f := range all {
		if shown := videotest.Number(t, "128x72", f.Pictures[0].Data); int64(shown) != f.Number {
			t.Errorf("the frame at %v has the number %d, and shows %d", f.PTS, f.Number, shown)
		}
		lines = append(lines, fmt.Sprint(f.Number, f.PTS))
	}
	return lines
}

func TestPeriodHasTheFramesOfTheWholeFile(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	reordered := []string{"-bf", "2", "-x264-params", "open-gop=1:b-adapt=0", "-output_ts_offset", "7"}
	for name, c := range map[string]struct {
		args []string
		opts video.Options
	}{
		"v.mp4": {args: reordered}, "v.mkv": {args: reordered}, "v.ts": {args: reordered}, "v.flv": {}, "v.h264": {},
		"v.avi": {args: []string{"-c:v", "mpeg4", "-bf", "1"}}, "fps.mp4": {opts: video.Options{FPS: 3}}, "keys.mp4": {opts: video.Options{Keyframes: true}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			path := videotest.File(t, videotest.Spec{Name: name, Frames: 60, FPS: 10, Args: c.args})
			whole, stored := decodeAll(t, path, c.opts), &content{data: read(t, path)}
			for _, p := range []video.Period{{From: 2900 * time.Millisecond, To: 4200 * time.Millisecond}, {From: 4550 * time.Millisecond}} {
				want := describe(t, slices.DeleteFunc(slices.Clone(whole), func(f video.Frame) bool { return f.PTS < p.From || p.To > 0 && f.PTS >= p.To }))
				all, err := stored.decode(t, p, c.opts)
				if got := describe(t, all); err != nil || len(want) == 0 || !slices.Equal(got, want) {
					t.Errorf("%v has %v (%v), want %v", p, got, err, want)
				}
			}
		})
	}
}

func TestPeriodBehindTheEndIsRefused(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"v.mp4", "v.ts"} {
		stored := &content{data: read(t, videotest.File(t, videotest.Spec{Name: name, Frames: 25}))}
		if _, err := stored.decode(t, video.Period{From: time.Second}, video.Options{}); !errors.Is(err, video.ErrBehindEnd) || !strings.Contains(err.Error(), "1.0 s") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestPeriodMayBeginBehindDeclaredDuration(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	for name, data := range map[string][]byte{
		"FLV":      declare(clip(t, "v.flv", "", ""), "duration\x00", 1),
		"Matroska": declare(clip(t, "v.mkv", "", ""), "\x44\x89\x88", 1000),
	} {
		stored := &content{data: data}
		all, err := stored.decode(t, video.Period{From: 1600 * time.Millisecond}, video.Options{})
		if got := describe(t, all); err != nil || len(got) != 10 {
			t.Errorf("%s: got %v and %v, want the last 10 frames", name, got, err)
		}

		_, err = stored.decode(t, video.Period{From: 3 * time.Second}, video.Options{})
		if !errors.Is(err, video.ErrBehindEnd) || !strings.Contains(err.Error(), "2.0 s") {
			t.Errorf("%s: got %v, want the true end", name, err)
		}
	}
}

func TestPeriodReportsOnlyDamageBeforeItsEnd(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	data := read(t, videotest.File(t, videotest.Spec{Name: "v.ts", Frames: 100}))
	packets := len(data) / 188
	stored := &content{data: slices.Delete(data, packets*55/100*188, packets*65/100*188)}
	for to, want := range map[time.Duration]error{time.Second: nil, 3500 * time.Millisecond: video.ErrDamaged, 0: video.ErrDamaged} {
		if _, err := stored.decode(t, video.Period{To: to}, video.Options{}); !errors.Is(err, want) {
			t.Errorf("until %v: %v", to, err)
		}
	}
}

func TestContentIsReadByRanges(t *testing.T) {
	t.Parallel()
	data := read(t, videotest.File(t, videotest.Spec{Name: "v.mov", Frames: 1000, Args: []string{"-c:v", "rawvideo", "-pix_fmt", "uyvy422"}}))
	size, raw := int64(len(data)), video.Options{Pixels: wire.PixelsBGR24}
	stored := &content{data: data}
	all, err := stored.decode(t, video.Period{From: 39 * time.Second}, raw)
	if describe(t, all); err != nil || len(all) != 25 || stored.read.Load() > size/2 {
		t.Errorf("%d frames took %d of %d bytes: %v", len(all), stored.read.Load(), size, err)
	}
	stored = &content{data: data, badFrom: size / 2, badTo: size/2 + 1}
	all, err = stored.decode(t, video.Period{From: 15 * time.Second}, raw)
	if describe(t, all); !errors.Is(err, video.ErrUnreadable) || !errors.Is(err, errGone) {
		t.Errorf("a failed read gave %d frames and %v", len(all), err)
	}
}

// The test is not parallel, because a fork could keep the script open for writing.
func TestContentAddressIsNoArgument(t *testing.T) {
	program, err := video.Find("")
	if err != nil {
		t.Fatal(err)
	}
	wrapper := filepath.Join(t.TempDir(), "ffmpeg")
	if err := os.WriteFile(wrapper, fmt.Appendf(nil, "#!/bin/sh\necho \"$@\" >>\"$0.args\"\nexec '%s' \"$@\"\n", program), 0o700); err != nil {
		t.Fatal(err)
	}
	stored := &content{data: read(t, videotest.File(t, videotest.Spec{}))}
	all, err := stored.decode(t, video.Period{From: 1600 * time.Millisecond}, video.Options{FFmpeg: wrapper})
	args, _ := os.ReadFile(wrapper + ".args")
	if describe(t, all); err != nil || len(all) != 10 || !bytes.Contains(args, []byte(" -ss ")) || bytes.Contains(args, []byte("127.0.0.1")) {
		t.Errorf("%d frames, %v, with the arguments %s", len(all), err, args)
	}
}
