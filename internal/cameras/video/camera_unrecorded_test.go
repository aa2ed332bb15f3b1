package video

import (
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

// failingDir is a WatchedRecording that counts its failures.
type failingDir struct {
	segmentDir
	failures *atomic.Int64
}

func (d failingDir) Fail(string) { d.failures.Add(1) }

func TestCameraDeliversFramesWhileRecordingCannotBeWritten(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	full := t.TempDir()
	if err := os.Symlink("/dev/full", filepath.Join(full, "000000.ts")); err != nil {
		t.Fatal(err)
	}

	for name, dir := range map[string]string{"no folder": filepath.Join(t.TempDir(), "absent"), "no space": full} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := videotest.NewCamera(t, videotest.Spec{Frames: 25}, "")
			broken := failingDir{segmentDir(dir), new(atomic.Int64)}
			times := longPatience()
			times.retryAfter, times.maxRetryAfter = time.Hour, time.Hour
			w := watch(t, server.URL(), "", Camera{patience: times, Record: func() Recording { return broken }})

			w.await(wire.CauseRecording)
			w.await(wire.CauseRecording)
			w.await("")
			if got := broken.failures.Load(); got != 2 {
				t.Errorf("got %d failed recordings, want 2 and then a pause", got)
			}
		})
	}
}

func TestCameraIsRecordedAgainAfterPause(t *testing.T) {
	t.Parallel()
	server := videotest.NewCamera(t, videotest.Spec{Frames: 25}, "")
	dir := &cutDir{segmentDir: segmentDir(t.TempDir())}

	pause := recordingPause{hasFailed: true, until: time.Now().Add(time.Second)}
	watch(t, server.URL(), "", Camera{pause: pause, Record: func() Recording { return dir }})
	testkit.Until(t, "the camera is recorded", testkit.Holds(dir.hasVideo))
}

func TestRecordingPauseGrowsWhileRecordingsFailEarly(t *testing.T) {
	var pause recordingPause
	for i, minutes := range []time.Duration{0, 1, 2, 4, 8, 15, 15} {
		pause.fail(time.Second, defaultPatience())
		if want := minutes * time.Minute; pause.length != want {
			t.Errorf("failure %d: got a pause of %v, want %v", i, pause.length, want)
		}
	}

	pause.fail(time.Hour, defaultPatience())
	if !pause.until.IsZero() {
		t.Errorf("got a pause of %v after a recording of an hour, want none", pause.length)
	}
}

func TestRecordingErrorsAreToldFromOtherEnds(t *testing.T) {
	for line, want := range map[string]bool{
		"[segment @ 0x1] [error] Failed to open segment 'file:000001.ts'":                    true,
		"[error] av_interleaved_write_frame(): Invalid data found when processing input":     true,
		"[out#2/segment @ 0x1] [error] Error muxing a packet":                                true,
		"[error] av_interleaved_write_frame(): Broken pipe":                                  false,
		"[out#1/rawvideo @ 0x1] [error] Error muxing a packet":                               false,
		"[out#2/segment @ 0x1] [error] Nothing was written into output file":                 false,
		"[vost#1:0/mjpeg @ 0x1] [error] Error submitting a packet to the muxer: Broken pipe": false,
	} {
		var log messages
		log.writeLocked([]byte(line + "\n"))
		if got := log.unwritable() != ""; got != want {
			t.Errorf("%s: got an error of the recording: %t, want %t", line, got, want)
		}
	}
}
