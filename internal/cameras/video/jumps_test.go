package video

import (
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

func TestJumpWatchFindsWhatOneOffsetCannotHold(t *testing.T) {
	const interval, never = 100 * time.Millisecond, -1
	from := func(first int, by time.Duration) func(int) time.Duration {
		return func(n int) time.Duration { return time.Duration(min(max(n-first+1, 0), 1)) * by }
	}
	strays := func(first, count int) func(int) time.Duration {
		return func(n int) time.Duration { return from(first, time.Hour)(n) - from(first+count, time.Hour)(n) }
	}
	reordered := func(n int) time.Duration { return []time.Duration{2, -1, -1}[n%3] * interval }

	for name, c := range map[string]struct {
		shift  func(n int) time.Duration
		jumpAt int
	}{
		"one stray":                  {strays(50, 1), never},
		"one stray at the start":     {strays(2, 1), never},
		"two strays":                 {strays(50, 2), 51},
		"a stray first packet":       {strays(0, 1), 2},
		"all before zero":            {from(0, -time.Hour), never},
		"3 s ahead":                  {from(50, 3*time.Second), 51},
		"ahead at the start":         {from(3, 10*time.Minute), 4},
		"3 s back":                   {from(50, -3*time.Second), 51},
		"B-frames":                   {reordered, never},
		"B-frames and 3 s back":      {func(n int) time.Duration { return reordered(n) + from(51, -3*time.Second)(n) }, 65},
		"a pause of the network":     {func(int) time.Duration { return 0 }, never},
		"a pause of the camera, too": {from(100, 4*time.Second), never},
	} {
		var w jumpWatch
		var k clock
		got := never
		for n := 0; n < 200 && got == never; n++ {
			arrival := time.Duration(n) * interval
			pts := time.Minute + arrival + c.shift(n)
			if n >= 100 { // the packets of 4 s come at once, unless the camera has paused too
				arrival = max(arrival+max(c.shift(100), 0), 14*time.Second)
			}

			isStray, hasJumped := w.check(&k, arrival, pts)
			if hasJumped {
				got = n
			} else if !isStray && !k.isReordered(pts) {
				k.age(arrival, pts, arrival)
			}
		}

		if got != c.jumpAt {
			t.Errorf("%s: got a jump at packet %d, want %d", name, got, c.jumpAt)
		}
	}
}

// respacedDir counts how often it was respaced.
type respacedDir struct {
	segmentDir
	count *int
}

func (respacedDir) EndBefore(int64)         {}
func (d respacedDir) Respace(time.Duration) { *d.count++ }

func TestCameraGivesUpTimestampsThatKeepJumpingOrSlipping(t *testing.T) {
	var c Camera
	var respaced int
	recording, jump := openRecording{respacedDir{count: &respaced}}, &Failure{Cause: wire.CauseClockJump}

	for i, want := range []error{jump, errWrongStamps} {
		if got := c.settleStamps(&packetClock{recording: recording, hasJumped: true}, jump); got != want || respaced > 0 {
			t.Errorf("jump %d: got %v and %d respaced segments, want %v and none", i+1, got, respaced, want)
		}
	}

	if c.settleStamps(&packetClock{recording: recording}, errWrongStamps); respaced != 1 {
		t.Errorf("got %d respaced segments after a wrong rate, want 1", respaced)
	}
}

func TestCameraThatIsOnlyRecordedSeesItsOwnTimestamps(t *testing.T) {
	t.Parallel()
	server := videotest.NewCamera(t, videotest.Spec{Frames: 50}, "")
	c, _ := recorded(t, Camera{RecordOnly: true})
	w := watch(t, server.URL(), "", c)
	w.await("")

	server.Stray.Store(1)
	for w.await("").PTS < time.Hour {
	}
	if got := w.await("").PTS; got > time.Hour || w.failure != nil {
		t.Fatalf("got the PTS %v and %v after a stray packet, want the camera's own", got, w.failure)
	}

	server.Ahead.Store(-600)
	w.await(wire.CauseClockJump)
}
