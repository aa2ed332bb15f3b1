package recording

import (
	"bytes"
	"errors"
	"io"
	"strings"

	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/video"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

// turnedCamera stores five pictures that must be turned by so many degrees. noted is what their segment says.
func (a *archive) turnedCamera(degrees int, noted *int, begins float64, args ...string) wire.Period {
	undone := map[int]string{90: "transpose=cclock", 180: "hflip,vflip", 270: "transpose=clock"}
	data := cutSegments(a, videotest.Spec{Frames: 5, Filter: undone[degrees], Args: args}, 1)[0]

	s := must(ScanVideo(bytes.NewReader(data), at(begins-1), at(begins+60)))(a)
	s.Rotate = noted
	a.put(s, data)
	return period(begins, begins+1)
}

func testUpright(a *archive) {
	a.Upright = true
	for i, degrees := range []int{90, 180, 270} {
		var args []string
		if degrees == 180 {
			args = videotest.H265()
		}

		got, _ := a.mp4(a.turnedCamera(degrees, &degrees, float64(10*i), args...))
		wantNumbers(a.T, "the upright MP4", got, series(0, 5, 1))
	}

	both := period(20, 31)
	a.turnedCamera(0, new(0), 30)
	_, got := a.replay(both, video.Options{})
	wantNumbers(a.T, "the upright replay", got, series(0, 5, 1), series(0, 5, 1))

	err := a.MP4(a.Context(), io.Discard, must(a.find(both))(a).Segments, both)
	if !errors.Is(err, wire.ErrConflict) || !strings.Contains(err.Error(), "from 270 to 0 degrees") {
		a.Errorf("got %v, want a conflict that names both rotations", err)
	}

	a.Upright = false
	sideways := period(0, 1)
	err = a.Replay(a.Context(), must(a.find(sideways))(a).Segments, sideways, video.Options{}, func(f ingest.Frame) error {
		if got := f.Sizes[0].Name; got != "72x128" {
			a.Errorf("got the size %s without Upright, want the camera's 72x128", got)
		}
		return nil
	})
	if err != nil {
		a.Error(err)
	}
}

func testAssumedRotation(a *archive) {
	a.turnedCamera(0, nil, 0)
	a.turnedCamera(0, new(0), 10)

	segments := must(a.find(period(0, 11)))(a).Segments
	AssumeRotation(segments, 90)
	if older, newer := *segments[0].Rotate, *segments[1].Rotate; older != 90 || newer != 0 {
		a.Errorf("got %d and %d degrees, want the present 90 only for the segment without its own", older, newer)
	}
}
