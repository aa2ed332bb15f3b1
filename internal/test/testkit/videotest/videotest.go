// Package videotest generates videos whose pictures show their own number, and serves them as
// cameras on loopback. It needs ffmpeg with libx264.
package videotest

import (
	"bytes"
	"cmp"
	"fmt"
	"image/jpeg"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// T is the part of testing.TB that a benchmark program must provide.
type T interface {
	Helper()
	Fatal(...any)
	TempDir() string
	Cleanup(func())
}

// Spec describes a video. The defaults are 50 frames of 128x72 at 25 fps, as H.264 in "video.mp4",
// with one keyframe a second.
type Spec struct {
	Frames, FPS   int
	Width, Height int
	First         int      // the number of the first picture
	Name          string   // its extension selects the container
	Filter        string   // ffmpeg filters to append, such as "noise=alls=20:allf=t"
	Args          []string // more output arguments; they override the defaults
}

// bits is the number of columns of a picture. Its upper half shows the number, lowest bit first,
// and its lower half shows the complement.
const bits = 16

const x265Params = "log-level=none:pools=none:frame-threads=1:open-gop=0:scenecut=0:bframes=0"

// H265 returns the Args that select H.265.
func H265() []string {
	return []string{"-c:v", "libx265", "-x265-params", x265Params}
}

func (s Spec) rate() int { return cmp.Or(s.FPS, 25) }

// encode writes the video to path.
func (s Spec) encode(path string) error {
	var pixels []byte
	for n := range cmp.Or(s.Frames, 50) {
		for _, row := range []int{s.First + n, ^(s.First + n)} {
			for bit := range bits {
				pixels = append(pixels, byte(row>>bit&1*255))
			}
		}
	}
	filter := fmt.Sprintf("scale=%d:%d:flags=neighbor,format=yuv420p,%s", cmp.Or(s.Width, 128), cmp.Or(s.Height, 72), cmp.Or(s.Filter, "null"))
	args := strings.Fields(fmt.Sprintf("-v error -y -f rawvideo -pix_fmt gray -s %dx2 -r %d -i pipe:0 -fps_mode passthrough -c:v libx264 -preset ultrafast -threads 1 -g %[2]d", bits, s.rate()))
	cmd := exec.Command("ffmpeg", append(append(append(args, "-vf", filter), s.Args...), "file:"+path)...)
	cmd.Stdin = bytes.NewReader(pixels)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("ffmpeg (`make setup` installs it): %w: %s", err, out)
	}
	return nil
}

// File generates a video in a temporary directory, and returns its path.
func File(t T, s Spec) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), cmp.Or(s.Name, "video.mp4"))
	if err := s.encode(path); err != nil {
		t.Fatal(err)
	}
	return path
}

// Number returns the number that a picture shows. The picture is a JPEG or raw bgr24, and must have
// the given size, such as "128x72".
func Number(t testing.TB, size string, data []byte) int {
	t.Helper()
	w, h, _ := strings.Cut(size, "x")
	width, _ := strconv.Atoi(w)
	height, _ := strconv.Atoi(h)
	bright := func(x, y int) bool { return data[3*(y*width+x)+1] > 127 }
	if len(data) != 3*width*height {
		img, err := jpeg.Decode(bytes.NewReader(data))
		if err != nil {
			t.Fatalf("%d bytes are neither raw pixels of %s nor a JPEG: %v", len(data), size, err)
		}
		if got := img.Bounds().Size(); got.X != width || got.Y != height {
			t.Fatalf("the picture of size %s measures %v", size, got)
		}
		bright = func(x, y int) bool { _, green, _, _ := img.At(x, y).RGBA(); return green > 0x7fff }
	}
	n := 0
	for bit := range bits {
		x := (2*bit + 1) * width / (2 * bits)
		if bright(x, height/4) == bright(x, 3*height/4) {
			t.Fatalf("the picture of size %s shows no number", size)
		}
		if bright(x, height/4) {
			n |= 1 << bit
		}
	}
	return n
}
