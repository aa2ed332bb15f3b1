package video

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/testkit/videotest"
)

// brake holds a decoder back without using the processor, as a reader does that waits for a core.
type brake struct {
	perPicture atomic.Int64 // a time.Duration
}

func (b *brake) set(perPicture time.Duration) { b.perPicture.Store(int64(perPicture)) }

// options returns those of a default camera. Its pictures are too large for a socket to hold many.
func (b *brake) options() Options {
	return Options{Pixels: wire.PixelsBGR24, DirectRead: true, Sizes: []string{"640x360"}, Alloc: func(_ string, n int) Buffer {
		<-time.After(time.Duration(b.perPicture.Load()))
		return make(heapBuffer, n)
	}}
}

// slowVideo has a keyframe each second, and no picture twice in a test.
var slowVideo = videotest.Spec{FPS: 10, Frames: 1800}

func TestCameraWithSlowDecoderKeepsTimesAndDropsOldFrames(t *testing.T) {
	t.Parallel()
	var b brake
	server := videotest.NewCamera(t, slowVideo, "")
	w := watch(t, server.URL(), "", Camera{Options: b.options(), patience: patience{oldAfter: 3 * time.Second, failAfter: time.Hour}})
	first := w.await("")
	for first.Late {
		first = w.await("")
	}
	b.set(400 * time.Millisecond)

	// The wait for the decoder must not show in the times.
	f := w.await("")
	for ; !f.Late; f = w.await("") {
		captured := server.Captured(w.number(f, 0)).Sub(server.Captured(w.number(first, 0)))
		if got := f.Time.Sub(first.Time); got.Round(10*time.Millisecond) > captured {
			t.Fatalf("got picture %d at %v after the first, want %v", w.number(f, 0), got, captured)
		}
	}
	if f.Pictures != nil {
		t.Error("got an old frame with its pictures, want none")
	}

	b.set(0)
	for f.Late {
		f = w.await("")
	}
	if w.failure != nil {
		t.Errorf("got the failure %v, want none", w.failure)
	}
}

func TestCameraThatNeverCatchesUpDecodesKeyframesForAWhile(t *testing.T) {
	t.Parallel()
	var b brake
	b.set(200 * time.Millisecond)
	server := videotest.NewCamera(t, slowVideo, "")
	short := patience{oldAfter: 2 * time.Second, retryAfter: 6 * time.Second, maxRetryAfter: time.Hour}
	w := watch(t, server.URL(), "", Camera{Options: b.options(), patience: short})

	// No frame of the first connection can have a true time.
	f := w.await("")
	if f.Effort != DecodeKeyframes || w.failure == nil || w.failure.Cause != CauseTooSlow {
		t.Fatalf("got a frame with the effort %d after %v, want a keyframe after %q", f.Effort, w.failure, CauseTooSlow)
	}
	for f.Missed == 0 || f.Late {
		f = w.await("")
	}
	if n := w.number(f, 0); n%10 != 0 || f.Missed < 5 {
		t.Errorf("got picture %d after %d missed ones, want a keyframe after about 9", n, f.Missed)
	}

	b.set(0)
	for f.Effort != DecodeAsAsked {
		f = w.await("")
	}
}

func TestCameraRelievesDecoderStepByStep(t *testing.T) {
	c := Camera{size: "640x360", transfer: transferPQ, patience: defaultPatience()}
	if c.relieve(); c.transfer != "" || c.relief.effort != DecodeAsAsked {
		t.Errorf("got the transfer %q and the effort %d, want only the end of tone mapping", c.transfer, c.relief.effort)
	}

	for _, want := range []time.Duration{1, 2, 4, 8, 15, 15} {
		c.relieve()
		if c.relief.effort != DecodeKeyframes || c.relief.pause != want*time.Minute || c.relief.threads != 0 {
			t.Fatalf("got %+v, want keyframes for %d minutes", c.relief, want)
		}
		c.relief.until = time.Now().Add(-time.Second)
		c.reviewEffort()
	}
}

func TestRecordingOfCameraWithWrongRateIsStampedByArrival(t *testing.T) {
	t.Parallel()
	for name, stamped := range map[string]int{"slow": 50, "fast": 4} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := videotest.NewCameraWith(t, videotest.Quirks{StampedFPS: stamped}, slowVideo, "")
			w := watch(t, server.URL(), "", Camera{RecordOnly: true, Record: func() Recording { return segmentDir(t.TempDir()) }})

			// The camera's own timestamps are all multiples of its step.
			for f := w.await(""); f.Ticks%int64(ticksPerSecond/stamped) == 0 || server.Plays.Load() < 2; {
				if f = w.await(""); f.Index > 1000 {
					t.Fatal("got the camera's timestamps for ever, want those of the arrivals")
				}
			}
		})
	}
}
