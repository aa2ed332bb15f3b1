package video

import (
	"fmt"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

func TestCameraEndsItsSessionInOrder(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()

	// Busy cores cannot scale 25 large frames a second. Only with its usual limits does the camera then decode fewer.
	for name, c := range map[string]Camera{
		"JPEG":        {},
		"direct read": {Options: Options{Pixels: wire.PixelsBGR24, DirectRead: true}},
		"socket":      {Options: Options{Pixels: wire.PixelsBGR24, Sizes: []string{"1280x720"}}, patience: defaultPatience()},
		"record only": {RecordOnly: true},
		"relay":       {},
		"read ahead":  {Record: func() Recording { return segmentDir(t.TempDir()) }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := videotest.NewCamera(t, videotest.Spec{Frames: 25}, "")
			url := server.URL()
			if name == "relay" {
				url, c.Trust.CA = behindTLS(t, url)
			}

			c.teardownTimeout = time.Minute
			t.Run("until it is stopped", func(t *testing.T) { watch(t, url, "", c).await("") })

			testkit.Eventually(t, func() error {
				if got := server.Teardowns.Load(); got == 0 {
					return fmt.Errorf("got no TEARDOWN after %d sessions, want one", server.Plays.Load())
				}
				return nil
			})
		})
	}
}
