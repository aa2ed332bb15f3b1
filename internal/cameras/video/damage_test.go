package video_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/internal/cameras/video"
	"github.com/framedb/framedb/internal/lib/images"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

func TestDamagedFileIsReportedWithPosition(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	source := videotest.File(t, videotest.Spec{Frames: 100, Filter: "noise=alls=20:allf=t"})
	for _, name := range []string{"v.mp4", "v.mkv", "v.ts", "cut.ts", "end.ts"} {
		path := filepath.Join(t.TempDir(), name)
		ffmpeg(t, "-i", source, "-c", "copy", path)
		data, want := read(t, path), video.ErrDamaged
		switch from, to := len(data)*2/5/188*188, len(data)*3/5/188*188; name {
		case "cut.ts":
			data = slices.Delete(data, from, to)
		case "end.ts":
			data, want = data[:to+100], video.ErrTruncated
		default:
			clear(data[from:to])
		}
		number := int64(video.NoNumber)
		if name == "v.mp4" { // its index counts the lost frames
			number = 99
		}
		for _, fps := range []float64{0, 25} { // with one thread, and with several
			all, err := drain(open(t.Context(), t, write(t, name, data), video.Options{FPS: fps}))
			if !errors.Is(err, want) || len(all) < 50 || !regexp.MustCompile(`(from|near|at) [12]\.\d s`).MatchString(err.Error()) {
				t.Errorf("%s at %v fps: %d frames, then %v", name, fps, len(all), err)
			} else if last := all[len(all)-1]; want == video.ErrDamaged && last.Number != number {
				t.Errorf("%s at %v fps: the last frame has the number %d, want %d", name, fps, last.Number, number)
			}
		}
	}
}

func TestFileBeginsAtItsFirstKeyframe(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	for codec, args := range map[string][]string{"h264": nil, "h265": videotest.H265(), "mpeg4": {"-c:v", "mpeg4", "-q:v", "2"}} {
		path := filepath.Join(t.TempDir(), "late.ts")
		ffmpeg(t, "-i", videotest.File(t, videotest.Spec{Frames: 75, Args: args}), "-ss", "0.2", "-c", "copy", "-copyinkf", "-bsf:v", map[string]string{
			"h264": "h264_mp4toannexb", "h265": "hevc_mp4toannexb", "mpeg4": "dump_extra=freq=all"}[codec], path)
		all := decodeAll(t, path, video.Options{})
		if p := all[0].Pictures[0]; len(all) != 50 || all[0].Index != 0 || videotest.Number(t, p.Size, p.Data) != 25 {
			t.Errorf("%s: %d frames", codec, len(all))
		}
	}
}

func TestFileIsReadAsPlayersShowIt(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	source := videotest.File(t, videotest.Spec{Frames: 60, First: -10})
	edited := filepath.Join(t.TempDir(), "edited.mp4") // an edit list hides its keyframe
	ffmpeg(t, "-ss", "0.4", "-i", source, "-c", "copy", edited)
	wantNumbers(t, decodeAll(t, edited, video.Options{}), 50, 1, "128x72")

	tracks := filepath.Join(t.TempDir(), "tracks.mkv")
	ffmpeg(t, "-i", source, "-i", videotest.File(t, videotest.Spec{}), "-map", "0", "-map", "1", "-c", "copy", "-disposition:0", "0", "-disposition:1", "default", tracks)
	wantNumbers(t, decodeAll(t, tracks, video.Options{}), 50, 1, "128x72")
}

func TestFileWithChangingColorsIsWhole(t *testing.T) {
	t.Parallel()
	joined := write(t, "joined.ts", append(
		read(t, videotest.File(t, videotest.Spec{Name: "a.ts", Frames: 25, Filter: "setparams=colorspace=bt709", Args: append(videotest.H265(), "-colorspace", "bt709")})),
		read(t, videotest.File(t, videotest.Spec{Name: "b.ts", Frames: 25, First: 25, Args: videotest.H265()}))...))
	all := decodeAll(t, joined, video.Options{})
	if wantNumbers(t, all, 50, 1, "128x72"); all[49].PTS-all[0].PTS != 1960*time.Millisecond {
		t.Errorf("the last frame is at %v", all[49].PTS)
	}
}

func TestFileIsProbedWithAndWithoutFFprobe(t *testing.T) {
	t.Parallel()
	program, err := exec.LookPath("ffmpeg")
	alone := filepath.Join(t.TempDir(), "ffmpeg")
	if err := errors.Join(err, os.Symlink(program, alone)); err != nil {
		t.Fatal(err)
	}
	path := videotest.File(t, videotest.Spec{Frames: 25, Args: []string{"-timecode", "01:00:00:00", "-metadata", "creation_time=2024-05-06T07:08:09Z"}})
	for _, program := range []string{"", alone} {
		f, err := video.Probe(t.Context(), program, path)
		if err != nil || f.Duration != time.Second || f.Created.Year() != 2024 {
			t.Fatalf("%q probes %+v, %v", program, f, err)
		}
		d, err := f.Decode(t.Context(), video.Options{FFmpeg: program})
		if err != nil {
			t.Fatal(err)
		}
		all, err := drain(d)
		if d.Close(); len(all) != 25 || err != nil || d.End() != time.Second {
			t.Errorf("%q: %d frames up to %v, then %v", program, len(all), d.End(), err)
		}
	}
	if _, err := video.Probe(t.Context(), alone, write(t, "cut.mp4", read(t, path)[:100])); !errors.Is(err, video.ErrNotVideo) || !strings.Contains(err.Error(), "cut off") {
		t.Errorf("without its index: %v", err)
	}
}

func TestCheckNamesOldVersionAndMissingAccelerator(t *testing.T) {
	for version, want := range map[string]error{"4.4.2-0ubuntu0.22.04.1": images.ErrOldFFmpeg, "n5.0.1": images.ErrOldFFmpeg, "5.1.9": nil, "10.0": nil, "N-1234-gabc": nil} {
		script := filepath.Join(t.TempDir(), "ffmpeg") // not in parallel: a fork could keep it open for writing
		if err := os.WriteFile(script, fmt.Appendf(nil, "#!/bin/sh\necho ffmpeg version %s Copyright\n", version), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := video.Check(t.Context(), video.Options{FFmpeg: script}); !errors.Is(err, want) {
			t.Errorf("%s: %v", version, err)
		}
	}
	if err := video.Check(t.Context(), video.Options{HWAccel: "-i"}); !errors.Is(err, images.ErrNoAccelerator) {
		t.Errorf("a malformed name: %v", err)
	}
}

func TestAcceleratorAutoFallsBackToSoftware(t *testing.T) {
	t.Parallel()
	wantNumbers(t, decodeAll(t, videotest.File(t, videotest.Spec{}), video.Options{HWAccel: "auto"}), 50, 1, "128x72")
}

func TestFileWithStrayTimestampKeepsItsTimes(t *testing.T) {
	t.Parallel()
	path := videotest.File(t, videotest.Spec{Name: "v.mkv", Args: []string{"-bsf:v", `setts=pts='if(eq(N\,10)\,PTS+3600/TB\,PTS)'`}})
	d := open(t.Context(), t, path, video.Options{})
	all, err := drain(d)
	if wantNumbers(t, all, 50, 1, "128x72"); err != nil || d.End() != 2*time.Second {
		t.Errorf("it ends at %v: %v", d.End(), err)
	}
	for i, f := range all {
		if f.PTS != time.Duration(i)*40*time.Millisecond {
			t.Fatalf("frame %d is at %v", i, f.PTS)
		}
	}
	if all := decodeAll(t, path, video.Options{FPS: 5}); all[len(all)-1].PTS != 1800*time.Millisecond {
		t.Errorf("at 5 fps, the last frame is at %v", all[len(all)-1].PTS)
	}
}

func TestFileDecodesLessButFillsEachInterval(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	for _, between := range []string{"3", "12"} { // B-frames, none of which is a reference
		path := videotest.File(t, videotest.Spec{Width: 640, Height: 360, Args: []string{"-x264-params", "b-pyramid=none:b-adapt=0:bframes=" + between}})
		all := decodeAll(t, path, video.Options{FPS: 5, Sizes: []string{"128x72"}})
		for i, f := range all {
			if n := videotest.Number(t, "128x72", f.Pictures[0].Data); len(all) != 10 || n/5 != i || f.PTS != time.Duration(n)*40*time.Millisecond {
				t.Fatalf("%s B-frames: frame %d of %d shows %d at %v", between, i, len(all), n, f.PTS)
			}
		}
		if between == "3" {
			if all[1].PTS != 320*time.Millisecond {
				t.Errorf("the frame at %v is no reference, and was decoded", all[1].PTS)
			}
			wantNumbers(t, decodeAll(t, path, video.Options{Keyframes: true}), 2, 25, "640x360")
		}
	}
}

func TestFileWithDisposableFramesGivesItsKeyframes(t *testing.T) {
	t.Parallel()
	path := videotest.File(t, videotest.Spec{Args: []string{"-c:v", "libx265", "-x265-params", "log-level=none:pools=none:scenecut=0"}})
	wantNumbers(t, decodeAll(t, path, video.Options{Keyframes: true}), 2, 25, "128x72")
}

func TestAnimationIsReadAsVideo(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	for format, spec := range map[string]videotest.Spec{"GIF": {Name: "a.gif", Args: []string{"-c:v", "gif"}}, "PNG": {Name: "a.apng", Args: []string{"-c:v", "apng"}}} {
		spec.Frames = 20
		path := videotest.File(t, spec)
		wantNumbers(t, decodeAll(t, path, video.Options{}), 20, 1, "128x72")
		data := read(t, path)
		if _, err := drain(open(t.Context(), t, write(t, spec.Name, data[:len(data)*3/4]), video.Options{})); !errors.Is(err, video.ErrTruncated) {
			t.Errorf("%s, cut off: %v", format, err)
		}
		spec.Frames = 1
		if many, one := video.Animation(bytes.NewReader(read(t, path))), video.Animation(bytes.NewReader(read(t, videotest.File(t, spec)))); many != format || one != "" {
			t.Errorf("%s: 20 frames are taken for %q, and one for %q", format, many, one)
		}
	}
}
