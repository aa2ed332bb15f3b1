package frames

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// envContained is set when a test runs itself again, as the program in the container.
const envContained = "FRAMEDB_TEST_CONTAINED"

// runContained runs a program as in a second container: it gets the password on the agent's socket,
// but has a network of its own.
func runContained(socketAddr, program string, args ...string) (string, error) {
	cmd := exec.Command(program, args...)
	cmd.Env = append(agenttest.Environ(), "FRAMEDB_ADDR="+socketAddr, envContained+"=1")
	cmd.Stdin = strings.NewReader("the bytes")
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags:  syscall.CLONE_NEWUSER | syscall.CLONE_NEWNET,
		UidMappings: []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}},
	}

	out, err := cmd.CombinedOutput()
	return string(out), err
}

// wantNoRoute expects the error of a call that cannot go through the agent.
func wantNoRoute(t *testing.T, got any) {
	t.Helper()
	agenttest.Must(t, agenttest.ContainsAll(fmt.Sprint(got), "Redis is not reachable from here", "network_mode: service:framedb"))
}

func TestCommandWithoutARouteToRedisGoesThroughTheAgent(t *testing.T) {
	t.Parallel()
	a := agenttest.Start(t)
	a.Framedb("cluster create c --node-tag node-1 --replicas 1", 0)
	a.Framedb("source map gate --cluster c --ref-count 1", 0)

	contained := func(line string) string {
		t.Helper()
		out, err := runContained(a.SocketAddr(), a.Binary, strings.Fields(line)...)
		if err != nil {
			t.Fatalf("framedb %s: %v\n%s", line, err, out)
		}
		return out
	}

	contained("object put c/x -")
	agenttest.Must(t, agenttest.ContainsAll(contained("object get c/x -"), "the bytes"))

	contained("frame put gate - --size 1x1")
	agenttest.Must(t, agenttest.ContainsAll(contained("frame list gate"), "1x1"))

	refusal, _ := runContained(a.SocketAddr(), a.Binary, "frame", "rm", "gate", "gate?1?1__1__1x1")
	wantNoRoute(t, refusal)
}

func TestGoProgramWithoutARouteToRedisGoesThroughTheAgent(t *testing.T) {
	t.Parallel()
	if os.Getenv(envContained) != "" {
		useFramesWithoutARoute(t)
		return
	}

	a := agenttest.Start(t)
	a.Framedb("cluster create c --node-tag node-1 --replicas 1", 0)
	a.Framedb("source map gate --cluster c --ref-count 2", 0)

	self, err := os.Executable()
	agenttest.Must(t, err)
	if out, err := runContained(a.SocketAddr(), self, "-test.run=^"+t.Name()+"$"); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	a.Framedb("frame list gate", 0, "3x3")
}

func useFramesWithoutARoute(t *testing.T) {
	ctx := t.Context()
	db, err := client.Open(ctx, client.Config{RetryFor: testkit.PollTimeout})
	agenttest.Must(t, err)
	defer db.Close()

	want := func(desc string, err error, got, want any) {
		t.Helper()
		if err != nil || fmt.Sprint(got) != fmt.Sprint(want) {
			t.Fatalf("%s: got %v and %v, want %v", desc, got, err, want)
		}
	}

	key := wire.NewFrameKey("gate", 1, 1, 1)
	sizes := map[string][]byte{"1x1": []byte("small"), "2x2": []byte("large")}
	mappings, err := db.PutFrame(ctx, key, sizes, frames.PutOptions{})
	want("PutFrame", err, len(mappings), 1)

	keys := []string{key.Data("2x2"), key.Data("9x9"), key.Data("1x1")}
	stored := []frames.Frame{{Key: keys[0], Data: sizes["2x2"]}, {Key: keys[1], Missing: true}, {Key: keys[2], Data: sizes["1x1"]}}
	batch, err := db.GetFramesFrom(ctx, "gate", keys)
	agenttest.Must(t, err)
	want("GetFramesFrom", nil, batch.Frames, stored)
	batch.Release()

	view, err := db.ViewFrames(ctx, "gate", keys, client.ViewOptions{})
	agenttest.Must(t, err)
	want("ViewFrames", nil, view.Frames, stored)
	view.Release()

	// The count goes from 2 up to 4, and down to 0.
	uses := []wire.Use{{Key: key.Count(), By: 1}}
	_, err = db.Retain(ctx, "gate", uses)
	agenttest.Must(t, err)
	_, err = db.TakeLease(ctx, "gate", frames.Take{Lease: "mine", For: time.Hour, Uses: uses, Add: true})
	agenttest.Must(t, err)
	left, err := db.PutBack(ctx, "gate", "mine", []wire.Decrement{{Key: key.Count(), By: 1}})
	want("PutBack", err, left, []wire.Decremented{{Key: key.Count(), Remaining: 3}})

	for range 2 {
		left, err = db.DecrBatchKeys(client.WithRequestID(ctx, "once"), "gate", []wire.Decrement{{Key: key.Count(), By: 2}})
		want("a decrement and its repetition", err, left, []wire.Decremented{{Key: key.Count(), Remaining: 1}})
	}
	left, err = db.DecrBatchKeys(ctx, "gate", []wire.Decrement{{Key: key.Count(), By: 1}})
	want("the last decrement", err, left, []wire.Decremented{{Key: key.Count(), Deleted: 2}})

	// Only StoreOnce skips a frame that was stored before.
	_, err = db.PutFrame(ctx, key, sizes, frames.PutOptions{})
	agenttest.Must(t, err)
	count, err := db.Client().ReadFrame(ctx, "gate", "", key.Count())
	want("the count of a frame that was put again", err, string(count), "2")

	once := []ingest.Frame{{Key: wire.NewFrameKey("gate", 1, 1, 2), Sizes: []ingest.Size{{Name: "3x3", Data: []byte("once")}}}}
	for _, isDuplicate := range []bool{false, true} {
		results, err := db.StoreOnce(ctx, "gate", once, frames.PutOptions{})
		want("StoreOnce", err, results, []ingest.Result{{Frame: once[0].Key.String(), Level: ingest.Level{Promise: ingest.Master}, Duplicate: isDuplicate}})
	}

	// The agent has no route for keys of the program's own.
	err = db.PushSync(ctx, "gate", map[string][]byte{"own": nil})
	want("PushSync is unavailable", nil, errors.Is(err, wire.ErrUnavailable), true)
	wantNoRoute(t, err)
	_, err = db.GetFramesFrom(ctx, "gate", []string{"own"})
	wantNoRoute(t, err)
}
