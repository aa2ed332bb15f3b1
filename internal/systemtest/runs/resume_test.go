package runs

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/groupstore"
	"github.com/framedb/framedb/internal/testkit/picturetest"
	"github.com/framedb/framedb/internal/testkit/polltest"
)

// placesOf returns what archive.place gives for some frames of a file.
func placesOf(file string, from, to int) (all []string) {
	for n := from; n < to; n++ {
		all = append(all, fmt.Sprintf("%s#%d", file, n))
	}
	return all
}

func (a archive) takeOne(c *client.Consumer) *client.Frame {
	a.t.Helper()
	got, err := c.Take(a.t.Context(), 1)
	a.must(err)
	return got[0]
}

// resumeBehindStageAfterKill lets the last group hold the only frame that the stage forwards.
func resumeBehindStageAfterKill(a archive, short, long []byte) {
	a.put("a.mp4", short)
	a.put("b.mp4", long)
	last, first := a.stage("b", "a", false), a.stage("a", "", true)
	args := fmt.Sprintf("--objects %s --wait-for %s --resume %s/progress.json", a.prefix, a.group("b"), a.t.TempDir())
	writer := exec.Command(os.Args[0], append([]string{"ingest", "--addr", a.SocketAddr(), "--source", string(a.source)}, strings.Fields(args)...)...)
	a.must(writer.Start())
	a.t.Cleanup(func() { writer.Process.Kill() })
	for n := range 30 + 10 + 100 {
		if f := a.takeOne(first); n == 40 {
			a.must(f.Forward(a.t.Context(), nil))
		} else {
			a.must(f.Ack(a.t.Context()))
		}
	}
	if held := a.place(a.takeOne(last)); held != "b.mp4#10" {
		a.t.Fatalf("the last group holds %s", held)
	}
	a.must(writer.Process.Kill())
	writer.Wait()
	a.leave(last)

	wait := a.ingest(args, 0, "1 of 2 files finished, and 10 frames of")
	more, err := a.places(first)
	if a.expectError(err, client.ErrRunFailed); len(more) > 0 {
		a.t.Errorf("the writer has gone further than 100 frames: %v", more)
	}
	last = a.stage("b", "a", false)
	if got, err := a.places(a.stage("a", "", true)); err != nil || !slices.Equal(got, placesOf("b.mp4", 10, 150)) {
		a.t.Errorf("the second call gives %v: %v", got, err)
	}
	if got, err := a.places(last); err != nil || !slices.Equal(got, []string{"b.mp4#10"}) {
		a.t.Errorf("got %v and %v in the last group, want what the first call has left and no error", got, err)
	}
	wait()
}

// resumeAfterDeletion loses an object, and continues when that is back.
func resumeAfterDeletion(a archive, short, long []byte) {
	a.put("a.mp4", long)
	a.put("b.mp4", short)
	a.put("c.jpg", picturetest.JPEG(8, 8))
	path := filepath.Join(a.t.TempDir(), "progress.json")
	args := "--objects DIR/ --start 2026-01-01T00:00:00Z --resume " + path
	c := a.join("g", client.Consume{})
	wait := a.ingest(args, 1, "b.mp4: the object was replaced or deleted")
	a.awaitWaiting("g", 64)
	a.must(a.store.Delete(a.t.Context(), a.key("b.mp4"), objects.Condition{}))
	if got, err := a.places(c); err == nil || !slices.Equal(got, append(placesOf("a.mp4", 0, 150), "c.jpg#0")) {
		a.t.Errorf("the first call gives %v: %v", got, err)
	}
	wait()

	saved, err := os.ReadFile(path)
	a.must(err)
	a.put("b.mp4", short)
	a.ingest(args+" --fps 5", 2, `was written for --fps "0", not for "5"`)()
	a.ingest(args+"/x", 1, "--resume")()
	a.ingest("- "+args, 2, "cannot be read again")()
	cut := filepath.Join(folder(a.t, map[string][]byte{"cut.json": saved[:len(saved)/2]}), "cut.json")
	a.ingest("--objects DIR/ --resume "+cut, 2, "cut.json is no valid progress file (it is cut off)")()
	if now, _ := os.ReadFile(path); !bytes.Equal(now, saved) {
		a.t.Errorf("a refusal has changed the file to %s", now)
	}

	c, wait = a.join("g", client.Consume{}), a.ingest(args, 0)
	f := a.takeOne(c)
	if a.place(f) != "b.mp4#0" || f.Time.UTC().Format("2006 15:04:05.0") != "2026 00:00:15.0" {
		a.t.Errorf("the second call begins with %s at %v", f.Meta, f.Time)
	}
	a.must(f.Ack(a.t.Context()))
	if got, err := a.places(c); err != nil || !slices.Equal(got, placesOf("b.mp4", 1, 30)) {
		a.t.Errorf("the second call gives %v: %v", got, err)
	}
	wait()
	a.wantPlaces(args, "")
}

// resumeRemembersFailures has a file that is no video, and a frame that fails. The progress file
// lies among the inputs.
func resumeRemembersFailures(a archive, _, long []byte) {
	dir := folder(a.t, map[string][]byte{"a.mp4": []byte("hello"), "b.mp4": long})
	args := dir + " --resume " + dir + "/progress.json"
	c := a.join("g", client.Consume{})
	wait := a.ingest(args, 1, "a.mp4: not a video", "b.mp4: the frame with index 5 failed in group "+string(a.group("g")))
	for range 5 {
		a.must(a.takeOne(c).Ack(a.t.Context()))
	}
	f := a.takeOne(c)
	a.must(f.NackAfter(a.t.Context(), 0))
	polltest.Until(a.t, "the progress is noted", polltest.Holds(func() bool {
		text, _ := os.ReadFile(dir + "/progress.json")
		return bytes.Contains(text, []byte(" begun 5 "))
	}))
	for range groupstore.MaxFailures - 1 {
		a.must(a.takeOne(c).NackAfter(a.t.Context(), 0))
	}
	if got, err := a.places(c); err == nil || !slices.Equal(got, placesOf("b.mp4", 6, 150)) {
		a.t.Errorf("the first call gives %v: %v", got, err)
	}
	wait()

	c, wait = a.join("g", client.Consume{}), a.ingest(args, 1, "a.mp4: not a video")
	if got, err := a.places(c); err == nil || !slices.Equal(got, placesOf("b.mp4", 5, 150)) {
		a.t.Errorf("the second call gives %v: %v", got, err)
	}
	wait()
}
