package video

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

// wrapperScript writes a program that stands in for ffmpeg.
func wrapperScript(t *testing.T, body string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "wrapper")
	if err := proctest.WriteFile(path, []byte("#!/bin/sh\n"+body+"\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestCameraConnectsBeforeItChecksFFmpeg(t *testing.T) {
	program := wrapperScript(t, `case "$*" in *-version) [ -e "$0.connected" ] || : > "$0.checked";; *) : > "$0.connected";; esac; exec ffmpeg "$@"`)
	server := videotest.NewCamera(t, videotest.Spec{}, "")
	w := watch(t, server.URL(), "", Camera{Options: Options{FFmpeg: program}})
	w.await("")

	// On a stalled machine, the first connection may time out before ffmpeg starts. A check is due then.
	if _, err := os.Stat(program + ".checked"); err == nil && w.failure == nil {
		t.Error("got a check of the version before the first connection, want none")
	}
}

func TestCameraNamesOldFFmpegAndUsesItsReplacement(t *testing.T) {
	testkit.Slow(t)
	program := wrapperScript(t, `case "$*" in *-version) echo ffmpeg version 4.4.2;; *) exit 1;; esac`)
	server := videotest.NewCamera(t, videotest.Spec{}, "")
	w := watch(t, server.URL(), "", Camera{Options: Options{FFmpeg: program, Pixels: wire.PixelsBGR24, DirectRead: true}})

	first := <-w.events
	if failure, failed := first.(*Failure); !failed || failure.Cause != wire.CauseBadFFmpeg {
		t.Fatalf("got %v first, want %q", first, wire.CauseBadFFmpeg)
	}

	installed, err := exec.LookPath("ffmpeg")
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(installed, program+".new"); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(program+".new", program); err != nil {
		t.Fatal(err)
	}

	got, want := w.await("").Fallback, CheckDirectRead(t.Context(), program)
	if (got == nil) != (want == nil) {
		t.Errorf("got the fallback %v, want %v", got, want)
	}
}

// An old ffmpeg accepts the arguments for recording, so only the check can refuse it.
func TestCameraWithRecordOnlyRefusesOldFFmpeg(t *testing.T) {
	program := wrapperScript(t, `case "$*" in *-version) echo ffmpeg version 4.4.2;; *) : > "$0.connected";; esac`)
	server := videotest.NewCamera(t, videotest.Spec{}, "")
	watch(t, server.URL(), "", Camera{RecordOnly: true, Options: Options{FFmpeg: program}}).await(wire.CauseBadFFmpeg)

	if _, err := os.Stat(program + ".connected"); err == nil {
		t.Error("got a connection by an old ffmpeg, want none")
	}
}
