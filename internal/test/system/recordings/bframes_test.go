package recordings

import (
	"bytes"
	"context"
	"fmt"
	"image/jpeg"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/video"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

func TestCameraWithBFramesIsRecordedInEachWayOfConnecting(t *testing.T) {
	t.Parallel()
	const rate, loop, pictureBytes = 10, 100, 128 * 72 * 3
	quirks := videotest.Quirks{BFrames: videotest.BFrames{Count: 3, Pyramid: true}, JoinsAt: new(0)}
	fx := newFixture(t)

	for _, way := range []string{"decoded", "only", "url"} {
		url := videotest.NewCameraWith(t, quirks, videotest.Spec{FPS: rate, Frames: loop}, "").URL()
		flag := map[string]string{"only": " --record-only", "url": " --record-url " + url}[way]
		fx.must("camera add " + way + " " + url + " --wait 2m --rotate 270 --record archive" + flag)
		if way != "only" {
			live := fx.consume(way, false)
			for range 3 { // they are turned, so they show no number
				ctx, cancel := context.WithTimeout(t.Context(), testkit.PollTimeout)
				_, err := live.Take(ctx, 1)
				cancel()
				check(t, err)
			}
		}
		fx.must("camera remove " + way + " --yes")

		var found wire.Recording
		testkit.Eventually(t, func() (err error) {
			found, err = fx.client.Recording(t.Context(), wire.SourceID(way), wire.Period{}, true)
			return err
		})

		// The camera is removed, so only the segment itself can know this.
		if got := found.Segments[0].Rotate; got == nil || *got != 270 {
			t.Errorf("%s: got the segment %+v, want one that is to be turned by 270 degrees", way, found.Segments[0])
		}

		clip, from := filepath.Join(t.TempDir(), "clip.mp4"), found.Ranges[0].From
		fx.must("recording get " + way + " " + clip + between(from, from.Add(time.Second)))

		// The keyframe comes first, then its B-frames, and then the picture that was sent before them.
		var pictures bytes.Buffer
		check(t, video.Run(t.Context(), "", nil, &pictures, "-xerror", "-i", clip, "-frames:v", "5",
			"-pix_fmt", "bgr24", "-f", "rawvideo", "pipe:1"))
		var got []int
		for picture := range slices.Chunk(pictures.Bytes(), pictureBytes) {
			got = append(got, videotest.Number(t, "128x72", picture)%rate)
		}
		if want := []int{0, 1, 2, 3, 4}; !slices.Equal(got, want) {
			t.Errorf("%s: got the pictures %v after a keyframe, want %v", way, got, want)
		}

		if way == "only" {
			fx.checkUpright(way, between(from, from.Add(time.Second)))
		}
	}
}

// checkUpright checks that the commands turn a camera of 128x72 on request, and only then.
func (fx *fixture) checkUpright(source, period string) {
	for flag, want := range map[string]string{"": "128x72", " --upright": "72x128"} {
		for _, name := range []string{"clip.mp4", "still.jpg"} {
			file := filepath.Join(fx.TempDir(), name)
			fx.must("recording get " + source + " " + file + period + flag)

			var picture bytes.Buffer
			check(fx.T, video.Run(fx.Context(), "", nil, &picture, "-i", file, "-frames:v", "1", "-f", "mjpeg", "pipe:1"))
			size, err := jpeg.DecodeConfig(&picture)
			if got := fmt.Sprintf("%dx%d", size.Width, size.Height); got != want {
				fx.Errorf("%s%s: got the size %s and %v, want %s", name, flag, got, err, want)
			}
		}
	}

	consumer := fx.consume("again", true)
	var replaying sync.WaitGroup
	defer replaying.Wait()
	replaying.Go(func() {
		line := "recording replay " + source + " --upright --source again --wait-for again" + period
		if out, code := fx.framedb(line); code != 0 {
			fx.Errorf("got the exit code %d, want 0: %s", code, out)
			consumer.Close()
		}
	})

	for f, err := range consumer.All() {
		if err != nil || !strings.HasSuffix(fmt.Sprint(f.Key), "72x128") {
			fx.Errorf("got the replayed frame %+v and %v, want one of 72x128", f, err)
		}
	}
}
