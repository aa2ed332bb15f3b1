package thumbnail

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"image"
	"image/color"
	"image/jpeg"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/video"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

// smallTIFF returns 16x16 gray pixels whose left upper quarter is white. more adds or replaces tags.
func smallTIFF(more map[uint16]int) []byte {
	const bitsPerSample, photometric, stripOffsets, stripBytes = 258, 262, 273, 279
	tags := map[uint16]int{tagWidth: 16, tagHeight: 16, bitsPerSample: 8, photometric: 1, stripOffsets: 8, stripBytes: 256}
	maps.Copy(tags, more)

	upperRow := append(bytes.Repeat([]byte{255}, 8), make([]byte, 8)...)
	data := slices.Concat([]byte("MM\x00*"), be32(8+256), bytes.Repeat(upperRow, 8), make([]byte, 128), be16(len(tags)))
	for _, tag := range slices.Sorted(maps.Keys(tags)) {
		data = slices.Concat(data, be16(int(tag)), be16(4), be32(1), be32(tags[tag]))
	}
	return append(data, be32(0)...)
}

// describe gives the sizes of the original and the thumbnail, and a letter for the color near each corner, row by row.
func describe(t *testing.T, ffmpeg string, data []byte, width int) string {
	t.Helper()
	small, err := NewScaler().OfObject(t.Context(), FFmpeg{Program: ffmpeg, Timeout: 5 * time.Minute, ShrinkPhoto: video.ShrinkPhoto}, data, width)
	if err != nil {
		return fmt.Sprintf("%v; for browsers: %v", err, small.IsForBrowsers)
	}
	img, err := jpeg.Decode(bytes.NewReader(small.Data))
	if err != nil {
		t.Fatal(err)
	}

	size := img.Bounds().Max
	palette := color.Palette{color.Black, color.White, color.RGBA{R: 255, A: 255}, color.RGBA{G: 255, A: 255}, color.RGBA{B: 255, A: 255}}
	var corners []byte
	for _, at := range []image.Point{{1, 1}, {7, 1}, {1, 7}, {7, 7}} {
		corners = append(corners, "kwrgb"[palette.Index(img.At(size.X*at.X/8, size.Y*at.Y/8))])
	}
	return fmt.Sprintf("%dx%d as %dx%d %s", small.OriginalWidth, small.OriginalHeight, size.X, size.Y, corners)
}

// encodedTiles returns a red, a green, a blue and a white frame as the samples of an MP4, and its box hvcC.
func encodedTiles(t *testing.T, args ...string) (tiles [][]byte, config []byte) {
	const colors = "format=gbrp,geq=r='255*(eq(N,0)+eq(N,3))':g='255*mod(N,2)':b='255*gte(N,2)',format=yuv420p"
	data, err := os.ReadFile(videotest.File(t, videotest.Spec{Frames: 4, Width: 128, Height: 64, Filter: colors, Args: append(args, "-g", "1")}))
	if err != nil {
		t.Fatal(err)
	}

	index := findBox(data, "moov")
	inIndex := func(kind string) []byte { return index[bytes.Index(index, []byte(kind))+4:] }
	sizes, samples := inIndex("stsz"), findBox(data, "mdat")
	for i := range 4 {
		size := binary.BigEndian.Uint32(sizes[4:]) // it is set if all samples have the same
		if size == 0 {
			size = binary.BigEndian.Uint32(sizes[12+4*i:])
		}
		tiles, samples = append(tiles, samples[:size]), samples[size:]
	}
	return tiles, inIndex("hvcC") // what follows the box does not count
}

func TestOfObjectJoinsAndTurnsTheTilesOfHEICAndAVIF(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	heic := heifSpec{kind: "hvc1", tile: image.Pt(128, 64), grid: image.Pt(2, 2), size: image.Pt(240, 120)}
	avif := heic
	avif.kind = "av01"
	heic.tiles, heic.config = encodedTiles(t, videotest.H265()...)
	avif.tiles, _ = encodedTiles(t, "-c:v", "libaom-av1", "-cpu-used", "8")

	rotate := func(quarters byte) []byte { return box("irot", []byte{quarters}) }
	mirror := func(axis byte) []byte { return box("imir", []byte{axis}) }
	rightHalf := box("clap", be32(100), be32(1), be32(120), be32(1), be32(140), be32(2), be32(0), be32(1))
	for _, c := range []struct {
		spec       heifSpec
		transforms [][]byte
		want       string
	}{
		{avif, nil, "240x120 as 60x30 rgbw"},
		{heic, nil, "240x120 as 60x30 rgbw"},
		{heic, [][]byte{rotate(1)}, "120x240 as 60x120 gwrb"},
		{heic, [][]byte{rotate(2)}, "240x120 as 60x30 wbgr"},
		{heic, [][]byte{rotate(3)}, "120x240 as 60x120 brwg"},
		{heic, [][]byte{mirror(0)}, "240x120 as 60x30 bwrg"},
		{heic, [][]byte{mirror(1)}, "240x120 as 60x30 grwb"},
		{heic, [][]byte{rotate(1), mirror(0)}, "120x240 as 60x120 rbgw"},
		{heic, [][]byte{rotate(1), mirror(1)}, "120x240 as 60x120 wgbr"},
		{heic, [][]byte{rightHalf}, "100x120 as 60x72 ggww"},
	} {
		c.spec.transforms = c.transforms
		if got := describe(t, "", c.spec.bytes(), 60); got != c.want {
			t.Errorf("%s with %q: got %s, want %s", c.spec.kind, c.transforms, got, c.want)
		}
	}
}

// progressiveJPEG returns a white picture with three channels of the full size. Its one scan has their first coefficients.
func progressiveJPEG(width, height int) []byte {
	segment := func(marker byte, parts ...[]byte) []byte {
		body := slices.Concat(parts...)
		return slices.Concat([]byte{0xff, marker}, be16(2+len(body)), body)
	}
	const dqt = 0xdb
	codes := slices.Concat([]byte{0, 1, 1}, make([]byte, 14), []byte{0, 3}) // 0 is no change, and 10 one of three bits

	return slices.Concat([]byte{0xff, 0xd8},
		segment(dqt, []byte{0}, bytes.Repeat([]byte{145}, 64)),
		segment(sof2, []byte{8}, be16(height), be16(width), []byte{3, 1, 0x11, 0, 2, 0x11, 0, 3, 0x11, 0}),
		segment(dht, codes),
		segment(sos, []byte{3, 1, 0, 2, 0, 3, 0, 0, 0, 0}),
		[]byte{0b10_111_000}, make([]byte, 3*width*height/64/8), []byte{0xff, eoi})
}

func TestOfObjectLeavesToFFmpegWhatGoCannotDecode(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	ycbcr, err := os.ReadFile(videotest.File(t, videotest.Spec{Name: "a.tiff", Frames: 1, Width: 240, Height: 120, Args: []string{"-c:v", "tiff"}}))
	if err != nil {
		t.Fatal(err)
	}

	for want, data := range map[string][]byte{
		"6000x4000 as 60x40 wwww": progressiveJPEG(6000, 4000),
		"240x120 as 60x30 kkww":   ycbcr,
	} {
		if got := describe(t, "", data, 60); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestOfObjectWithoutFFmpeg(t *testing.T) {
	const compression = 259
	const needsFFmpeg = "this picture needs ffmpeg, and this agent has none; for browsers: true"
	heic := madeUpHEIC(image.Pt(1, 1), []byte("unit")).bytes()
	missing := filepath.Join(t.TempDir(), "ffmpeg")

	for name, c := range map[string]struct {
		data []byte
		want string
	}{
		"TIFF":             {smallTIFF(nil), "16x16 as 16x16 wkkk"},
		"turned TIFF":      {smallTIFF(map[uint16]int{tagOrientation: 6}), "16x16 as 16x16 kwkk"},
		"RAW file":         {smallTIFF(map[uint16]int{tagSubfileType: 1}), "it is a camera's RAW file; for browsers: false"},
		"rare TIFF":        {smallTIFF(map[uint16]int{compression: 34925}), needsFFmpeg},
		"one large strip":  {smallTIFF(map[uint16]int{tagWidth: 4000, tagHeight: 4000}), needsFFmpeg},
		"huge TIFF":        {smallTIFF(map[uint16]int{tagWidth: 60000, tagHeight: 60000}), "too large to decode within 160 MiB; for browsers: false"},
		"progressive JPEG": {progressiveJPEG(6000, 4000), needsFFmpeg},
		"HEIC":             {heic, needsFFmpeg},
		"cut-off HEIC":     {heic[:100], "(its header is broken, or it is cut off); for browsers: false"},
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		got := describe(t, missing, c.data, 60)
		runtime.ReadMemStats(&after)

		if took := after.TotalAlloc - before.TotalAlloc; !strings.HasSuffix(got, c.want) || took > 4<<20 {
			t.Errorf("%s: got %s with %d bytes, want %s", name, got, took, c.want)
		}
	}
}

func TestOfObjectWithoutShrinkPhotoAsksForFFmpeg(t *testing.T) {
	heic := madeUpHEIC(image.Pt(1, 1), []byte("unit")).bytes()

	small, err := NewScaler().OfObject(t.Context(), FFmpeg{}, heic, 16)
	if !errors.Is(err, wire.ErrConflict) || !small.IsForBrowsers {
		t.Errorf("got %v and for browsers: %v, want a conflict that leaves the picture to the browser", err, small.IsForBrowsers)
	}
}
