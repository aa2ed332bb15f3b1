package capture

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/actors/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/video"
)

func TestCameraCountsFramesThatDecodingWasTooSlowFor(t *testing.T) {
	for want, c := range map[string]struct {
		frame   video.Frame
		dropped int64
	}{
		"old frames are dropped":      {video.Frame{Late: true}, 1},
		"only keyframes are decoded":  {video.Frame{Effort: video.DecodeKeyframes, Missed: 24, Skipped: true}, 24},
		"the camera is only recorded": {video.Frame{Effort: video.DecodeNothing, Missed: 1, Late: true}, 2},
	} {
		got := statusAfter(t, c.frame)
		if got.Camera.Dropped != c.dropped || got.Trouble == nil || !strings.Contains(got.Trouble.Error(), "too slow, so "+want) {
			t.Errorf("got %d dropped frames and the trouble %q, want %d and %q", got.Camera.Dropped, got.Trouble, c.dropped, want)
		}
	}
}

func TestCameraThatIsSlowAlsoReportsDamage(t *testing.T) {
	got := fmt.Sprint(statusAfter(t, video.Frame{Late: true, Errors: 2}).Trouble)
	if !strings.HasPrefix(got, wire.CauseTooSlow) || !strings.Contains(got, "2 decoding errors") {
		t.Errorf("got the trouble %q, want slow decoding first, and then the decoding errors", got)
	}
}

// statusAfter returns the status of a camera that has delivered one frame.
func statusAfter(t *testing.T, frame video.Frame) fetchStatus {
	t.Helper()
	camera := newRun(t, ingest.Route{})
	frame.Time = time.Now()
	camera.deliver(frame, "64x36")
	camera.finished(0, nil) // as a stored frame does
	return camera.current()
}
