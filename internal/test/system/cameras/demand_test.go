package cameras

import (
	"fmt"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

// awaitCamera waits until the status of the only camera passes a check, and returns it.
func awaitCamera(t *testing.T, api *client.Client, want string, check func(wire.CameraStatus) bool) (status wire.CameraStatus) {
	t.Helper()
	testkit.Eventually(t, func() error {
		cameras, err := api.Cameras(t.Context())
		if err != nil || !check(cameras[0].Status) {
			return fmt.Errorf("got %+v, %v; want %s", cameras, err, want)
		}
		status = cameras[0].Status
		return nil
	})
	return status
}

func TestCameraOnDemandCountsWhatItSkips(t *testing.T) {
	t.Parallel()
	server := videotest.NewCamera(t, videotest.Spec{}, "")
	p := agenttest.StartWithSource(t)
	api := p.Client()
	p.Framedb("camera add gate --pixels bgr24 --sizes 128x72,64x36 --wait 2m "+server.URL(), 0)
	p.Framedb("camera list -o json", 0, `"on_demand": true`)

	awaitSkips := func() {
		before := awaitCamera(t, api, "direct reads", func(s wire.CameraStatus) bool { return s.PixelPath == "direct" })
		awaitCamera(t, api, "skipped frames", func(s wire.CameraStatus) bool { return s.Skipped >= before.Skipped+5 })
	}
	consume := func(keepLast int) (next func() (number, dropped int64)) {
		consumer, err := api.Consume(t.Context(), client.Consume{Group: wire.GroupName(fmt.Sprint("keeps-", keepLast)), Sources: []string{"gate"}, KeepLast: keepLast})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { consumer.Close() })

		return func() (int64, int64) {
			taken, err := consumer.Take(t.Context(), 1)
			if err != nil {
				t.Fatal(err)
			}
			key, size, _ := wire.ParseDataKey(taken[0].Key)
			videotest.Number(t, size, taken[0].Data)
			return int64(key.Number), taken[0].Dropped
		}
	}

	awaitSkips() // without a consumer
	slow := consume(1)

	// A stall can end a membership or fail a write, which is reported in other ways.
	testkit.Eventually(t, func() error {
		last, _ := slow()
		for range 3 {
			awaitSkips()
			number, dropped := slow()
			if dropped < 5 || dropped != number-last-1 {
				return fmt.Errorf("got %d dropped frames between the frames %d and %d, want all", dropped, last, number)
			}
			last = number
		}
		return nil
	})

	queueing := consume(10000)
	var first, last, reported int64
	for i := range 30 {
		number, dropped := queueing()
		if i == 0 {
			first = number
		}
		last, reported = number, reported+dropped
	}
	if missing := last - first + 1 - 30; reported < missing {
		t.Errorf("got %d dropped frames in a new group that queues, want at least the %d that are missing", reported, missing)
	}

	skipped := awaitCamera(t, api, "its status", func(wire.CameraStatus) bool { return true })
	later := awaitCamera(t, api, "further frames", func(s wire.CameraStatus) bool { return s.Frames >= skipped.Frames+10 })
	if later.Skipped != skipped.Skipped {
		t.Errorf("got %d skipped frames beside a group that queues, want none", later.Skipped-skipped.Skipped)
	}
}

func TestCameraSavingsCanBeTurnedOff(t *testing.T) {
	t.Parallel()
	server := videotest.NewCamera(t, videotest.Spec{}, "")
	p := agenttest.StartWithSource(t, "FRAMEDB_FFMPEG_DIRECT_READ=false")
	p.Framedb("camera add gate --pixels bgr24 --on-demand=false --wait 2m "+server.URL(), 0)

	got := awaitCamera(t, p.Client(), "75 frames", func(s wire.CameraStatus) bool { return s.Frames >= 75 })
	if got.Skipped != 0 || got.PixelPath != "socket" {
		t.Errorf("got %+v, want each frame through the socket", got)
	}
}
