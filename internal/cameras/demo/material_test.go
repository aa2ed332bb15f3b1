package demo

import (
	"bytes"
	"errors"
	"fmt"
	"image"
	"image/color"
	"image/jpeg"
	"os"
	"path/filepath"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
)

func TestLoopIsValidJPEG(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	l, err := loadFrameSource("", 2)
	if err != nil {
		t.Fatal(err)
	}
	var first picture
	for n := range uint64(4) {
		pictures, err := l(n)
		if err != nil || len(pictures) != len(loopSizes) {
			t.Fatalf("frame %d: %d pictures, %v", n, len(pictures), err)
		}
		for size, data := range pictures {
			img, err := jpeg.Decode(bytes.NewReader(data))
			if err != nil {
				t.Fatalf("frame %d in %s: %v", n, size, err)
			}
			if got := fmt.Sprintf("%dx%d", img.Bounds().Dx(), img.Bounds().Dy()); got != size {
				t.Errorf("frame %d in %s is %s", n, size, got)
			}
			if n > 0 && bytes.Equal(data, first[size]) {
				t.Errorf("frames 0 and %d are alike in %s", n, size)
			}
		}
		if n == 0 {
			first = pictures
		}
	}
	if size := len(first[largest(first)]); size < 100_000 || size > 2_000_000 {
		t.Errorf("a picture has %d bytes, which is not what a camera makes", size)
	}
}

func TestGeneratedPictureChanges(t *testing.T) {
	t.Parallel()
	a, b := paint(image.Pt(160, 90), 0), paint(image.Pt(160, 90), 0.5)
	if bytes.Equal(a.Y, b.Y) {
		t.Error("half a loop later nothing has moved")
	}
	// The ball is right of the middle first, then left of it.
	if white := func(img *image.YCbCr, x int) bool {
		return color.GrayModel.Convert(img.At(x, 45)).(color.Gray).Y > 150 && chromaRedAt(img, x, 45) > 180
	}; !white(a, 136) || white(b, 136) || !white(b, 24) {
		t.Error("the ball is not where it should be")
	}
}

// chromaRedAt is a picture's red part at a point.
func chromaRedAt(img *image.YCbCr, x, y int) uint8 { return img.Cr[img.COffset(x, y)] }

func TestFramesAreReadFromDirectory(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	var jpg bytes.Buffer
	if err := jpeg.Encode(&jpg, image.NewGray(image.Rect(0, 0, 8, 8)), nil); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"a.JPEG", "note.txt"} {
		if err := os.WriteFile(filepath.Join(dir, name), jpg.Bytes(), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	d, err := openDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	p, err := d(3)
	if err != nil || !bytes.Equal(p["8x8"], stamp(jpg.Bytes(), 3)) {
		t.Errorf("frame 3: %v", err)
	}
	if err := os.WriteFile(filepath.Join(dir, "c.jpg"), []byte("no picture"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, bad := range []string{dir, t.TempDir(), filepath.Join(dir, "none")} {
		if _, err := openDir(bad); !errors.Is(err, wire.ErrInvalidArgument) || wire.AsError(err).Field != "input" {
			t.Errorf("%s: %v", bad, err)
		}
	}
}
