package video_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"image/jpeg"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/video"
	"github.com/framedb/framedb/internal/lib/images"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

func open(ctx context.Context, t *testing.T, path string, opts video.Options) *video.Decoder {
	t.Helper()
	f, err := video.Probe(ctx, "", path)
	if err != nil {
		t.Fatal(err)
	}
	d, err := f.Decode(ctx, opts)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(d.Close)
	return d
}

// drain returns all frames, and the error at the end unless it is io.EOF.
func drain(d *video.Decoder) (all []video.Frame, err error) {
	for {
		f, err := d.Next()
		if errors.Is(err, io.EOF) {
			return all, nil
		} else if err != nil {
			return all, err
		}
		all = append(all, f)
	}
}

func decodeAll(t *testing.T, path string, opts video.Options) []video.Frame {
	t.Helper()
	all, err := drain(open(t.Context(), t, path, opts))
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// wantNumbers checks that the frames show 0, step, 2*step and so on, in each size.
func wantNumbers(t *testing.T, all []video.Frame, count, step int, sizes ...string) {
	t.Helper()
	if len(all) != count {
		t.Fatalf("%d frames, want %d", len(all), count)
	}
	for i, f := range all {
		if f.Index != int64(i) || len(f.Pictures) != len(sizes) || i > 0 && f.Ticks <= all[i-1].Ticks {
			t.Fatalf("frame %d has the index %d, the PTS %v and %d pictures", i, f.Index, f.PTS, len(f.Pictures))
		}
		for at, p := range f.Pictures {
			if n := videotest.Number(t, p.Size, p.Data); n != i*step || p.Size != sizes[at] {
				t.Fatalf("frame %d shows %d in size %s", i, n, p.Size)
			}
		}
	}
}

func ffmpeg(t *testing.T, args ...string) {
	t.Helper()
	if err := video.Run(t.Context(), "", nil, nil, args...); err != nil {
		t.Fatal(err)
	}
}

func read(t *testing.T, path string) []byte {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func write(t *testing.T, name string, data []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestFileYieldsEachFrameInEachSize(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	path := videotest.File(t, videotest.Spec{Name: "-a 'b':%03d\n.mp4", Args: []string{"-bf", "3", "-metadata", "creation_time=2024-05-06T07:08:09Z"}})
	if f, err := video.Probe(t.Context(), "", path); err != nil || f.Duration != 2*time.Second || !f.Created.Equal(time.Date(2024, 5, 6, 7, 8, 9, 0, time.UTC)) {
		t.Errorf("probed as %+v, %v", f, err)
	}
	for _, pixels := range []wire.Pixels{wire.PixelsJPEG, wire.PixelsBGR24} {
		all := decodeAll(t, path, video.Options{Pixels: pixels})
		if wantNumbers(t, all, 50, 1, "128x72"); all[49].PTS != 1960*time.Millisecond {
			t.Errorf("the last frame is at %v", all[49].PTS)
		}
		wantNumbers(t, decodeAll(t, path, video.Options{Pixels: pixels, FPS: 5, Sizes: []string{"640x360", "65x33"}}), 10, 5, "640x360", "65x33")
	}
	wantNumbers(t, decodeAll(t, path, video.Options{FPS: 0.25}), 1, 1, "128x72")
}

func TestFileWithIrregularTimestampsKeepsItsFrames(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	pauses := videotest.File(t, videotest.Spec{Filter: "setpts='PTS+floor(N/10)*20'", Args: []string{"-use_editlist", "0"}})
	wantNumbers(t, decodeAll(t, pauses, video.Options{}), 50, 1, "128x72")
	repeats := videotest.File(t, videotest.Spec{Name: "v.mkv", Args: []string{"-bsf:v", `setts=ts='if(between(N\,10\,12)\,PREV_OUTPTS\,PTS)'`}})
	wantNumbers(t, decodeAll(t, repeats, video.Options{}), 50, 1, "128x72")
	back := videotest.File(t, videotest.Spec{Name: "v.mkv", Args: []string{"-bsf:v", `setts=pts='if(eq(N\,10)\,PTS*1.5\,PTS)'`}})
	wantNumbers(t, decodeAll(t, back, video.Options{}), 50, 1, "128x72")
	jump := videotest.File(t, videotest.Spec{Name: "v.mkv", Filter: "setpts='PTS+gte(N,25)*600/TB'"})
	wantNumbers(t, decodeAll(t, jump, video.Options{FPS: 5}), 10, 5, "128x72")
}

func TestFileIsRotatedAndKeepsItsFirstSize(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	// The matrix of the track's header turns the picture by 90 degrees.
	data := read(t, videotest.File(t, videotest.Spec{Filter: "transpose=cclock"}))
	matrix := data[bytes.LastIndex(data, []byte("tkhd"))+44:]
	copy(matrix, []byte{0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0xff, 0xff, 0, 0, 0, 0, 0, 0})
	wantNumbers(t, decodeAll(t, write(t, "turned.mp4", data), video.Options{Pixels: wire.PixelsBGR24}), 50, 1, "128x72")

	joined := write(t, "joined.h264", append(
		read(t, videotest.File(t, videotest.Spec{Name: "a.h264", Frames: 25})),
		read(t, videotest.File(t, videotest.Spec{Name: "b.h264", Frames: 25, First: 25, Width: 320, Height: 240}))...))
	for _, pixels := range []wire.Pixels{wire.PixelsJPEG, wire.PixelsBGR24} {
		wantNumbers(t, decodeAll(t, joined, video.Options{Pixels: pixels}), 50, 1, "128x72")
	}
}

// meanError returns the mean squared difference between a JPEG and raw pixels.
func meanError(t *testing.T, picture, bgr []byte) (squared float64) {
	t.Helper()
	img, err := jpeg.Decode(bytes.NewReader(picture))
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; i < len(bgr); i += 3 {
		r, g, b, _ := img.At(i/3%img.Bounds().Dx(), i/3/img.Bounds().Dx()).RGBA()
		for at, v := range []uint32{b, g, r} {
			d := float64(v>>8) - float64(bgr[i+at])
			squared += d * d
		}
	}
	return squared / float64(len(bgr))
}

func TestJPEGKeepsColors(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	want := bytes.Repeat([]byte{0x20, 0xc0, 0x30}, 64*64)
	for _, span := range []string{"tv", "pc"} {
		path := filepath.Join(t.TempDir(), "green.mp4")
		ffmpeg(t, "-f", "rawvideo", "-pix_fmt", "bgr24", "-s", "64x64", "-i", write(t, "green", want),
			"-vf", "scale=out_color_matrix=bt709:flags=accurate_rnd:out_range="+span+",format=yuv420p", "-colorspace", "bt709", "-color_range", span, path)
		picture := decodeAll(t, path, video.Options{})[0].Pictures[0].Data
		raw := decodeAll(t, path, video.Options{Pixels: wire.PixelsBGR24})[0].Pictures[0].Data
		if a, b := meanError(t, picture, want), meanError(t, picture, raw); a > 16 || b > 16 {
			t.Errorf("range %s: the JPEG has a squared error of %.1f, and of %.1f against the raw pixels", span, a, b)
		}
	}
}

// ffmpeg's default is a low bit rate, which ruins later frames.
func TestJPEGKeepsDetail(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	path := videotest.File(t, videotest.Spec{Width: 320, Height: 240, Filter: "lutyuv=y=128,noise=c0s=30:c0f=t"})
	picture, raw := decodeAll(t, path, video.Options{})[49], decodeAll(t, path, video.Options{Pixels: wire.PixelsBGR24})[49]
	if squared := meanError(t, picture.Pictures[0].Data, raw.Pictures[0].Data); squared > 50 {
		t.Errorf("the squared error is %.1f", squared)
	}
}

func TestTruncatedFileIsReported(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	for _, name := range []string{"v.mp4", "v.mkv", "v.avi"} {
		whole := videotest.File(t, videotest.Spec{Name: name, Frames: 100, Filter: "noise=alls=20:allf=t", Args: []string{"-movflags", "+faststart"}})
		wantNumbers(t, decodeAll(t, whole, video.Options{}), 100, 1, "128x72")
		data := read(t, whole)
		all, err := drain(open(t.Context(), t, write(t, name, data[:len(data)/2]), video.Options{}))
		if !errors.Is(err, video.ErrTruncated) || len(all) < 25 {
			t.Errorf("%s: %d frames, then %v", name, len(all), err)
		}
		if name == "v.mp4" { // as a download leaves it
			clear(data[len(data)/2:])
			if all, err = drain(open(t.Context(), t, write(t, name, data), video.Options{})); !errors.Is(err, video.ErrTruncated) {
				t.Errorf("with zeros: %d frames, then %v", len(all), err)
			}
		}
	}
}

func TestFileWithLongerAudioOrLateStartIsComplete(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	silent := videotest.File(t, videotest.Spec{})
	for _, name := range []string{"v.mp4", "v.mkv"} {
		path := filepath.Join(t.TempDir(), name)
		ffmpeg(t, "-i", silent, "-f", "lavfi", "-i", "sine=d=5:r=8000", "-c:v", "copy", "-c:a", "aac", path)
		wantNumbers(t, decodeAll(t, path, video.Options{}), 50, 1, "128x72")
		ffmpeg(t, "-y", "-i", silent, "-c", "copy", "-output_ts_offset", "10", path)
		wantNumbers(t, decodeAll(t, path, video.Options{}), 50, 1, "128x72")
	}
}

func TestProbeRefusesNonVideo(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	good := videotest.File(t, videotest.Spec{Name: "v.ts"})
	dir := filepath.Dir(good)
	ffmpeg(t, "-f", "lavfi", "-i", "sine=d=1:r=8000", filepath.Join(dir, "sound.mp4"))
	unfinished := read(t, videotest.File(t, videotest.Spec{}))
	for path, want := range map[string]string{
		dir:                             "no regular file",
		filepath.Join(dir, "sound.mp4"): "no video track",
		write(t, "empty.mkv", nil):      "not a video",
		write(t, "text.avi", []byte("hello, world\n")):                                                                   "Invalid data",
		write(t, "cut.mp4", unfinished[:len(unfinished)/2]):                                                              "cut off",
		write(t, "list.mp4", fmt.Appendf(nil, "ffconcat version 1.0\nfile %s\n", good)):                                  "playlists",
		write(t, "a.m3u8", fmt.Appendf(nil, "#EXTM3U\n#EXT-X-TARGETDURATION:2\n#EXTINF:2,\n%s\n#EXT-X-ENDLIST\n", good)): "playlists",
	} {
		if _, err := video.Probe(t.Context(), "", path); !errors.Is(err, video.ErrNotVideo) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", filepath.Base(path), err)
		}
	}
	if _, err := video.Probe(t.Context(), "", filepath.Join(dir, "absent")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("an absent file: %v", err)
	}
	if _, err := video.Probe(t.Context(), filepath.Join(dir, "ffmpeg"), good); !errors.Is(err, images.ErrNoFFmpeg) {
		t.Errorf("without ffmpeg: %v", err)
	}
}

func TestStreamKeepsItsTimestamps(t *testing.T) {
	t.Parallel()
	data := read(t, videotest.File(t, videotest.Spec{Name: "v.ts", Args: []string{"-output_ts_offset", "1000", "-mpegts_copyts", "1"}}))
	d, err := video.DecodeStream(t.Context(), bytes.NewReader(data), "mpegts", video.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	all, err := drain(d)
	if wantNumbers(t, all, 50, 1, "128x72"); err != nil || all[0].PTS != 1000*time.Second {
		t.Errorf("the first frame is at %v; %v", all[0].PTS, err)
	}
}

type countedBuffer struct {
	data []byte
	held *atomic.Int64
}

func (c countedBuffer) Bytes() []byte { return c.data }
func (c countedBuffer) Release()      { c.held.Add(-1) }

func TestDecoderDropsFramesWithoutMemoryAndReleasesTheRest(t *testing.T) {
	t.Parallel()
	var held, large atomic.Int64
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	d := open(ctx, t, videotest.File(t, videotest.Spec{Frames: 500}), video.Options{Pixels: wire.PixelsBGR24, Sizes: []string{"64x32", "640x360"}, Alloc: func(size string, n int) video.Buffer {
		if size == "640x360" && large.Add(1)%2 == 0 {
			return nil
		}
		held.Add(1)
		return countedBuffer{make([]byte, n), &held}
	}})
	for i := range 20 {
		f, err := d.Next()
		if err != nil || (f.Pictures == nil) != (i%2 == 1) {
			t.Fatalf("frame %d has %d pictures: %v", i, len(f.Pictures), err)
		}
		for _, p := range f.Pictures {
			if n := videotest.Number(t, p.Size, p.Data); n != i {
				t.Fatalf("frame %d shows %d", i, n)
			}
		}
		f.Release()
	}
	cancel()
	rest, err := drain(d)
	for _, f := range rest {
		f.Release()
	}
	if d.Close(); !errors.Is(err, context.Canceled) || len(rest) > 100 || held.Load() != 0 {
		t.Errorf("%d more frames, then %v; %d buffers are held", len(rest), err, held.Load())
	}
}

func TestSkipDecidesOnceForAllSizes(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	path := videotest.File(t, videotest.Spec{Frames: 12})
	direct := video.CheckDirectRead(t.Context(), "") == nil // a fallback would ask again for the first frames

	for _, opts := range []video.Options{{}, {Pixels: wire.PixelsBGR24}, {Pixels: wire.PixelsBGR24, DirectRead: direct}} {
		asked := 0
		opts.Sizes = []string{"640x360", "64x36"}
		opts.Skip = func() bool {
			asked++
			return asked%3 != 1
		}

		var kept []video.Frame
		for _, f := range decodeAll(t, path, opts) {
			if !f.Skipped || f.Pictures != nil {
				f.Index = int64(len(kept))
				kept = append(kept, f)
			}
		}
		wantNumbers(t, kept, 4, 3, opts.Sizes...)
	}
}
