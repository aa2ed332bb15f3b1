package runs

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/clusterpool"
	"github.com/framedb/framedb/internal/groupstore"
	"github.com/framedb/framedb/internal/testkit/agenttest"
	"github.com/framedb/framedb/internal/testkit/polltest"
	"github.com/framedb/framedb/internal/testkit/videotest"
)

// runFixture is a source of its own in a pipeline.
type runFixture struct {
	*agenttest.Pipeline
	t      *testing.T
	source wire.SourceID
}

func newRunFixture(p *agenttest.Pipeline, t *testing.T) *runFixture {
	fx := &runFixture{p, t, wire.SourceID(strings.ToLower(filepath.Base(t.Name())))}
	_, err := p.DB.Client().CreateMapping(t.Context(), fx.source, wire.CreateMapping{NodeTag: "node-1", Cluster: "c1", Metadata: []byte(`{"groups":true,"ref_count":1}`)})
	fx.must(err)
	return fx
}

func (fx *runFixture) must(err error) {
	fx.t.Helper()
	if err != nil {
		fx.t.Fatal(err)
	}
}

// expectError checks an error's kind and words.
func (fx *runFixture) expectError(err, kind error, words ...string) {
	fx.t.Helper()
	if !errors.Is(err, kind) || agenttest.ContainsAll(err.Error(), words...) != nil {
		fx.t.Fatalf("got %v, want %v with %q", err, kind, words)
	}
}

func (fx *runFixture) group(name string) wire.GroupName {
	return wire.GroupName(fx.source) + "-" + wire.GroupName(name)
}

// join starts a consumer with UntilEnd. The empty name gives a private group.
func (fx *runFixture) join(group string, in client.Consume) *client.Consumer {
	fx.t.Helper()
	if in.Sources, in.UntilEnd = append(in.Sources, string(fx.source)), true; group != "" {
		in.Group = fx.group(group)
	}
	return fx.consume(in)
}

func (fx *runFixture) consume(in client.Consume) *client.Consumer {
	fx.t.Helper()
	ctx, cancel := context.WithTimeout(fx.t.Context(), 3*polltest.Timeout)
	fx.t.Cleanup(cancel)
	c, err := fx.DB.Consume(ctx, in)
	fx.must(err)
	fx.t.Cleanup(func() { c.Close() })
	return c
}

func (fx *runFixture) start(groups ...string) *client.Run {
	fx.t.Helper()
	var opts client.RunOptions
	for _, g := range groups {
		opts.WaitFor = append(opts.WaitFor, fx.group(g))
	}
	run, err := fx.DB.Run(fx.t.Context(), fx.source, opts)
	fx.must(err)
	fx.t.Cleanup(func() { run.Abort(nil) })
	return run
}

func numbered(n int) ingest.Frame {
	return ingest.Frame{Sizes: []ingest.Size{{Name: "8x8", Data: fmt.Append(nil, "frame ", n)}}}
}

// putAll writes n frames in the background and ends the run.
func putAll(run *client.Run, n int) (written *atomic.Int64, wait func() error) {
	written = new(atomic.Int64)
	var writing errgroup.Group
	writing.Go(func() error {
		for i := range n {
			if err := run.Put(numbered(i)); err != nil {
				return err
			}
			written.Add(1)
		}
		return run.Finish(nil)
	})
	return written, writing.Wait
}

// drain checks that the frames from first on come in order, and returns the next number and the end.
func drain(c *client.Consumer, first int) (int, error) {
	for f, err := range c.All() {
		if err != nil {
			return first, err
		}
		if string(f.Data) != fmt.Sprint("frame ", first) || f.Dropped > 0 {
			return first, fmt.Errorf("got %q with %d dropped, want frame %d", f.Data, f.Dropped, first)
		}
		first++
	}
	return first, nil
}

func (fx *runFixture) wantAll(c *client.Consumer, first, n int) {
	fx.t.Helper()
	if next, err := drain(c, first); next != n || err != nil {
		fx.t.Fatalf("the consumer ended at frame %d of %d: %v", next, n, err)
	}
}

func (fx *runFixture) cluster() *frames.Cluster {
	c, _, err := fx.DB.Cluster(fx.t.Context(), fx.source)
	fx.must(err)
	return c
}

func (fx *runFixture) redis() *redis.Client {
	rdb, err := fx.cluster().Redis(fx.t.Context())
	fx.must(err)
	return rdb
}

func (fx *runFixture) awaitWaiting(group string, n int64) {
	fx.t.Helper()
	polltest.Until(fx.t, fmt.Sprint(n, " frames wait"), polltest.Holds(func() bool {
		return fx.redis().LLen(fx.t.Context(), groupstore.WaitingKey(fx.group(group), fx.source)).Val() == n
	}))
}

func (fx *runFixture) awaitRun() {
	fx.t.Helper()
	polltest.Until(fx.t, "the source has a run", polltest.Holds(func() bool {
		has, _ := clusterpool.Groups(fx.cluster()).HasRun(fx.t.Context(), fx.source)
		return has
	}))
}

// age sets a time in the state of the run back to 1970, once the run has it.
func (fx *runFixture) age(field string) {
	fx.t.Helper()
	const script = `local text, n = (redis.call('HGET', KEYS[1], ARGV[1]) or ''):gsub('"' .. ARGV[2] .. '":%d+', '"' .. ARGV[2] .. '":1')
		if n > 0 then redis.call('HSET', KEYS[1], ARGV[1], text) end return n`
	polltest.Until(fx.t, "the run has "+field, polltest.Holds(func() bool {
		return fx.redis().Eval(fx.t.Context(), script, []string{"framedb:runs"}, string(fx.source), field).Val() == int64(1)
	}))
}

// command runs framedb ingest or framedb consume for the source, in the background.
func (fx *runFixture) command(line string, code int, words ...string) (wait func()) {
	line = strings.NewReplacer("SOURCE", string(fx.source)).Replace(line)
	var running errgroup.Group
	running.Go(func() error { return fx.TryFramedb(fx.t.Context(), line, code, words...) })
	return func() {
		fx.t.Helper()
		fx.must(running.Wait())
	}
}

func TestVideoRunsDeliverEveryFrameOrReportFailure(t *testing.T) {
	t.Parallel()
	p := agenttest.NewPipeline(t)
	_, err := p.DB.Client().CreateCluster(t.Context(), wire.CreateCluster{Name: "c2", ClusterSpec: wire.ClusterSpec{NodeTag: "node-1", Replicas: 1, Quorum: 1, MaxMemory: 16 << 20}}, time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	for name, test := range map[string]func(*runFixture){
		"Pauses": runPauses, "Defaults": runAwaitsDefaults, "Refusals": runRefusals, "LateConsumer": runEndIsNotForLateConsumers,
		"Sources": runsOfSeveralSources, "FailedFrame": runWithFailedFrame, "Abandoned": runWithoutConsumer, "Unmapped": runOfUnmappedSource,
		"Foreign": runWithForeignWriter, "Videos": runOfVideos, "BadFiles": runOfBadFiles, "Large": runOfLargeVideo, "Killed": runOfKilledWriter,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(newRunFixture(p, t))
		})
	}
}

func runPauses(fx *runFixture) {
	_, err := fx.DB.Client().CreateGroup(fx.t.Context(), wire.CreateGroup{Name: fx.group("slow"), Sources: []string{string(fx.source)}, KeepLast: 10})
	fx.must(err)
	slow, viewer := fx.join("slow", client.Consume{}), fx.join("", client.Consume{})
	written, wait := putAll(fx.start("slow"), 200)
	fx.awaitWaiting("slow", wire.RunWindow)
	_, err = fx.DB.Client().UpdateGroup(fx.t.Context(), fx.group("slow"), wire.UpdateGroup{KeepLast: new(1)})
	fx.must(err)
	first, err := slow.Take(fx.t.Context(), 1)
	fx.must(err)
	fx.must(first[0].Release(fx.t.Context()))
	if n := written.Load(); n > wire.RunWindow {
		fx.t.Errorf("%d frames are written while none is acknowledged", n)
	}
	fx.wantAll(slow, 0, 200)
	fx.must(wait())
	if got, err := viewer.Take(fx.t.Context(), 1); err != nil || got[0].Dropped != 199 {
		fx.t.Fatalf("the viewer got %v, %v, want the last frame", got, err)
	}
	fx.wantAll(viewer, 0, 0)
	if _, err := slow.Take(fx.t.Context(), 1); err != io.EOF {
		fx.t.Errorf("Take after the end: %v", err)
	}
	polltest.Until(fx.t, "the source has ended", func() error {
		res, err := http.Get("http://" + fx.Addr() + "/v1/newest?source=" + string(fx.source))
		if err != nil {
			return err
		}
		defer res.Body.Close()
		body, _ := io.ReadAll(res.Body)
		return agenttest.ContainsAll(string(body), `"ended":true`)
	})
	fx.command("group list", 0, "ended")()
}

func runAwaitsDefaults(fx *runFixture) {
	_, err := fx.DB.Client().CreateGroup(fx.t.Context(), wire.CreateGroup{Name: fx.group("declared"), Sources: []string{string(fx.source)}})
	fx.must(err)
	fx.join("gone", client.Consume{}).Close()
	polltest.Until(fx.t, "the consumer has left", polltest.Holds(func() bool {
		g, err := clusterpool.Groups(fx.cluster()).GroupState(fx.t.Context(), fx.group("gone"))
		return err == nil && len(g.Consumers) == 0
	}))
	fx.join("", client.Consume{})
	named, missing := fx.join("named", client.Consume{}), make(chan []wire.GroupName, 9)
	var writing errgroup.Group
	writing.Go(func() error {
		run, err := fx.DB.Run(fx.t.Context(), fx.source, client.RunOptions{Waiting: func(m []wire.GroupName) { missing <- m }})
		if err != nil {
			return err
		}
		if got := fmt.Sprint(run.Awaited()); got != "[defaults-declared defaults-named]" {
			fx.t.Errorf("the run waits for %s", got)
		}
		_, wait := putAll(run, 5)
		return wait()
	})
	if got := fmt.Sprint(<-missing); got != "[defaults-declared]" {
		fx.t.Errorf("the run misses %s", got)
	}
	declared := fx.join("declared", client.Consume{})
	fx.wantAll(named, 0, 5) // its end does not wait for the other group
	fx.wantAll(declared, 0, 5)
	fx.must(writing.Wait())
}

func runRefusals(fx *runFixture) {
	start := func(source wire.SourceID) error {
		_, err := fx.DB.Run(fx.t.Context(), source, client.RunOptions{})
		return err
	}
	fx.expectError(start("unknown"), wire.ErrNotFound, "framedb source map unknown --groups")
	_, err := fx.DB.Client().CreateMapping(fx.t.Context(), "plain", wire.CreateMapping{NodeTag: "node-1", Cluster: "c1"})
	fx.must(err)
	fx.expectError(start("plain"), wire.ErrConflict, "--groups")
	c := fx.join("g", client.Consume{})
	run := fx.start()
	fx.command("ingest --source SOURCE --wait-for g -", 4, "another run")()
	fx.command("source reassign SOURCE c2", 4, "has a run")()
	fx.expectError(run.Put(ingest.Frame{}), wire.ErrInvalidArgument)
	fx.must(run.Put(numbered(0)))
	fx.awaitWaiting("g", 1)
	run.Abort(errors.New("no \x1b[2J disk"))
	n, err := drain(c, 0)
	if fx.expectError(err, client.ErrRunFailed, "no  [2J disk"); n != 1 {
		fx.t.Errorf("%d frames came before the end, want 1", n)
	}
}

func runEndIsNotForLateConsumers(fx *runFixture) {
	first := fx.join("g", client.Consume{})
	fx.start("g").Abort(errors.New("the first run"))
	_, err := drain(first, 0)
	fx.expectError(err, client.ErrRunFailed, "the first run")
	first.Close()
	second := fx.join("g", client.Consume{})
	_, wait := putAll(fx.start("g"), 3)
	fx.wantAll(second, 0, 3)
	fx.must(wait())
}

func runsOfSeveralSources(fx *runFixture) {
	other := *fx
	other.source += "-2"
	_, err := fx.DB.Client().CreateMapping(fx.t.Context(), other.source, wire.CreateMapping{NodeTag: "node-1", Cluster: "c1", Metadata: []byte(`{"groups":true}`)})
	fx.must(err)
	c := fx.join("g", client.Consume{Sources: []string{"sources*"}})
	fx.must(fx.start().Finish(nil))
	_, wait := putAll(other.start(), 3)
	fx.wantAll(c, 0, 3)
	fx.must(wait())
}

func runWithFailedFrame(fx *runFixture) {
	bad, good := fx.join("bad", client.Consume{}), fx.join("good", client.Consume{})
	_, wait := putAll(fx.start(), 2)
	for range groupstore.MaxFailures {
		got, err := bad.Take(fx.t.Context(), 1)
		fx.must(err)
		fx.must(got[0].NackAfter(fx.t.Context(), 0))
	}
	_, err := bad.Take(fx.t.Context(), 1)
	fx.must(err)
	_, err = drain(bad, 2)
	fx.expectError(err, client.ErrRunFailed, "failedframe-bad has not acknowledged 1 of")
	fx.wantAll(good, 0, 2)
	fx.expectError(wait(), client.ErrRunFailed, "failedframe-bad")
}

func runWithoutConsumer(fx *runFixture) {
	waiting := fx.command("ingest --source SOURCE --wait-for nobody -", 1, "waiting for a consumer of group nobody", "ten minutes")
	fx.age("created")
	waiting()

	c := fx.join("g", client.Consume{})
	_, wait := putAll(fx.start(), 100)
	fx.awaitWaiting("g", wire.RunWindow)
	c.Close()
	fx.age("alone")
	fx.expectError(wait(), client.ErrRunFailed, "abandoned-g has had no consumer for ten minutes")
	fx.awaitWaiting("g", 1) // keep_last applies again
}

func runOfUnmappedSource(fx *runFixture) {
	c := fx.join("g", client.Consume{})
	run := fx.start()
	fx.must(run.Put(numbered(0)))
	_, err := c.Take(fx.t.Context(), 1)
	fx.must(err)
	polltest.Until(fx.t, "the consumer knows the run", polltest.Holds(func() bool {
		return len(fx.redis().Keys(fx.t.Context(), "framedb:witnesses:unmapped:*").Val()) > 0
	}))
	_, err = fx.DB.Client().RemoveMapping(fx.t.Context(), fx.source, "node-1")
	fx.must(err)
	fx.expectError(run.Finish(nil), client.ErrRunFailed, "unmapped")
	_, err = drain(c, 1)
	fx.expectError(err, client.ErrRunFailed) // from the writer's agent or the cluster's owner
}

func runWithForeignWriter(fx *runFixture) {
	fx.join("g", client.Consume{})
	run, batch := fx.start(), make([]ingest.Frame, 300)
	for i := range batch {
		batch[i] = numbered(i)
	}
	_, err := fx.DB.Client().Ingest(fx.t.Context(), fx.source, batch, client.IngestOptions{})
	fx.must(err)
	fx.expectError(run.Finish(nil), client.ErrRunFailed, "another program writes")
}

// folder copies files into a new directory, under the given names.
func folder(t *testing.T, files map[string][]byte) string {
	dir := t.TempDir()
	for name, data := range files {
		if err := os.WriteFile(filepath.Join(dir, name), data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func (fx *runFixture) video(spec videotest.Spec) []byte {
	data, err := os.ReadFile(videotest.File(fx.t, spec))
	fx.must(err)
	return data
}

func runOfVideos(fx *runFixture) {
	created := []string{"-metadata", "creation_time=2020-05-06T07:08:09Z"} // --start wins over it
	dir := folder(fx.t, map[string][]byte{
		"clip2.mp4":  fx.video(videotest.Spec{Frames: 10, FPS: 10, Args: created}),
		"clip10.mkv": fx.video(videotest.Spec{Frames: 10, FPS: 10, First: 10, Name: "v.mkv", Args: created}),
	})
	wait := fx.command("ingest --source SOURCE --fps 5 --sizes 160x120,80x60 --start 2026-01-02T03:04:05Z "+dir, 0, "in a named group", "every frame goes to group videos-g", "videos 10 0 0 0")
	fx.awaitRun()
	n := 0
	for f, err := range fx.join("g", client.Consume{}).All() {
		fx.must(err)
		position := time.Duration(n%5) * 200 * time.Millisecond
		meta := fmt.Sprintf(`{"file":%q,"index":%d,"frame":%d,"position":%v}`, []string{"clip2.mp4", "clip10.mkv"}[n/5], n%5, n%5*2, position.Seconds())
		at := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC).Add(time.Duration(n/5)*time.Second + position)
		if got := videotest.Number(fx.t, "160x120", f.Data); got != 2*n || string(f.Meta) != meta || !f.Time.Equal(at) || f.Format != "jpeg" {
			fx.t.Errorf("frame %d shows %d, and has %s, %v and %s; want %s and %v", n, got, f.Meta, f.Time, f.Format, meta, at)
		}
		n++
	}
	if wait(); n != 10 {
		fx.t.Errorf("got %d frames, want 10", n)
	}
}

func runOfBadFiles(fx *runFixture) {
	whole := fx.video(videotest.Spec{Frames: 100, Args: []string{"-movflags", "+faststart"}})
	dir := folder(fx.t, map[string][]byte{
		"cut.mp4": whole[:len(whole)*2/3], "text.mp4": []byte("hello"), "empty.mkv": nil,
		"list.m3u8": []byte("#EXTM3U\n#EXT-X-TARGETDURATION:4\n#EXTINF:4,\ncut.mp4\n#EXT-X-ENDLIST\n"), "list.mp4": []byte("ffconcat version 1.0\nfile cut.mp4\n"),
	})
	for name, word := range map[string]string{"text.mp4": "not a video", "empty.mkv": "not a video", "list.m3u8": "playlists", "list.mp4": "playlists"} {
		fx.command("ingest --source SOURCE --wait-for g "+filepath.Join(dir, name), 2, name, word)()
	}
	cut := filepath.Join(dir, "cut.mp4")
	for _, flag := range []string{"--fps -1", "--sizes big", "--pixels png", "--start noon", "--wait-for ~g", "--ttl 1s"} {
		fx.command("ingest --source SOURCE "+cut+" "+flag, 2, strings.Fields(flag)[0])()
	}
	fx.command("ingest --source SOURCE --fps 5 -", 2, "video files")()

	out := fx.t.TempDir()
	consumed := fx.command("consume SOURCE --group badfiles-g --until-end --dir "+out, 1, "cut.mp4: the video is cut off")
	fx.command("ingest --source SOURCE "+cut, 1, "cut off")()
	consumed()
	if kept, _ := os.ReadDir(out); len(kept) == 0 || len(kept) >= 100 {
		fx.t.Errorf("%d frames of the cut video arrived", len(kept))
	}
}

// runOfLargeVideo sends four times the cluster's memory to two groups. One consumer dies.
func runOfLargeVideo(fx *runFixture) {
	const total = 4*(16<<20)/(320*240*3) + 1
	fx.command("source reassign SOURCE c2", 0)()
	file, out := videotest.File(fx.t, videotest.Spec{Frames: total}), fx.t.TempDir()
	dying := fx.join("slow", client.Consume{})
	saved := fx.command("consume SOURCE --group large-saver --until-end --dir "+out, 0)
	written := fx.command("ingest --source SOURCE --wait-for large-slow,large-saver --pixels bgr24 --sizes 320x240 "+file, 0)
	fx.awaitWaiting("slow", (16<<20)/4/(320*240*3))
	next := 0
	for _, c := range []*client.Consumer{dying, nil} {
		if c == nil {
			c = fx.join("slow", client.Consume{})
		}
		for f, err := range c.All() {
			fx.must(err)
			if c == dying && next == total/2 {
				c.Close()
				break
			}
			var meta struct{ Index int }
			if json.Unmarshal(f.Meta, &meta); videotest.Number(fx.t, "320x240", f.Data) != next || meta.Index != next || f.Format != "bgr24" {
				fx.t.Fatalf("frame %d has %s and the format %s, or another picture", next, f.Meta, f.Format)
			}
			next++
		}
	}
	written()
	saved()
	if files, _ := os.ReadDir(out); next != total || len(files) != total {
		fx.t.Errorf("the groups got %d and %d of %d frames", next, len(files), total)
	}
}

func runOfKilledWriter(fx *runFixture) {
	c := fx.join("g", client.Consume{})
	writer := exec.Command(os.Args[0], "ingest", "--addr", fx.SocketAddr(), "--source", string(fx.source), videotest.File(fx.t, videotest.Spec{Frames: 200}))
	var out bytes.Buffer
	writer.Stderr = &out
	fx.must(writer.Start())
	fx.awaitWaiting("g", wire.RunWindow)
	fx.must(writer.Process.Kill())
	writer.Wait()
	fx.age("beat")
	n := 0
	for _, err := range c.All() {
		if err != nil {
			fx.expectError(err, client.ErrRunFailed, "no heartbeat")
			return
		}
		n++
	}
	fx.t.Errorf("the consumer ended without an error after %d frames: %s", n, &out)
}

func TestRunSurvivesAgentLossButNotRedisLoss(t *testing.T) {
	t.Parallel()
	fx := newRunFixture(agenttest.NewPipeline(t), t)
	c := fx.join("g", client.Consume{})
	_, wait := putAll(fx.start(), 150)
	fx.awaitWaiting("g", wire.RunWindow)
	fx.MustStop()
	fx.StartReady()
	fx.wantAll(c, 0, 150)
	fx.must(wait())
	c.Close()

	c = fx.join("g", client.Consume{})
	fx.must(fx.redis().ClientPause(t.Context(), 4*time.Second).Err()) // longer than the agent waits for an answer
	run := fx.start()
	fx.must(fx.redis().ConfigSet(t.Context(), "maxmemory", "1").Err())
	_, wait = putAll(run, 3)
	polltest.Until(t, "Redis has refused a frame", func() error { return agenttest.ContainsAll(fx.redis().Info(t.Context(), "errorstats").Val(), "OOM") })
	fx.must(fx.redis().ConfigSet(t.Context(), "maxmemory", "1gb").Err())
	fx.wantAll(c, 0, 3)
	fx.must(wait())
	c.Close()

	c = fx.join("g", client.Consume{})
	_, wait = putAll(fx.start(), 150)
	fx.awaitWaiting("g", wire.RunWindow)
	fx.must(fx.redis().Eval(t.Context(), "return redis.call('DEL', unpack(redis.call('KEYS', '*')))", nil).Err())
	fx.expectError(wait(), client.ErrRunFailed, "emptied")
	for _, err := range c.All() {
		if err != nil {
			fx.expectError(err, client.ErrRunFailed, "emptied")
			return
		}
	}
	t.Error("the consumer ended without an error")
}
