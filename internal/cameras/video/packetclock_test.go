package video

import (
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

// clockedDir is a Recording that keeps the latest PTS whose time it was given.
type clockedDir struct {
	segmentDir
	ticks *atomic.Int64
}

func (d clockedDir) Clock(ticks int64, _ time.Time) { d.ticks.Store(ticks) }

func TestRecordingHasClockWithoutDecodedFrames(t *testing.T) {
	t.Parallel()
	data, err := os.ReadFile(videotest.File(t, videotest.Spec{Name: "v.flv", Frames: 20}))
	if err != nil {
		t.Fatal(err)
	}

	for name, c := range map[string]Camera{"fps": {Options: Options{FPS: 0.2}}, "keyframes": {Options: Options{Keyframes: true}}, "only": {RecordOnly: true}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			recording := clockedDir{segmentDir(t.TempDir()), new(atomic.Int64)}
			c.Record = func() Recording { return recording }
			url := serve(t, func(w http.ResponseWriter, _ *http.Request) { w.Write(data) })

			watch(t, url, "", c).await(wire.CauseNoPictures)
			if got := recording.ticks.Load(); got <= 0 || got > 19*3600 || got%3600 != 0 {
				t.Errorf("got a time for the PTS %d, want one for a frame of the video", got)
			}
		})
	}
}

func TestKeyframeThatDecoderHoldsBackKeepsItsTime(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	clip := videotest.File(t, videotest.Spec{Frames: 250, Args: []string{"-bf", "2"}})
	w := watch(t, rtmpServer(t, clip), "", Camera{Options: Options{Keyframes: true}})

	// Each leaves the decoder two keyframes later. By their own arrivals, the quickest has no age.
	for range 3 {
		if f := w.await(""); f.arrival.Sub(f.Time) <= 0 {
			t.Fatalf("the keyframe at %v has the time of its arrival, want that of its packet", f.PTS)
		}
	}
}

func TestPacketClockNoticesBFrames(t *testing.T) {
	for want, order := range map[bool][]int64{true: {noTimestamp, 0, 0, 3600, 7200}, false: {0, 7200, 3600}} {
		var lines strings.Builder
		for _, pts := range order {
			fmt.Fprintf(&lines, "0, 0, %d, 3600, 100, 0x1, F=0x0\n", pts)
		}

		p := &packetClock{pace: new(pace)}
		p.follow(strings.NewReader(lines.String()), clock{}, nil)
		if got := p.isInOrder(); got != want {
			t.Errorf("%v: got in order: %t, want %t", order, got, want)
		}
	}
}
