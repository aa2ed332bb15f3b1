package cli_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/agent/cli"
	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/runtest"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

// command runs a command line in the background. SOURCE stands for the fixture's source. wait checks
// the exit code, and that the output has the words.
func command(fx *runtest.Fixture, line string, code int, words ...string) (wait func()) {
	line = strings.ReplaceAll(line, "SOURCE", string(fx.Source))
	var out agenttest.Log
	root := cli.NewRoot("test")
	root.SetIn(strings.NewReader(""))
	root.SetOut(&out)
	root.SetErr(&out)
	root.SetArgs(append([]string{"--addr", fx.Addr}, strings.Fields(line)...))

	exited := make(chan int, 1)
	go func() { exited <- cli.Execute(fx.T.Context(), root) }()

	return func() {
		fx.T.Helper()
		got := <-exited
		err := runtest.ContainsAll(strings.Join(strings.Fields(out.All()), " "), words...)
		if err != nil || got != code {
			fx.T.Fatalf("framedb %s: got exit code %d, want %d; %v\n%s", line, got, code, err, &out)
		}
	}
}

func TestVideoRunsDeliverEveryFrameOrReportFailure(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	runtest.StartAgent(t, "c2").RunAll(t, map[string]func(*runtest.Fixture){
		"Pauses":    groupListShowsEnd,
		"Refusals":  commandsAreRefusedDuringRun,
		"Abandoned": ingestWithoutConsumer,
		"Videos":    runOfVideos,
		"BadFiles":  runOfBadFiles,
		"Large":     runOfLargeVideo,
	})
}

func groupListShowsEnd(fx *runtest.Fixture) {
	c := fx.Join("g", client.Consume{})
	_, wait := runtest.PutAll(fx.Start(), 1)
	fx.WantAll(c, 0, 1)
	fx.Must(wait())

	command(fx, "group list", 0, "ended")()
}

func commandsAreRefusedDuringRun(fx *runtest.Fixture) {
	fx.Join("g", client.Consume{})
	fx.Start()

	command(fx, "ingest --source SOURCE --wait-for g -", 4, "another run")()
	command(fx, "source reassign SOURCE c2", 4, "has a run")()
}

func ingestWithoutConsumer(fx *runtest.Fixture) {
	waiting := command(fx, "ingest --source SOURCE --wait-for nobody -", 1, "waiting for a consumer of group nobody", "ten minutes")
	fx.Age("created")
	waiting()
}

func runOfVideos(fx *runtest.Fixture) {
	created := []string{"-metadata", "creation_time=2020-05-06T07:08:09Z"} // --start wins over it
	dir := runtest.Folder(fx.T, map[string][]byte{
		"clip2.mp4":  fx.Video(videotest.Spec{Frames: 10, FPS: 10, Args: created}),
		"clip10.mkv": fx.Video(videotest.Spec{Frames: 10, FPS: 10, First: 10, Name: "v.mkv", Args: created}),
	})
	wait := command(fx, "ingest --source SOURCE --fps 5 --sizes 160x120,80x60 --start 2026-01-02T03:04:05Z "+dir, 0, "in a named group", "every frame goes to group videos-g", "videos 10 0 0 0")
	fx.AwaitRun()
	n := 0
	for f, err := range fx.Join("g", client.Consume{}).All() {
		fx.Must(err)
		position := time.Duration(n%5) * 200 * time.Millisecond
		meta := fmt.Sprintf(`{"file":%q,"index":%d,"frame":%d,"position":%v}`, []string{"clip2.mp4", "clip10.mkv"}[n/5], n%5, n%5*2, position.Seconds())
		at := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC).Add(time.Duration(n/5)*time.Second + position)
		if got := videotest.Number(fx.T, "160x120", f.Data); got != 2*n || string(f.Meta) != meta || !f.Time.Equal(at) || f.Format != "jpeg" {
			fx.T.Errorf("frame %d shows %d, and has %s, %v and %s; want %s and %v", n, got, f.Meta, f.Time, f.Format, meta, at)
		}
		n++
	}
	if wait(); n != 10 {
		fx.T.Errorf("got %d frames, want 10", n)
	}
}

func runOfBadFiles(fx *runtest.Fixture) {
	whole := fx.Video(videotest.Spec{Frames: 100, Args: []string{"-movflags", "+faststart"}})
	dir := runtest.Folder(fx.T, map[string][]byte{
		"cut.mp4": whole[:len(whole)*2/3], "text.mp4": []byte("hello"), "empty.mkv": nil,
		"list.m3u8": []byte("#EXTM3U\n#EXT-X-TARGETDURATION:4\n#EXTINF:4,\ncut.mp4\n#EXT-X-ENDLIST\n"), "list.mp4": []byte("ffconcat version 1.0\nfile cut.mp4\n"),
	})
	for name, word := range map[string]string{"text.mp4": "not a video", "empty.mkv": "not a video", "list.m3u8": "playlists", "list.mp4": "playlists"} {
		command(fx, "ingest --source SOURCE --wait-for g "+filepath.Join(dir, name), 2, name, word)()
	}
	cut := filepath.Join(dir, "cut.mp4")
	for _, flag := range []string{"--fps -1", "--sizes big", "--pixels png", "--start noon", "--wait-for ~g", "--ttl 1s"} {
		command(fx, "ingest --source SOURCE "+cut+" "+flag, 2, strings.Fields(flag)[0])()
	}
	command(fx, "ingest --source SOURCE --fps 5 -", 2, "video files")()

	out := fx.T.TempDir()
	consumed := command(fx, "consume SOURCE --group badfiles-g --until-end --dir "+out, 1, "cut.mp4: the video is cut off")
	command(fx, "ingest --source SOURCE "+cut, 1, "cut off")()
	consumed()
	if kept, _ := os.ReadDir(out); len(kept) == 0 || len(kept) >= 100 {
		fx.T.Errorf("%d frames of the cut video arrived", len(kept))
	}
}

// runOfLargeVideo sends four times the cluster's memory to two groups. One consumer dies.
func runOfLargeVideo(fx *runtest.Fixture) {
	const total = 4*(16<<20)/(320*240*3) + 1
	command(fx, "source reassign SOURCE c2", 0)()
	file, out := videotest.File(fx.T, videotest.Spec{Frames: total}), fx.T.TempDir()
	dying := fx.Join("slow", client.Consume{})
	saved := command(fx, "consume SOURCE --group large-saver --until-end --dir "+out, 0)
	written := command(fx, "ingest --source SOURCE --wait-for large-slow,large-saver --pixels bgr24 --sizes 320x240 "+file, 0)
	fx.AwaitWaiting("slow", (16<<20)/4/(320*240*3))
	next := 0
	for _, c := range []*client.Consumer{dying, nil} {
		if c == nil {
			c = fx.Join("slow", client.Consume{})
		}
		for f, err := range c.All() {
			fx.Must(err)
			if c == dying && next == total/2 {
				c.Close()
				break
			}
			var meta struct{ Index int }
			if json.Unmarshal(f.Meta, &meta); videotest.Number(fx.T, "320x240", f.Data) != next || meta.Index != next || f.Format != "bgr24" {
				fx.T.Fatalf("frame %d has %s and the format %s, or another picture", next, f.Meta, f.Format)
			}
			next++
		}
	}
	written()
	saved()
	if files, _ := os.ReadDir(out); next != total || len(files) != total {
		fx.T.Errorf("the groups got %d and %d of %d frames", next, len(files), total)
	}
}

func TestRunsEndApart(t *testing.T) {
	t.Parallel()
	runtest.StartAgent(t).RunAll(t, map[string]func(*runtest.Fixture){
		"Drops": consumeWarnsOfDrops,
	})
}

func consumeWarnsOfDrops(fx *runtest.Fixture) {
	_, err := fx.DB.Client().CreateGroup(fx.T.Context(), wire.CreateGroup{Name: fx.Group("g"), Sources: []string{string(fx.Source)}, KeepLast: 2})
	fx.Must(err)
	_, err = fx.DB.Client().Ingest(fx.T.Context(), fx.Source, []ingest.Frame{runtest.Numbered(0), runtest.Numbered(1), runtest.Numbered(2)}, client.IngestOptions{})
	fx.Must(err)
	command(fx, "consume SOURCE --group SOURCE-g --count 1", 0, "frames dropped before")()
}

func TestRunsCoverStages(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	runtest.StartAgent(t).RunAll(t, map[string]func(*runtest.Fixture){
		"Shell": runThroughShellStage,
	})
}

func runThroughShellStage(fx *runtest.Fixture) {
	script := runtest.Folder(fx.T, map[string][]byte{"detect": []byte(`echo '{"seen":true}'`)}) + "/detect"
	fx.Must(os.Chmod(script, 0o700))
	out := fx.T.TempDir()
	last := command(fx, "consume shell-a.* --group shell-b --until-end --dir "+out, 0)
	first := command(fx, "consume shell --group shell-a --until-end --forward --exec "+script, 0)
	command(fx, "ingest --source shell --wait-for shell-a,shell-b "+videotest.File(fx.T, videotest.Spec{Frames: 10}), 0, "groups shell-a, shell-b")()
	first()
	last()
	if files, _ := os.ReadDir(out); len(files) != 10 {
		fx.T.Errorf("the last group got %d of 10 frames", len(files))
	}
}

func TestFailedFileIsExplained(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	fx := runtest.StartAgent(t).Fixture(t)
	folder := runtest.Folder(t, map[string][]byte{"a.txt": []byte("bad"), "b.txt": []byte("good")})
	c := fx.Join("g", client.Consume{})
	const why = "no text [2J found"
	sent := command(fx, "ingest --source SOURCE --format data --wait-for SOURCE-g "+folder, 1, "a.txt: failed in group "+string(fx.Group("g"))+": "+why)

	f := fx.TakeOne(c)
	command(fx, "group list", 0, "oldest pending: a.txt at", fmt.Sprint("pid ", os.Getpid()))()

	hasGood := false
	for ; f.Deliveries < 3; f = fx.TakeOne(c) {
		if string(f.Data) == "good" {
			hasGood = true
			continue
		}
		fx.Must(f.NackWithReason(t.Context(), errors.New("no text\x1b[2J found"+strings.Repeat(" ü", wire.MaxReason))))
	}
	if !hasGood {
		t.Fatal("the good file has waited for the bad one")
	}

	fx.Must(f.Nack(t.Context()))
	sent()
	command(fx, "group list", 0, "last failed: a.txt: "+why)()
	command(fx, "group events", 0, "three deliveries: a.txt: "+why)()
}
