package cli_test

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/picturetest"
	"github.com/framedb/framedb/internal/test/testkit/runtest"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

func TestIngestTakesStoredVideos(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	agent := runtest.StartAgent(t)

	// The videos have 10 frames a second.
	short, err1 := os.ReadFile(videotest.File(t, videotest.Spec{Frames: 30, FPS: 10}))
	long, err2 := os.ReadFile(videotest.File(t, videotest.Spec{Frames: 150, FPS: 10}))
	if err1 != nil || err2 != nil {
		t.Fatal(err1, err2)
	}

	for name, test := range map[string]func(runtest.Archive, []byte, []byte){
		"Period":    storedPeriodsHaveTheirFrames,
		"Refusals":  storedInputsAreRefused,
		"Replaced":  storedVideoIsReplaced,
		"Deleted":   storedVideoIsDeleted,
		"Continued": resumeAfterDeletion,
		"Failures":  resumeRemembersFailures,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(agent.Fixture(t).Archive(), short, long)
		})
	}
}

// ingestStored is like command, for framedb ingest. DIR/ in its arguments stands for the prefix.
func ingestStored(a runtest.Archive, args string, code int, words ...string) (wait func()) {
	return command(a.Fixture, "ingest --source SOURCE "+strings.ReplaceAll(args, "DIR/", a.Prefix), code, words...)
}

func wantPlaces(a runtest.Archive, args, want string) {
	a.T.Helper()
	c := a.Join("g", client.Consume{})
	wait := ingestStored(a, args, 0)
	if got, err := a.Places(c); err != nil || !slices.Equal(got, strings.Fields(want)) {
		a.T.Errorf("%s gave %v and %v, want %s", args, got, err, want)
	}
	wait()
}

func storedPeriodsHaveTheirFrames(a runtest.Archive, short, long []byte) {
	a.Put("day10/a.mp4", long)
	a.Put("day2/a.mp4", short)
	a.Put("day2/b.jpg", picturetest.JPEG(8, 8))
	wantPlaces(a, "--objects DIR/ --recursive --from 2.7 --to 0:02.9", "day2/a.mp4#27 day2/a.mp4#28 day2/b.jpg#0 day10/a.mp4#27 day10/a.mp4#28")
	wantPlaces(a, "--objects DIR/day10/a.mp4 --from 0:0:13 --fps 1", "a.mp4#130 a.mp4#140")
	wantPlaces(a, "--objects DIR/day10 --objects DIR/day2/a.mp4 --to 0.1", "day10/a.mp4#0 day2/a.mp4#0")
}

func storedInputsAreRefused(a runtest.Archive, short, _ []byte) {
	a.Put("a.mp4", short)
	a.Put("text.mp4", []byte("hello"))
	a.Put("empty.mp4", nil)
	a.Put("more/day/a.mp4", short)
	ingestStored(a, "--objects DIR/b.mp4", 3, "no object at or below", "b.mp4")()
	ingestStored(a, "--objects nowhere/a.mp4", 3, "nowhere")()
	ingestStored(a, "--objects DIR/text.mp4", 2, "text.mp4: not a video")()
	ingestStored(a, "--objects DIR/empty.mp4", 2, "empty.mp4: not a video")()
	ingestStored(a, "--objects DIR/more/", 1, "more/day/: it is a directory", "--recursive")()
	ingestStored(a, "--objects DIR/a.mp4 --from 3", 2, "a.mp4: --from: the period begins behind the end of the video, which is at 3.0 s")()
	ingestStored(a, "--objects DIR/a.mp4 --from 2 --to 1", 2, "--to: 1 is not after --from, which is 2")()
	ingestStored(a, "--objects DIR/a.mp4 --to 0", 2, "--to: 0 is not after")()
	ingestStored(a, "--objects DIR/a.mp4 --from 1:60", 2, "--from", "[h:]m:s")()
}

// changeWhileRead changes a video while its run pauses.
func changeWhileRead(a runtest.Archive, video []byte, change func()) {
	a.Put("a.mp4", video)
	c := a.Join("g", client.Consume{})
	wait := ingestStored(a, "--objects DIR/a.mp4", 1, "a.mp4: ", "the object was replaced or deleted")
	a.AwaitWaiting("g", wire.RunWindow)
	change()
	_, err := a.Places(c)
	a.ExpectError(err, client.ErrRunFailed, "replaced or deleted")
	wait()
}

// storedVideoIsReplaced has a video that is too large to be read at once.
func storedVideoIsReplaced(a runtest.Archive, short, _ []byte) {
	large := a.Video(videotest.Spec{Name: "v.mov", Frames: 450, FPS: 10, Args: []string{"-c:v", "rawvideo", "-pix_fmt", "uyvy422"}})
	a.Put("large.mp4", large)
	wantPlaces(a, "--objects DIR/large.mp4 --fps 0.1", "large.mp4#0 large.mp4#100 large.mp4#200 large.mp4#300 large.mp4#400")
	changeWhileRead(a, large, func() { a.Put("a.mp4", short) })
}

func storedVideoIsDeleted(a runtest.Archive, _, long []byte) {
	changeWhileRead(a, long, func() { a.Must(a.Objects.Delete(a.T.Context(), a.Key("a.mp4"), objects.Condition{})) })
}
