package video

import (
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

func TestCameraGivesOnlyLargeStreamMoreThreads(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))

	for _, c := range []struct {
		size           string
		cores, threads int
	}{{"1920x1080", 2, 2}, {"1920x1080", 8, maxThreads}, {"1920x1080", 1, 0}, {"1280x720", 8, 0}} {
		runtime.GOMAXPROCS(c.cores)
		camera := Camera{size: c.size, patience: defaultPatience()}

		camera.relieve()
		if got := camera.relief; got.threads != c.threads || (got.effort == DecodeAsAsked) != (c.threads > 0) {
			t.Errorf("%s on %d cores: got %+v, want %d threads, and keyframes only without them", c.size, c.cores, got, c.threads)
		}

		camera.relieve()
		if got := camera.relief.effort; got != DecodeKeyframes {
			t.Errorf("%s on %d cores: got the effort %d after the second step, want keyframes", c.size, c.cores, got)
		}
	}
}

func TestCameraUsesItsThreadsExceptForKeyframes(t *testing.T) {
	for effort, want := range map[Effort]string{DecodeAsAsked: "3", DecodeKeyframes: "1"} {
		c := Camera{Options: Options{FFmpeg: "/missing"}, relief: relief{threads: 3, effort: effort}}
		p := new(process)
		if _, err := c.start(t.Context(), p, new(feed), nil); err == nil {
			t.Fatal("got a running ffmpeg, want only its arguments")
		}

		if got := p.args[slices.Index(p.args, "-threads")+1]; got != want {
			t.Errorf("with the effort %d: got %s threads, want %s", effort, got, want)
		}
	}
}

func TestCameraSubtractsTimeThatThreadsHoldFramesBack(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	server := videotest.NewCamera(t, videotest.Spec{FPS: 5, Frames: 900}, "")
	w := watch(t, server.URL(), "", Camera{Options: Options{Pixels: wire.PixelsBGR24, DirectRead: true}, relief: relief{threads: 3}})

	// Only the first frame is sure to keep its age, because times never go back.
	const held = 2 * time.Second / 5
	if f := w.await(""); f.arrival.Round(0).Sub(f.Time) < held {
		t.Errorf("got the time %v for a frame that arrived at %v, want one at least %v earlier", f.Time, f.arrival, held)
	}
}
