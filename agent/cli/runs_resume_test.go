package cli_test

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/picturetest"
	"github.com/framedb/framedb/internal/test/testkit/runtest"
)

// resumeAfterDeletion loses an object, and continues when that is back.
func resumeAfterDeletion(a runtest.Archive, short, long []byte) {
	a.Put("a.mp4", long)
	a.Put("b.mp4", short)
	a.Put("c.jpg", picturetest.JPEG(8, 8))
	path := filepath.Join(a.T.TempDir(), "progress.json")
	args := "--objects DIR/ --start 2026-01-01T00:00:00Z --resume " + path
	c := a.Join("g", client.Consume{})
	wait := ingestStored(a, args, 1, "b.mp4: the object was replaced or deleted")
	a.AwaitWaiting("g", 64)
	a.Must(a.Objects.Delete(a.T.Context(), a.Key("b.mp4"), objects.Condition{}))
	if got, err := a.Places(c); err == nil || !slices.Equal(got, append(runtest.PlacesOf("a.mp4", 0, 150), "c.jpg#0")) {
		a.T.Errorf("the first call gives %v: %v", got, err)
	}
	wait()

	saved, err := os.ReadFile(path)
	a.Must(err)
	a.Put("b.mp4", short)
	ingestStored(a, args+" --fps 5", 2, `was written for --fps "0", not for "5"`)()
	ingestStored(a, args+"/x", 1, "--resume")()
	ingestStored(a, "- "+args, 2, "cannot be read again")()
	cut := filepath.Join(runtest.Folder(a.T, map[string][]byte{"cut.json": saved[:len(saved)/2]}), "cut.json")
	ingestStored(a, "--objects DIR/ --resume "+cut, 2, "cut.json is no valid progress file (it is cut off)")()
	if now, _ := os.ReadFile(path); !bytes.Equal(now, saved) {
		a.T.Errorf("a refusal has changed the file to %s", now)
	}

	c, wait = a.Join("g", client.Consume{}), ingestStored(a, args, 0)
	f := a.TakeOne(c)
	if a.Place(f) != "b.mp4#0" || f.Time.UTC().Format("2006 15:04:05.0") != "2026 00:00:15.0" {
		a.T.Errorf("the second call begins with %s at %v", f.Meta, f.Time)
	}
	a.Must(f.Ack(a.T.Context()))
	if got, err := a.Places(c); err != nil || !slices.Equal(got, runtest.PlacesOf("b.mp4", 1, 30)) {
		a.T.Errorf("the second call gives %v: %v", got, err)
	}
	wait()
	wantPlaces(a, args, "")
}

// resumeRemembersFailures has a file that is no video, and a frame that fails. The progress file
// lies among the inputs.
func resumeRemembersFailures(a runtest.Archive, _, long []byte) {
	dir := runtest.Folder(a.T, map[string][]byte{"a.mp4": []byte("hello"), "b.mp4": long})
	args := dir + " --resume " + dir + "/progress.json"
	c := a.Join("g", client.Consume{})
	wait := ingestStored(a, args, 1, "a.mp4: not a video", "b.mp4: the frame with index 5 failed in group "+string(a.Group("g")))
	for range 5 {
		a.Must(a.TakeOne(c).Ack(a.T.Context()))
	}
	f := a.TakeOne(c)
	a.Must(f.NackAfter(a.T.Context(), 0))
	testkit.Until(a.T, "the progress is noted", testkit.Holds(func() bool {
		text, _ := os.ReadFile(dir + "/progress.json")
		return bytes.Contains(text, []byte(" begun 5 "))
	}))
	for range groupstore.MaxFailures - 1 {
		a.Must(a.TakeOne(c).NackAfter(a.T.Context(), 0))
	}
	if got, err := a.Places(c); err == nil || !slices.Equal(got, runtest.PlacesOf("b.mp4", 6, 150)) {
		a.T.Errorf("the first call gives %v: %v", got, err)
	}
	wait()

	c, wait = a.Join("g", client.Consume{}), ingestStored(a, args, 1, "a.mp4: not a video")
	if got, err := a.Places(c); err == nil || !slices.Equal(got, runtest.PlacesOf("b.mp4", 5, 150)) {
		a.T.Errorf("the second call gives %v: %v", got, err)
	}
	wait()
}
