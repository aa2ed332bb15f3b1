package recordings

import (
	"fmt"
	"testing"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

func TestSegmentsHaveTrueTimesInEachWayOfConnecting(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	video := videotest.Spec{FPS: 5, Frames: 1800}

	for _, way := range []string{"decoded", "only", "url"} {
		t.Run(way, func(t *testing.T) {
			t.Parallel()
			camera := videotest.NewCamera(t, video, "")
			arguments := camera.URL()
			if way == "only" {
				arguments += " --record-only"
			} else if way == "url" {
				arguments = videotest.NewCamera(t, videotest.Spec{FPS: 5, Frames: 5}, "").URL() + " --record-url " + arguments
			}
			if out, code := fx.framedb("camera add " + way + " --wait 2m --record archive " + arguments); code != 0 {
				t.Fatal(out)
			}

			// One stray packet is repaired. Two in a row count as a jump.
			testkit.Until(t, "the camera plays", testkit.Holds(func() bool { return camera.Plays.Load() > 0 }))
			awaitPictures(t, camera, 5)
			camera.Ahead.Store(600)
			awaitPictures(t, camera, 20)
			camera.Stray.Store(1)
			awaitPictures(t, camera, 5)
			camera.Stray.Store(2)
			jumped := awaitPictures(t, camera, 3)

			checkRecordedTimes(t, fx.client.OpenRecording(wire.SourceID(way)), camera, jumped)
		})
	}
}

// awaitPictures waits until a camera has captured n more pictures, and returns the number of the last.
func awaitPictures(t *testing.T, camera *videotest.Camera, n int) (last int) {
	for !camera.Captured(last + 1).IsZero() {
		last++
	}

	last += n
	testkit.Until(t, "the camera goes on", testkit.Holds(func() bool { return !camera.Captured(last).IsZero() }))
	return last
}

// checkRecordedTimes waits until a picture after the given one is recorded. A busy machine makes times
// late, so only the present bounds them on that side.
func checkRecordedTimes(t *testing.T, recorded *client.Recording, camera *videotest.Camera, after int) {
	const slack = 500 * time.Millisecond // ffmpeg guesses the timestamp of a first picture

	always := wire.Period{From: time.Now().Add(-24 * time.Hour)}
	testkit.Eventually(t, func() error {
		found, err := recorded.Ranges(t.Context(), always)
		if err == nil && !found.Ranges[len(found.Ranges)-1].To.After(camera.Captured(after).Add(2*time.Second)) {
			err = fmt.Errorf("got the ranges %v, want one after the jump", found.Ranges)
		}
		return err
	})

	frames, err := recorded.Frames(t.Context(), always, client.RecordingOptions{NoWait: true, Pixels: wire.PixelsBGR24})
	check(t, err)
	defer frames.Close()

	for f, err := range frames.All() {
		check(t, err)
		n := videotest.Number(t, f.Sizes[0].Name, f.Sizes[0].Data)
		if captured := camera.Captured(n); f.Time.Before(captured.Add(-slack)) || f.Time.After(time.Now()) {
			t.Fatalf("got picture %d at %v, want it at %v", n, f.Time, captured)
		}
	}
}
