package recordings

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/video"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// fixture is an agent with the sources "gate" and "again", and the persistent instance "archive".
type fixture struct {
	*testing.T
	deployment *agenttest.Deployment
	agent      *agenttest.Agent
	database   *mysqltest.Server
	client     *client.Client
}

func newFixture(t *testing.T) *fixture {
	return newFixtureWith(t, agenttest.QuickSpill)
}

func newFixtureWith(t *testing.T, env ...string) *fixture {
	d := agenttest.NewDeployment(t, 1, env...)
	fx := &fixture{T: t, deployment: d, agent: d.Agents[0], database: mysqltest.Start(t)}
	d.StartReady()

	fx.client = fx.agent.Client()
	fx.must("cluster create c --node-tag node-1 --replicas 1 --quorum 1")
	fx.must("source map gate --groups")
	fx.must("source map again --groups")
	fx.must(fmt.Sprintf("storage create archive --node-tag node-1 --external %s:%d", fx.database.Host, fx.database.Port))
	return fx
}

// framedb runs a command, and returns its output and its exit code.
func (fx *fixture) framedb(line string) (string, int) {
	ctx, cancel := context.WithTimeout(fx.Context(), testkit.PollTimeout)
	defer cancel()
	cmd := fx.agent.Command(ctx, fx.agent.Binary, strings.Fields(line)...)
	out, _ := cmd.CombinedOutput()
	return string(out), cmd.ProcessState.ExitCode()
}

func (fx *fixture) expectOutput(code int, line, text string) {
	fx.Helper()
	if out, got := fx.framedb(line); got != code || !strings.Contains(out, text) {
		fx.Fatalf("framedb %s: exit code %d, want %d and %q:\n%s", line, got, code, text, out)
	}
}

func (fx *fixture) must(line string) {
	fx.Helper()
	fx.expectOutput(0, line, "")
}

func (fx *fixture) consume(source string, untilEnd bool) *client.Consumer {
	c, err := fx.client.Consume(fx.Context(), client.Consume{Sources: []string{source}, Group: wire.GroupName(source), KeepLast: 1000, UntilEnd: untilEnd})
	check(fx.T, err)
	fx.Cleanup(func() { c.Close() })
	return c
}

// frameStamp is a frame's number and time.
type frameStamp struct {
	number int
	time   time.Time
	meta   string
}

// take returns n frames, or those up to the end of a run.
func (fx *fixture) take(c *client.Consumer, n int) (all []frameStamp) {
	fx.Helper()
	ctx, cancel := context.WithTimeout(fx.Context(), testkit.PollTimeout)
	defer cancel()
	for len(all) < n {
		got, err := c.Take(ctx, 1)
		if errors.Is(err, io.EOF) {
			break
		}
		check(fx.T, err)
		all = append(all, frameStamp{videotest.Number(fx, "128x72", got[0].Data), got[0].Time, string(got[0].Meta)})
	}
	return all
}

func between(from, to time.Time) string {
	return fmt.Sprintf(" --from %s --to %s ", from.Format(time.RFC3339Nano), to.Format(time.RFC3339Nano))
}

// replay returns the frames that a group gets from a replay.
func (fx *fixture) replay(period string) []frameStamp {
	fx.Helper()
	c := fx.consume("again", true)
	defer c.Close()
	var command sync.WaitGroup
	defer command.Wait()
	command.Go(func() {
		if out, code := fx.framedb("recording replay gate --source again --wait-for again" + period); code != 0 {
			fx.Errorf("replay: exit code %d:\n%s", code, out)
		}
	})
	return fx.take(c, 1e6)
}

// get returns the numbers that the MP4 of a period shows.
func (fx *fixture) get(period string) (numbers []int) {
	fx.Helper()
	path := filepath.Join(fx.TempDir(), "clip.mp4")
	fx.must("recording get gate" + period + path)
	file, err := video.Probe(fx.Context(), "", path)
	check(fx.T, err)
	d, err := file.Decode(fx.Context(), video.Options{})
	check(fx.T, err)
	defer d.Close()
	for f, err := d.Next(); err != io.EOF; f, err = d.Next() {
		check(fx.T, err)
		numbers = append(numbers, videotest.Number(fx, "128x72", f.Pictures[0].Data))
	}
	return numbers
}

func (fx *fixture) awaitRecorded(at time.Time) {
	fx.Helper()
	testkit.Until(fx, "the frame is recorded", func() error {
		_, err := fx.client.Recording(fx.Context(), "gate", wire.Period{From: at, To: at.Add(time.Millisecond)}, false)
		return err
	})
}

// The instance is down while a group consumes the camera, and the agent is killed with an open segment.
func TestCameraIsRecordedAcrossAnOutageAndAKill(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	fx.database.Settle()
	camera := videotest.NewCamera(t, videotest.Spec{Frames: 5000}, "")
	consumer := fx.consume("gate", false)
	fx.database.Kill()
	fx.must("ingestion set gate --fps 5 --record archive --camera " + camera.URL())
	live := fx.take(consumer, 65) // more than a segment
	fx.expectOutput(5, "recording list gate", "not all instances have answered")
	fx.agent.Kill()
	fx.database.Restart()
	fx.agent.StartReady()
	first, last := live[5], live[60]
	fx.awaitRecorded(last.time)

	period := between(first.time, last.time)
	frames := fx.replay(period)
	for i, f := range frames {
		if f.number != frames[0].number+i {
			t.Fatalf("frame %d of the replay shows %d, and the first %d", i, f.number, frames[0].number)
		}
		if at := slices.IndexFunc(live, func(l frameStamp) bool { return l.number == f.number }); at >= 0 && f.time.Sub(live[at].time).Abs() > 2*time.Second {
			t.Errorf("picture %d was live at %v, and is replayed with %v", f.number, live[at].time, f.time)
		}
	}
	// The offset of the camera's clock improves during a segment, by more on a busy machine.
	if len(frames) < last.number-first.number-50 {
		t.Fatalf("the replay has %d frames between %d and %d", len(frames), first.number, last.number)
	}
	numbers := fx.get(period)
	if keyframe := frames[0].number / 25 * 25; numbers[0] != keyframe && numbers[0] != frames[0].number-25 || numbers[len(numbers)-1] != frames[len(frames)-1].number || len(numbers) != numbers[len(numbers)-1]-numbers[0]+1 {
		t.Errorf("the MP4 shows %v, and the replay %d to %d", numbers, frames[0].number, frames[len(frames)-1].number)
	}

	fx.must("ingestion delete gate")
	fx.expectOutput(0, "recording list gate", "video")
	path := filepath.Join(t.TempDir(), "none.mp4")
	fx.expectOutput(3, "recording get gate --from 2020-01-01 --to 2020-01-02 "+path, "the nearest one begins at")
	if left, _ := os.ReadDir(filepath.Dir(path)); len(left) > 0 {
		t.Errorf("%v is left", left)
	}
}

func TestFramesAreRecordedByAGroup(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	fx.expectOutput(0, "ingestion set gate --target archive", "framedb recording start gate --to archive")
	fx.expectOutput(0, "ingestion set unmapped --record archive", "framedb source map unmapped --groups")
	fx.must("ingestion set gate --record archive")
	fx.must("ingest --source gate --start 2026-01-31T10:00:00Z " + videotest.File(t, videotest.Spec{Frames: 300}))
	fx.agent.Kill() // the last frames are acknowledged, and their segment is open
	fx.agent.StartReady()
	start := time.Date(2026, 1, 31, 10, 0, 0, 0, time.UTC)
	fx.awaitRecorded(start.Add(11900 * time.Millisecond))

	period := between(start.Add(time.Second), start.Add(time.Minute))
	frames, numbers := fx.replay(period), fx.get(period)
	if len(frames) != 275 || len(numbers) != 275 {
		t.Fatalf("the replay has %d frames and the MP4 %d, want 275", len(frames), len(numbers))
	}
	for i, f := range frames {
		if n := 25 + i; f.number != n || numbers[i] != n || !f.time.Equal(start.Add(time.Duration(n)*40*time.Millisecond)) || !strings.Contains(f.meta, fmt.Sprintf(`"index":%d,`, n)) {
			t.Fatalf("frame %d is replayed as %+v, and is %d in the MP4", n, f, numbers[i])
		}
	}
	unused := filepath.Join(t.TempDir(), "unused.mp4")
	fx.expectOutput(0, "recording get gate"+period+unused, "recording ends at ")
	fx.expectOutput(0, "recording get gate"+between(start.Add(-time.Hour), start.Add(time.Second))+unused, "recording begins at ")

	// A damaged segment must not give a shorter video that looks whole.
	found, err := fx.client.Recording(t.Context(), "gate", wire.Period{}, true)
	check(t, err)
	store, err := fx.client.Objects(t.Context(), "archive")
	check(t, err)
	info, err := store.Stat(t.Context(), objects.Key(found.Segments[len(found.Segments)-1].Key))
	check(t, err)
	_, err = store.Put(t.Context(), info.Key, bytes.NewReader([]byte("damaged")), objects.PutOptions{User: info.User})
	check(t, err)
	if err := fx.client.RecordingMP4(t.Context(), "gate", wire.Period{From: start}, io.Discard); !strings.Contains(fmt.Sprint(err), string(info.Key)) {
		t.Errorf("got %v for a video with a damaged segment, want an error that names it", err)
	}

	fx.must("ingestion delete gate")
	testkit.Until(t, "the group is removed", testkit.Holds(func() bool {
		_, err := fx.client.Group(t.Context(), "recording-gate")
		return errors.Is(err, wire.ErrNotFound)
	}))
}

// The source moves to a cluster that another agent owns.
func TestRecordingFollowsTheOwner(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	other := fx.deployment.Add("other", "FRAMEDB_NODE_TAG=node-2")
	fx.deployment.StartReady()
	fx.must("cluster create d --node-tag node-2 --replicas 1 --quorum 1")
	fx.must("ingestion set gate --record archive")
	fx.must("ingest --source gate --wait-for recording-gate --start 2026-01-31T10:00:00Z " + videotest.File(t, videotest.Spec{}))
	fx.must("source map gate --groups --node-tag node-2")
	fx.must("source unmap gate --node-tag node-1")
	start := time.Date(2026, 1, 31, 10, 0, 0, 0, time.UTC)
	fx.awaitRecorded(start)
	fx.must("ingest --source gate --wait-for recording-gate --start 2026-01-31T10:00:02Z " + videotest.File(t, videotest.Spec{First: 50}))
	if folders, _ := os.ReadDir(filepath.Join(other.Dir, "recorder")); len(folders) == 0 {
		t.Error("the new owner does not record")
	}
	check(t, other.Stop()) // it uploads its open segment first
	numbers := fx.get(between(start, start.Add(time.Minute)))
	for i, n := range numbers {
		if n != i || len(numbers) != 100 {
			t.Fatalf("the MP4 shows %v", numbers)
		}
	}
}
