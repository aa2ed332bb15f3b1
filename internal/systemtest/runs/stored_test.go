package runs

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/testkit/agenttest"
	"github.com/framedb/framedb/internal/testkit/picturetest"
	"github.com/framedb/framedb/internal/testkit/videotest"
)

// archive is a runFixture with objects below a prefix of its own.
type archive struct {
	*runFixture
	store  *objects.Store
	prefix string // ID/KEY/
}

func TestIngestTakesStoredVideos(t *testing.T) {
	t.Parallel()
	p := agenttest.NewPipeline(t)
	cluster, err := p.DB.Client().Cluster(t.Context(), "c1")
	if err != nil {
		t.Fatal(err)
	}
	store, err := p.DB.Client().Objects(t.Context(), cluster.Status.Master)
	if err != nil {
		t.Fatal(err)
	}
	// The videos have 10 frames a second.
	short, err1 := os.ReadFile(videotest.File(t, videotest.Spec{Frames: 30, FPS: 10}))
	long, err2 := os.ReadFile(videotest.File(t, videotest.Spec{Frames: 150, FPS: 10}))
	if err1 != nil || err2 != nil {
		t.Fatal(err1, err2)
	}
	for name, test := range map[string]func(archive, []byte, []byte){
		"Period": storedPeriodsHaveTheirFrames, "Refusals": storedInputsAreRefused, "Replaced": storedVideoIsReplaced, "Deleted": storedVideoIsDeleted,
		"Killed": resumeBehindStageAfterKill, "Continued": resumeAfterDeletion, "Failures": resumeRemembersFailures,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fx := newRunFixture(p, t)
			test(archive{fx, store, fmt.Sprintf("%s/%s/", cluster.Status.Master, fx.source)}, short, long)
		})
	}
}

func (a archive) key(name string) objects.Key { return objects.Key(string(a.source) + "/" + name) }

func (a archive) put(name string, data []byte) {
	a.t.Helper()
	_, err := a.store.Put(a.t.Context(), a.key(name), bytes.NewReader(data), objects.PutOptions{})
	a.must(err)
}

// ingest is like command. DIR/ in its arguments stands for the prefix.
func (a archive) ingest(args string, code int, words ...string) (wait func()) {
	return a.command("ingest --source SOURCE "+strings.ReplaceAll(args, "DIR/", a.prefix), code, words...)
}

// place returns the file and the number of a frame, and checks its picture and position against them.
func (a archive) place(f *client.Frame) string {
	a.t.Helper()
	var meta struct {
		File     string
		Frame    int
		Position float64
	}
	a.must(json.Unmarshal(f.Meta, &meta))
	if strings.HasSuffix(meta.File, ".mp4") && (videotest.Number(a.t, "128x72", f.Data) != meta.Frame || meta.Position != float64(meta.Frame)/10) {
		a.t.Errorf("the frame with %s shows %d", f.Meta, videotest.Number(a.t, "128x72", f.Data))
	}
	return fmt.Sprintf("%s#%d", meta.File, meta.Frame)
}

// places consumes a run, and returns the error of its end.
func (a archive) places(c *client.Consumer) (all []string, err error) {
	a.t.Helper()
	defer a.leave(c)
	for f, err := range c.All() {
		if err != nil {
			return all, err
		}
		all = append(all, a.place(f))
	}
	return all, nil
}

func (a archive) wantPlaces(args, want string) {
	a.t.Helper()
	c := a.join("g", client.Consume{})
	wait := a.ingest(args, 0)
	if got, err := a.places(c); err != nil || !slices.Equal(got, strings.Fields(want)) {
		a.t.Errorf("%s gave %v and %v, want %s", args, got, err, want)
	}
	wait()
}

func storedPeriodsHaveTheirFrames(a archive, short, long []byte) {
	a.put("day10/a.mp4", long)
	a.put("day2/a.mp4", short)
	a.put("day2/b.jpg", picturetest.JPEG(8, 8))
	a.wantPlaces("--objects DIR/ --recursive --from 2.7 --to 0:02.9", "day2/a.mp4#27 day2/a.mp4#28 day2/b.jpg#0 day10/a.mp4#27 day10/a.mp4#28")
	a.wantPlaces("--objects DIR/day10/a.mp4 --from 0:0:13 --fps 1", "a.mp4#130 a.mp4#140")
	a.wantPlaces("--objects DIR/day10 --objects DIR/day2/a.mp4 --to 0.1", "day10/a.mp4#0 day2/a.mp4#0")
}

func storedInputsAreRefused(a archive, short, _ []byte) {
	a.put("a.mp4", short)
	a.put("text.mp4", []byte("hello"))
	a.put("empty.mp4", nil)
	a.put("more/day/a.mp4", short)
	a.ingest("--objects DIR/b.mp4", 3, "no object at or below", "b.mp4")()
	a.ingest("--objects nowhere/a.mp4", 3, "nowhere")()
	a.ingest("--objects DIR/text.mp4", 2, "text.mp4: not a video")()
	a.ingest("--objects DIR/empty.mp4", 2, "empty.mp4: not a video")()
	a.ingest("--objects DIR/more/", 1, "more/day/: it is a directory", "--recursive")()
	a.ingest("--objects DIR/a.mp4 --from 3", 2, "a.mp4: --from: the period begins behind the end of the video, which is at 3.0 s")()
	a.ingest("--objects DIR/a.mp4 --from 2 --to 1", 2, "--to: 1 is not after --from, which is 2")()
	a.ingest("--objects DIR/a.mp4 --to 0", 2, "--to: 0 is not after")()
	a.ingest("--objects DIR/a.mp4 --from 1:60", 2, "--from", "[h:]m:s")()
}

// changeWhileRead changes a video while its run pauses.
func (a archive) changeWhileRead(video []byte, change func()) {
	a.put("a.mp4", video)
	c := a.join("g", client.Consume{})
	wait := a.ingest("--objects DIR/a.mp4", 1, "a.mp4: ", "the object was replaced or deleted")
	a.awaitWaiting("g", wire.RunWindow)
	change()
	_, err := a.places(c)
	a.expectError(err, client.ErrRunFailed, "replaced or deleted")
	wait()
}

// storedVideoIsReplaced has a video that is too large to be read at once.
func storedVideoIsReplaced(a archive, short, _ []byte) {
	large := a.video(videotest.Spec{Name: "v.mov", Frames: 450, FPS: 10, Args: []string{"-c:v", "rawvideo", "-pix_fmt", "uyvy422"}})
	a.put("large.mp4", large)
	a.wantPlaces("--objects DIR/large.mp4 --fps 0.1", "large.mp4#0 large.mp4#100 large.mp4#200 large.mp4#300 large.mp4#400")
	a.changeWhileRead(large, func() { a.put("a.mp4", short) })
}

func storedVideoIsDeleted(a archive, _, long []byte) {
	a.changeWhileRead(long, func() { a.must(a.store.Delete(a.t.Context(), a.key("a.mp4"), objects.Condition{})) })
}
