package recordings

import (
	"bytes"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/testkit/polltest"
	"github.com/framedb/framedb/internal/testkit/videotest"
	"github.com/framedb/framedb/internal/video"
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
			fx.take(fx.consume(way, false), 3)
		}
		fx.must("camera remove " + way + " --yes")

		var found wire.Recording
		polltest.Eventually(t, func() (err error) {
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
	}
}
