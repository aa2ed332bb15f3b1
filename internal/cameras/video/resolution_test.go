package video

import (
	"fmt"
	"net/http"
	"os"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

func TestCameraFollowsANewResolution(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	for name, opts := range map[string]Options{"JPEG": {}, "raw": {Pixels: wire.PixelsBGR24, DirectRead: true}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := videotest.NewCamera(t, videotest.Spec{Frames: 25}, "")
			w := watch(t, server.URL(), "", Camera{Options: opts})
			w.await("")

			server.Switch(videotest.Spec{Frames: 25, Width: 96, Height: 128, First: 5000})
			f := w.await("")
			for f.Pictures == nil || w.number(f, 0) < 5000 {
				f = w.await("")
			}
			if got := w.picture(f, 0).Size; got != "96x128" {
				t.Errorf("got a picture of the new video in %s, want 96x128", got)
			}
		})
	}
}

func TestCameraOfJPEGsFollowsANewResolution(t *testing.T) {
	t.Parallel()
	pictures := make(chan []byte, 2)
	for _, width := range []int{128, 64} {
		data, err := os.ReadFile(videotest.File(t, videotest.Spec{Frames: 1, Width: width, First: width, Name: "a.jpg", Args: []string{"-c:v", "mjpeg", "-strict", "unofficial"}}))
		if err != nil {
			t.Fatal(err)
		}
		pictures <- data
	}

	url := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		picture := <-pictures
		if len(pictures) == 0 {
			pictures <- picture
		}
		w.Write(picture)
	})
	w := watch(t, url, "", Camera{Options: Options{FPS: 10}})

	f := w.await("")
	for f.Pictures == nil || w.number(f, 0) != 64 {
		f = w.await("")
	}
	if got := w.picture(f, 0).Size; got != "64x72" {
		t.Errorf("got the second picture in %s, want 64x72", got)
	}
}

func FuzzSizeReport(f *testing.F) {
	f.Add("[Parsed_crop_3 @ 0x55] [Eval @ 0x7f] ", uint16(1920), uint16(1080))
	f.Fuzz(func(t *testing.T, text string, width, height uint16) {
		parseSizeReport(text)

		line := fmt.Sprintf("[Eval @ 0x7f] [warning] %f", float64(width)*65536+float64(height)+0.5)
		if got, ok := parseSizeReport(line); !ok || got != fmt.Sprintf("%dx%d", width, height) {
			t.Errorf("%s: got %s, %v; want %dx%d", line, got, ok, width, height)
		}
	})
}
