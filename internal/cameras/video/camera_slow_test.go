package video

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

// brake holds a decoder back without using the processor, as a reader does that waits for a core.
type brake struct {
	perPicture atomic.Int64 // a time.Duration
}

func (b *brake) set(perPicture time.Duration) { b.perPicture.Store(int64(perPicture)) }

// options returns those of a default camera, whose pictures are too large for a socket to hold many.
// Each frame waits, even one that is discarded.
func (b *brake) options() Options {
	return Options{Pixels: wire.PixelsBGR24, DirectRead: true, Sizes: []string{"640x360"}, Skip: func() bool {
		b.wait()
		return false
	}}
}

func (b *brake) wait() { <-time.After(time.Duration(b.perPicture.Load())) }

// slowVideo has a keyframe each second, and no picture twice in a test.
var slowVideo = videotest.Spec{FPS: 10, Frames: 1800}

func TestCameraWithSlowDecoderKeepsTimesAndDropsOldFrames(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	var b brake
	server := videotest.NewCamera(t, slowVideo, "")
	slowCopies := b.options()
	slowCopies.Skip, slowCopies.Alloc = nil, func(_ string, n int) Buffer {
		b.wait()
		return make(heapBuffer, n)
	}

	w := watch(t, server.URL(), "", Camera{Options: slowCopies, patience: patience{oldAfter: 3 * time.Second, failAfter: time.Hour}})
	first := w.await("")
	for first.Late {
		first = w.await("")
	}
	b.set(400 * time.Millisecond)

	// The wait must not show in the times. After the old frames are dropped, pictures come again.
	for dropped, after := 0, 0; after < 3; {
		f := w.await("")
		if f.Late {
			if dropped++; f.Pictures != nil || dropped > 600 {
				t.Fatalf("got %d old frames, the last with %d pictures; want some, without pictures", dropped, len(f.Pictures))
			}
			continue
		}
		if dropped > 0 {
			after++
		}

		n := w.number(f, 0)
		captured := server.Captured(n).Sub(server.Captured(w.number(first, 0)))
		if got := f.Time.Sub(first.Time); got.Round(10*time.Millisecond) > captured && f.arrival.Sub(first.arrival) < window/2 {
			t.Fatalf("got picture %d at %v after the first, want %v", n, got, captured)
		}
		if f.PTS-first.PTS != captured || f.Fallback != first.Fallback {
			t.Fatalf("got picture %d at the PTS %v, and the fallback %v; want the frame's own picture, read as before", n, f.PTS, f.Fallback)
		}
	}
	if w.failure != nil {
		t.Errorf("got the failure %v, want none", w.failure)
	}
}

func TestCameraThatNeverCatchesUpDecodesKeyframesForAWhile(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	var b brake
	b.set(200 * time.Millisecond)
	server := videotest.NewCamera(t, slowVideo, "")
	short := patience{oldAfter: 2 * time.Second, retryAfter: 6 * time.Second, maxRetryAfter: time.Hour}
	w := watch(t, server.URL(), "", Camera{Options: b.options(), patience: short})

	// No frame of the first connection can have a true time.
	f := w.await("")
	if f.Effort != DecodeKeyframes || w.failure == nil || w.failure.Cause != wire.CauseTooSlow {
		t.Fatalf("got a frame with the effort %d after %v, want a keyframe after %q", f.Effort, w.failure, wire.CauseTooSlow)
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

func TestDecodingGivesWayToRecordingOfCameraWithOneSession(t *testing.T) {
	t.Parallel()
	for name, limit := range map[string]videotest.SessionLimit{"refuses": videotest.RefusesSecond, "drops": videotest.DropsFirst} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var b brake
			b.set(200 * time.Millisecond)

			var ticks atomic.Int64
			server := videotest.NewCameraWith(t, videotest.Quirks{Sessions: limit}, slowVideo, "")
			w := watch(t, server.URL(), "", Camera{
				Options:  b.options(),
				Record:   func() Recording { return clockedDir{segmentDir(t.TempDir()), &ticks} },
				patience: patience{splitAfter: time.Second / 2, oldAfter: time.Second, failAfter: time.Hour, maxRetryAfter: time.Hour},
			})

			f := w.await("")
			for f.Effort == DecodeAsAsked {
				f = w.await("")
			}

			b.set(2 * time.Second)
			for f.Effort != DecodeNothing {
				f = w.await("")
			}
			if !f.Late || f.Pictures != nil {
				t.Errorf("got %+v, want a frame that is counted as dropped", f)
			}

			before := ticks.Load()
			testkit.Until(t, "the recording goes on", testkit.Holds(func() bool { return ticks.Load() > before }))
		})
	}
}

func TestRecordingIsCutWhereSecondConnectionBegins(t *testing.T) {
	const second = ticksPerSecond
	now := time.Now()
	follow := func(checksums string, isCertain bool, end time.Time) *packetClock {
		p := &packetClock{recording: segmentDir("")}
		for i, checksum := range checksums {
			p.noteLine(packet{key: true, checksum: string(checksum), pts: int64(i)*second + 1}, int64(i)*second)
		}
		p.set(int64(len(checksums)-1)*second+1, end, true, isCertain)
		p.began = p.timeOfLocked(0)
		return p
	}

	for name, c := range map[string]struct {
		first *packetClock
		want  int64 // or -1 if it has not reached the keyframe x, which was captured now
	}{
		"it is behind":               {follow("abc", true, now.Add(-time.Second)), -1},
		"it has the keyframe":        {follow("abxd", true, now.Add(time.Second)), 2 * second},
		"its times are late":         {follow("abcx", false, now.Add(3*time.Second)), 3 * second},
		"it only seems to be past":   {follow("abc", false, now.Add(2*time.Second)), -1},
		"an earlier one looks alike": {follow("xxxx", true, now), 3 * second},
		"the sessions' bytes differ": {follow("abcd", true, now.Add(time.Second)), 2*second + 1},
	} {
		got := int64(-1)
		if c.first.reaches(follow("x", true, now)) {
			got = c.first.cut.before
		}
		if got != c.want {
			t.Errorf("%s: got a cut at %d, want %d", name, got, c.want)
		}
	}
}
