package ingest

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/framedb/framedb/internal/video"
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
		metrics, err := newMetrics(prometheus.NewRegistry(), new(Service))
		if err != nil {
			t.Fatal(err)
		}

		fetcher := &Fetcher{Service: &Service{metrics: metrics}}
		camera := &cameraFetcher{Fetcher: fetcher, log: slog.New(slog.DiscardHandler), backlog: make(chan cameraFrame, 1)}
		c.frame.Time = time.Now()
		camera.deliver(c.frame, "64x36")
		camera.finished(0, nil) // as a stored frame does

		got := fetcher.Status()
		if got.Camera.Dropped != c.dropped || got.Trouble == nil || !strings.Contains(got.Trouble.Error(), "too slow, so "+want) {
			t.Errorf("got %d dropped frames and the trouble %q, want %d and %q", got.Camera.Dropped, got.Trouble, c.dropped, want)
		}
	}
}
