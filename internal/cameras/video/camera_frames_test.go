package video

import (
	"math"
	"testing"
	"time"
)

// offsetDir is a Recording that keeps the time of PTS 0 for each reading of its clock.
type offsetDir struct {
	segmentDir
	zeros []time.Time
}

func (d *offsetDir) Clock(ticks int64, at time.Time) {
	d.zeros = append(d.zeros, at.Add(-ticksToDuration(ticks)))
}

// idleConnection returns a camera that began an hour ago, and a connection whose ffmpeg is never behind.
func idleConnection(recordOnly bool) (*Camera, *connection, *offsetDir) {
	began, dir := time.Now().Add(-time.Hour), new(offsetDir)
	c := &Camera{RecordOnly: recordOnly, started: began, times: captureTimes{latest: math.MinInt64}}
	conn := &connection{in: new(feed), frames: new(pipeline), first: began}
	conn.packets = &packetClock{recording: dir, pace: &conn.pace}
	c.patience.oldAfter = 24 * time.Hour
	return c, conn, dir
}

// arrive stamps a frame, and reports whether it is delivered.
func arrive(t *testing.T, c *Camera, conn *connection, pts, arrival time.Duration) (Frame, bool) {
	f := Frame{PTS: pts, Ticks: pts.Milliseconds() * 90, arrival: c.started.Add(arrival)}
	conn.pace.idleAt = f.arrival

	hasTime, err := c.stamp(conn, &f)
	if err != nil {
		t.Fatalf("got %v at the PTS %v, want a time", err, pts)
	}
	conn.hasDelivered = conn.hasDelivered || hasTime
	return f, hasTime
}

func (d *offsetDir) checkZeros(t *testing.T, want time.Time) {
	t.Helper()
	if len(d.zeros) == 0 {
		t.Fatal("got no reading of the clock, want some")
	}
	for _, got := range d.zeros {
		if !got.Equal(want) {
			t.Fatalf("got a recording that is %v late, want its capture times", got.Sub(want))
		}
	}
}

func TestCopiedBFramesLeaveClockOfRecordingAlone(t *testing.T) {
	for _, interval := range []time.Duration{40 * time.Millisecond, time.Second} {
		c, conn, dir := idleConnection(true)

		// Each P-frame comes at once, and is followed by the three B-frames that were captured before it.
		for n := range time.Duration(80) {
			place := n/4*4 + []time.Duration{0, -2, -3, -1}[n%4]
			arrive(t, c, conn, place*interval, n*interval)
		}
		dir.checkZeros(t, c.started)
	}
}

func TestDecodedBFramesHaveTimesOfTheirPackets(t *testing.T) {
	const interval, heldBack = 40 * time.Millisecond, 200 * time.Millisecond
	c, conn, dir := idleConnection(false)
	conn.packets.hasReordered.Store(true)
	conn.packets.set(0, c.started, true, true)

	for pts := time.Duration(0); pts < 2*time.Second; pts += interval {
		f, isDelivered := arrive(t, c, conn, pts, pts+heldBack)
		if got := f.Time.Sub(c.started); isDelivered && got != pts {
			t.Fatalf("got the time %v for the picture that was captured at %v", got, pts)
		}
	}
	dir.checkZeros(t, c.started)
}
