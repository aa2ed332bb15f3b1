package thumbnail

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"image"
	"image/color"
	"image/png"
	"os/exec"
	"strings"
	"testing"
	"time"

	"golang.org/x/image/tiff"

	"github.com/framedb/framedb/internal/cameras/video"
	"github.com/framedb/framedb/internal/lib/images"
)

// strokes returns a PNG whose left upper quarter is black. The rest is transparent.
func strokes() []byte {
	img := image.NewNRGBA(image.Rect(0, 0, 64, 64))
	for i := range 32 * 32 {
		img.Set(i%32, i/32, color.Black)
	}

	var out bytes.Buffer
	png.Encode(&out, img)
	return out.Bytes()
}

func convertedStrokes(t *testing.T, codec string) []byte {
	t.Helper()
	cmd := exec.Command("ffmpeg", strings.Fields("-v error -i - -c:v "+codec+" -f image2pipe -")...)
	cmd.Stdin = bytes.NewReader(strokes())

	data, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func TestOfObjectPutsTransparencyOnWhite(t *testing.T) {
	for _, codec := range []string{"png", "tiff", "libwebp", "libwebp -lossless 1"} {
		data := convertedStrokes(t, codec)
		for _, width := range []int{32, 64} {
			if got, want := describe(t, "ffmpeg", data, width), fmt.Sprintf("64x64 as %dx%[1]d kwww", width); got != want {
				t.Errorf("%s: got %s, want %s", codec, got, want)
			}
		}
	}
}

func TestOfPhotoPutsTransparencyOnWhite(t *testing.T) {
	photo := images.Photo{
		Format: images.PhotoTIFF, Data: [][]byte{convertedStrokes(t, "tiff")}, OnWhite: true,
		Tile: image.Pt(64, 64), Grid: image.Pt(1, 1), Visible: image.Rect(0, 0, 64, 64), Orientation: 1,
	}

	small, err := ofPhoto(t.Context(), FFmpeg{Program: "ffmpeg", Timeout: 5 * time.Minute, ShrinkPhoto: video.ShrinkPhoto}, photo, 32)
	if got := describe(t, "", small.Data, 32); err != nil || got != "32x32 as 32x32 kwww" {
		t.Errorf("got %s, %v, want black on white", got, err)
	}
}

func TestOfObjectTakesNoOtherBandOfTIFFForAlpha(t *testing.T) {
	var out bytes.Buffer
	if err := tiff.Encode(&out, image.NewNRGBA(image.Rect(0, 0, 64, 64)), nil); err != nil {
		t.Fatal(err)
	}

	const extraSamples = "\x52\x01\x03\x00\x01\x00\x00\x00"
	data := bytes.Replace(out.Bytes(), []byte(extraSamples+"\x02"), []byte(extraSamples+"\x00"), 1)
	if got := describe(t, "ffmpeg", data, 32); got != "64x64 as 32x32 kkkk" {
		t.Errorf("got %s, want all black", got)
	}

	// OpenCV writes alpha without that tag.
	data = bytes.Replace(data, []byte(extraSamples), []byte("\xff\xff"+extraSamples[2:]), 1)
	if got := describe(t, "ffmpeg", data, 32); got != "64x64 as 32x32 wwww" {
		t.Errorf("without the tag: got %s, want all white", got)
	}
}

func TestOfObjectShowsBMPWithUnusedAlpha(t *testing.T) {
	const start, pixels = 138, 64 * 64 * 4
	header, _ := binary.Append([]byte("BM"), binary.LittleEndian, []uint32{start + pixels, 0, start, 124, 64, 64, 32<<16 | 1})
	data := make([]byte, start+pixels)
	copy(data, header)

	for lastAlpha, want := range map[byte]string{0: "64x64 as 32x32 kkkk", 1: "64x64 as 32x32 wwww"} {
		data[len(data)-1] = lastAlpha
		if got := describe(t, "", data, 32); got != want {
			t.Errorf("alpha %d: got %s, want %s", lastAlpha, got, want)
		}
	}
}

func TestMakeLeavesTransparencyBlack(t *testing.T) {
	small, _, err := NewScaler().Make(t.Context(), Frame{Data: strokes(), Size: "64x64"}, 32)
	if got := describe(t, "", small, 32); err != nil || got != "32x32 as 32x32 kkkk" {
		t.Errorf("got %s, %v, want all black", got, err)
	}
}
