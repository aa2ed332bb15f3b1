package video

import (
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

// heldDir is a SharedRecording that notes whether it is held.
type heldDir struct {
	segmentDir
	isHeld bool
}

func (d *heldDir) Hold(on bool)    { d.isHeld = on }
func (d *heldDir) EndBefore(int64) {}

// endedSecond returns a second connection that has ended a while after the decoder had joined it.
func endedSecond(after time.Duration) *secondConnection {
	s := &secondConnection{stop: func() {}, done: make(chan struct{}), ended: time.Now()}
	s.joined = s.ended.Add(-after)
	close(s.done)
	return s
}

func TestSecondConnectionHoldsSegmentsUntilItEnds(t *testing.T) {
	t.Parallel()
	recording := new(heldDir)
	packets := &packetClock{recording: recording}

	// The second connection gets no recording, so it ends.
	server := videotest.NewCamera(t, videotest.Spec{Frames: 25}, "")
	address, err := (&wire.IngestCamera{URL: server.URL()}).Address()
	if err != nil {
		t.Fatal(err)
	}

	c := Camera{Address: address, Record: func() Recording { return nil }, patience: defaultPatience()}
	if err := c.protectRecording(t.Context(), packets, 2*time.Second); err != nil || !recording.isHeld {
		t.Fatalf("got %v, and held: %t; want held segments", err, recording.isHeld)
	}

	<-c.second.done
	if err := c.protectRecording(t.Context(), packets, 2*time.Second); err != nil || recording.isHeld || c.second != nil {
		t.Errorf("got %v, held: %t, and the second connection %v; want the first to record alone", err, recording.isHeld, c.second)
	}
}

func TestSecondConnectionThatHasLastedIsTriedAgain(t *testing.T) {
	for lasted, want := range map[time.Duration]bool{time.Second: true, secondTrial: false} {
		c := Camera{second: endedSecond(lasted)}
		c.noteConnection()

		if got := !c.oneSessionUntil.IsZero(); got != want || c.second != nil {
			t.Errorf("after %v: got one session: %t, and the second connection %v; want %t and none", lasted, got, c.second, want)
		}
	}
}

func TestSecondConnectionThatKeepsDecoderOutIsEnded(t *testing.T) {
	done := make(chan struct{})
	c := Camera{second: &secondConnection{stop: func() { close(done) }, done: done}}

	// A connection with frames begins the count again.
	for _, hadFrames := range []bool{false, false, true, false, false, false} {
		c.noteConnection()
		if c.second == nil {
			t.Fatal("got no second connection, want it until three refusals in a row")
		}
		c.noteFailure(hadFrames)
	}

	c.noteConnection()
	if c.second != nil || c.oneSessionUntil.IsZero() {
		t.Errorf("got the second connection %v, and one session until %v; want a camera with one session", c.second, c.oneSessionUntil)
	}
}
