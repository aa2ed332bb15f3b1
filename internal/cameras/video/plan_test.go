package video_test

import (
	"bytes"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/video"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

// The reference is ffmpeg's own conversion of the file to raw pixels.
func TestJPEGHasColorsOfEachKindOfVideo(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	source := write(t, "green", bytes.Repeat([]byte{0x20, 0xc0, 0x30}, 64*64))
	const bt709 = "out_color_matrix=bt709 -colorspace bt709 "
	for name, args := range map[string]string{
		"tagged":             bt709 + "-pix_fmt yuv420p",
		"untagged":           "out_color_matrix=bt601,setparams=colorspace=unknown -pix_fmt yuv420p",
		"untagged MPEG-4":    "out_color_matrix=bt601,setparams=colorspace=unknown -pix_fmt yuv420p -c:v mpeg4",
		"full range":         "out_range=pc:" + bt709 + "-pix_fmt yuvj420p",
		"full range, 10 bit": "out_range=pc:" + bt709 + "-pix_fmt yuv420p10le -color_range pc",
		"JPEG's own":         "out_range=pc:out_color_matrix=bt601 -pix_fmt yuvj420p -colorspace bt470bg",
		"10 bit":             bt709 + "-pix_fmt yuv420p10le",
		"gray":               "out_range=pc -pix_fmt gray -c:v ffv1",
		"odd":                "w=63:h=63:" + bt709 + "-pix_fmt yuv444p",
	} {
		path := filepath.Join(t.TempDir(), "v.mkv")
		ffmpeg(t, slices.Concat(strings.Fields("-f rawvideo -pix_fmt bgr24 -s 64x64 -i"), []string{source}, strings.Fields("-vf scale="+args), []string{path})...)
		var want bytes.Buffer
		if err := video.Run(t.Context(), "", nil, &want, "-i", path, "-vf", "scale=flags=accurate_rnd+full_chroma_int", "-pix_fmt", "bgr24", "-f", "rawvideo", "-"); err != nil {
			t.Fatal(err)
		}
		own := map[bool]string{false: "64x64", true: "63x63"}[name == "odd"]
		var sizes []string
		if name != "odd" {
			sizes = []string{own, "32x32", "31x31"}
		}
		for _, p := range decodeAll(t, path, video.Options{Sizes: sizes})[0].Pictures {
			if squared := meanError(t, p.Data, want.Bytes()[:3*31*31]); squared > 9 {
				t.Errorf("%s in %s: the squared error is %.1f", name, p.Size, squared)
			}
		}
	}
}

func TestHDRIsToneMapped(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	// The signals of BT.2100 for the color (200, 30, 40) of BT.709, with white at 203 cd/m².
	linear := func(v float64) float64 { return math.Pow(v/255, 2.4) * 203 }
	r, g, b := linear(200), linear(30), linear(40)
	light := []float64{.6274*r + .3293*g + .0433*b, .0691*r + .9195*g + .0114*b, .0164*r + .0880*g + .8956*b}
	for transfer, signal := range map[string]func(float64) float64{
		"arib-std-b67": func(l float64) float64 {
			e := math.Pow(l/1000, 1/1.2)
			if e <= 1./12 {
				return math.Sqrt(3 * e)
			}
			return 0.17883277*math.Log(12*e-0.28466892) + 0.55991073
		},
		"smpte2084": func(l float64) float64 {
			y := math.Pow(l/10000, 2610./16384)
			return math.Pow((107./128+2413./128*y)/(1+2392./128*y), 2523./32)
		},
	} {
		var pixel []byte
		for _, l := range light {
			pixel = append(pixel, byte(math.Round(255*signal(l))))
		}
		path := filepath.Join(t.TempDir(), "hdr.mp4")
		ffmpeg(t, "-f", "rawvideo", "-pix_fmt", "rgb24", "-s", "64x64", "-i", write(t, "red", bytes.Repeat(pixel, 64*64)),
			"-vf", "scale=out_color_matrix=bt2020,format=yuv420p10le,setparams=colorspace=bt2020nc:color_primaries=bt2020:color_trc="+transfer,
			"-colorspace", "bt2020nc", "-color_primaries", "bt2020", "-color_trc", transfer, path)
		if squared := meanError(t, decodeAll(t, path, video.Options{})[0].Pictures[0].Data, bytes.Repeat([]byte{40, 30, 200}, 64*64)); squared > 50 {
			t.Errorf("%s: the squared error is %.1f", transfer, squared)
		}
	}
}

func TestVideoIsRotatedClockwise(t *testing.T) {
	t.Parallel()
	for degrees, undone := range map[int]string{90: "transpose=cclock", 180: "hflip,vflip", 270: "transpose=clock"} {
		path := videotest.File(t, videotest.Spec{Frames: 3, Filter: undone})
		wantNumbers(t, decodeAll(t, path, video.Options{Rotate: degrees}), 3, 1, "128x72")
	}
}

func TestPadCentersPictureOnBlack(t *testing.T) {
	t.Parallel()
	path := videotest.File(t, videotest.Spec{Frames: 1, Width: 128, Height: 64, Filter: "lutyuv=y=235"})
	white, black := bytes.Repeat([]byte{255}, 3), make([]byte, 3)
	wide := slices.Concat(bytes.Repeat(black, 64*16), bytes.Repeat(white, 64*32), bytes.Repeat(black, 64*16))
	tall := bytes.Repeat(slices.Concat(bytes.Repeat(black, 24), bytes.Repeat(white, 16), bytes.Repeat(black, 25)), 32)
	if squared := meanError(t, decodeAll(t, path, video.Options{Fit: wire.FitPad, Sizes: []string{"64x64"}})[0].Pictures[0].Data, wide); squared > 9 {
		t.Errorf("the JPEG has a squared error of %.1f", squared)
	}
	got := decodeAll(t, path, video.Options{Fit: wire.FitPad, Rotate: 90, Pixels: wire.PixelsBGR24, Sizes: []string{"65x32"}})[0].Pictures[0].Data
	if !slices.EqualFunc(got, tall, func(a, b byte) bool { return max(a, b)-min(a, b) < 4 }) {
		t.Errorf("the first row is %v", got[:3*65])
	}
}

func TestPadReportsTheUnpaddedSize(t *testing.T) {
	t.Parallel()
	path := videotest.File(t, videotest.Spec{Frames: 1, Width: 128, Height: 64, Filter: "setsar=2"})
	for want, opts := range map[string]video.Options{"256x64": {Fit: wire.FitPad}, "32x128": {Fit: wire.FitPad, Rotate: 90}, "": {}} {
		opts.Sizes = []string{"64x64"}
		if got := decodeAll(t, path, opts)[0].Unpadded; got != want {
			t.Errorf("%+v: got %q, want %q", opts, got, want)
		}
	}
}
