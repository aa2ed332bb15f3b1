package rawjpeg

import (
	"bytes"
	"errors"
	"image/color"
	"image/jpeg"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
)

// encode returns the JPEG of a picture whose bytes repeat a pattern, and the color of its last pixel.
func encode(t *testing.T, r *Reader, id string, s shape, pattern ...byte) ([]byte, color.RGBA) {
	t.Helper()
	data, err := r.JPEG(&wire.ConsumedFrame{ID: id, Format: s.format, Width: s.width, Height: s.height}, bytes.Repeat(pattern, s.length()/len(pattern)))
	if err != nil {
		t.Fatalf("%v: %v", s, err)
	}

	picture, err := jpeg.Decode(bytes.NewReader(data))
	if err != nil || picture.Bounds().Dx() != s.width || picture.Bounds().Dy() != s.height {
		t.Fatalf("got %v or another size, want a JPEG of %v", err, s)
	}
	return data, color.RGBAModel.Convert(picture.At(s.width-1, s.height-1)).(color.RGBA)
}

func TestReaderGetsEachPictureBeforeItGivesTheNext(t *testing.T) {
	testkit.Slow(t)
	var pool Pool
	r := pool.Open()
	defer r.Close()

	encode(t, r, "", shape{"gray", 10, 10}, []byte("ID3\x03\x00\x00\x00\x00\x00\x10")...)

	shapes := []shape{{"bgr24", 1, 1}, {"bgr24", 640, 360}}
	for _, format := range strings.Fields(`gray gray16le gray16be bgr24 rgb24 bgra rgba argb abgr bgr0 rgb0 0rgb 0bgr bgr48le rgb48le
		yuv420p yuvj420p nv12 nv21 yuyv422 uyvy422 yuv422p yuvj422p yuv444p yuvj444p`) {
		shapes = append(shapes, shape{format, 33, 17})
	}
	for _, s := range shapes {
		for _, level := range []byte{40, 220, 40} {
			if _, got := encode(t, r, "", s, level); (got.R > 128) != (level > 128) {
				t.Errorf("%v: got %v, want the picture of level %d", s, got, level)
			}
		}
	}

	for format, white := range map[string][]byte{"gray10le": {255, 3}, "gray12le": {255, 15}} {
		if _, got := encode(t, r, "", shape{format, 33, 17}, white...); got.R < 250 {
			t.Errorf("%s: got %v, want white", format, got)
		}
	}

	if got := len(pool.encoders); got != maxPerReader {
		t.Errorf("got %d encoders, want %d", got, maxPerReader)
	}
}

func TestPoolEncodesOnceAndOnlyForOpenReaders(t *testing.T) {
	var pool Pool
	s := shape{"bgr24", 64, 36}
	one, other := pool.Open(), pool.Open()

	first, got := encode(t, one, "a", s, 0, 0, 255)
	if got.R < 245 || got.G > 10 || got.B > 10 {
		t.Errorf("got %v, want red", got)
	}
	if second, _ := encode(t, other, "a", s, 0, 0, 255); &first[0] != &second[0] {
		t.Error("the frame was encoded twice")
	}

	one.Close()
	if _, got := encode(t, other, "b", s, 255, 0, 0); got.B < 245 {
		t.Errorf("got %v, want blue", got)
	}

	ffmpeg := pool.encoders[s].ffmpeg
	other.Close()
	if _, err := ffmpeg.Encode(make([]byte, s.length())); err == nil || len(pool.encoders) > 0 {
		t.Error("ffmpeg runs without a reader")
	}
}

func TestReaderRefusesWhatIsNotRawPixels(t *testing.T) {
	r := new(Pool).Open()
	defer r.Close()

	for _, s := range []shape{{"bgr24", 2, 3}, {"bgr24", -2, -2}, {"png", 2, 2}, {"", 0, 0}} {
		_, err := r.JPEG(&wire.ConsumedFrame{Format: s.format, Width: s.width, Height: s.height}, make([]byte, 12))
		if !errors.Is(err, wire.ErrConflict) {
			t.Errorf("%v: got %v, want a conflict", s, err)
		}
	}
}
