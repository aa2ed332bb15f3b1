package sources

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"image"
	"image/png"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/clitest"
	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/wire"
)

func TestRemoteFramesGoThroughAgent(t *testing.T) {
	t.Parallel()
	f := newFakeAPI(t)
	dir := t.TempDir()
	var b bytes.Buffer
	if err := png.Encode(&b, image.NewGray(image.Rect(0, 0, 8, 4))); err != nil {
		t.Fatal(err)
	}
	a, raw := filepath.Join(dir, "a.png"), filepath.Join(dir, "raw.bin")
	for name, data := range map[string]string{a: b.String(), raw: "raw"} {
		if err := os.WriteFile(name, []byte(data), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, path := range []string{"7/8x4", "8/8x4", "7/2x2"} {
		f.Answer("PUT /v1/frames/cam-1/cam-1?0?0__"+path, wire.PutFrame{})
	}
	o := clitest.Fixture{API: f}.Run(t, "frame", "put", "cam-1", a, a, "--frame", "7")
	want := "PUT /v1/frames/cam-1/cam-1%3F0%3F0__7/8x4?count=2&node_tag=node-1 " + strings.TrimSpace(b.String())
	if calls := f.CallsWith("PUT"); o.Code != 0 || len(calls) != 2 || calls[0] != want || !strings.Contains(o.Stdout, "ref__cam-1?0?0__8") {
		t.Errorf("exit %d: %s%s %d calls", o.Code, o.Stdout, o.Stderr, len(f.CallsWith("PUT")))
	}
	o = clitest.Fixture{API: f}.Run(t, "frame", "put", "cam-1", raw, "--frame", "7", "--size", "2x2", "--count", "5")
	if calls := f.CallsWith("PUT"); o.Code != 0 || calls[2] != "PUT /v1/frames/cam-1/cam-1%3F0%3F0__7/2x2?count=5&node_tag=node-1 raw" {
		t.Errorf("exit %d: %s %v", o.Code, o.Stderr, calls[2:])
	}
	for args, code := range map[string]int{
		"--count 0":                command.ExitUsage,
		"--size 1x1,2x2,3x3":       command.ExitUsage,
		"--together --size 1x1":    0,
		"":                         command.ExitUsage, // raw has no size
		"--node-tag x --size 1x1":  command.ExitNotFound,
		"--size 9x9 --frame 1":     command.ExitNotFound, // the fake does not know it
		"--together --size 1x1 -h": 0,
	} {
		if o := (clitest.Fixture{API: f}).Run(t, append([]string{"frame", "put", "cam-1", raw}, strings.Fields(args)...)...); args != "--together --size 1x1" && o.Code != code {
			t.Errorf("%q: exit %d, want %d: %s", args, o.Code, code, o.Stderr)
		}
	}
	if o := (clitest.Fixture{API: f}).Run(t, "frame", "put", "cam-1", raw, a, "--together", "--size", "1x1,2x2"); o.Code != command.ExitUsage || !strings.Contains(o.Stderr, "direct access") {
		t.Errorf("several sizes through the agent: exit %d: %s", o.Code, o.Stderr)
	}
}

// A mapping without sizes covers all sizes, so there is no warning.
func TestFramePutWarnsAboutOtherSizes(t *testing.T) {
	for sizes, noted := range map[string]bool{"": false, "8x8": false, "4x4": true} {
		var stderr bytes.Buffer
		cmd := &cobra.Command{}
		cmd.SetErr(&stderr)
		noteOtherSizes(&command.Session{App: &command.App{}, Cmd: cmd}, []putOutput{{Keys: []string{"cam-1?0?0__1__8x8"}}}, strings.Fields(sizes))
		if got := stderr.String(); strings.Contains(got, "8x8 is not among the mapping's sizes") != noted {
			t.Errorf("of sizes %q: %q", sizes, got)
		}
	}
}

func TestFrameIsNotWrittenToTerminal(t *testing.T) {
	t.Parallel()
	f := newFakeAPI(t)
	f.On("GET /v1/frames/cam-1/k", func(w http.ResponseWriter, _ *http.Request) { w.Write([]byte{0xff, 0xd8}) })
	if o := (clitest.Fixture{API: f, Terminal: true}).Run(t, "frame", "get", "cam-1", "k"); o.Code != command.ExitUsage || o.Stdout != "" {
		t.Errorf("exit %d: %q", o.Code, o.Stdout)
	}
	file := filepath.Join(t.TempDir(), "x")
	o := clitest.Fixture{API: f, Terminal: true}.Run(t, "frame", "get", "cam-1", "k", "--out", file)
	if data, err := os.ReadFile(file); o.Code != 0 || err != nil || !bytes.Equal(data, []byte{0xff, 0xd8}) {
		t.Errorf("exit %d: %s, %v", o.Code, o.Stderr, err)
	}
	if o := (clitest.Fixture{API: f}).Run(t, "frame", "get", "cam-1", "gone"); o.Code != command.ExitNotFound {
		t.Errorf("a key that is not there: exit %d", o.Code)
	}
}

func TestListingPagesAndSorts(t *testing.T) {
	t.Parallel()
	f := newFakeAPI(t)
	f.On("GET /v1/frames/cam-1", func(w http.ResponseWriter, r *http.Request) {
		page := wire.FramePage{Frames: []wire.FrameInfo{{Frame: "cam-1?0?0__10"}, {Frame: "cam-1?0?0__2"}}, Next: "x"}
		if r.URL.Query().Get("cursor") == "x" {
			page = wire.FramePage{Frames: []wire.FrameInfo{{Frame: "cam-1?0?0__2"}, {Frame: "cam-1?0?0__1"}}}
		}
		json.NewEncoder(w).Encode(page)
	})
	o := clitest.Fixture{API: f}.Run(t, "frame", "ls", "cam-1", "-o", "json")
	var frames []wire.FrameInfo
	if err := json.Unmarshal([]byte(o.Stdout), &frames); err != nil {
		t.Fatal(err)
	}
	if len(frames) != 3 || frames[0].Frame != "cam-1?0?0__1" || frames[2].Frame != "cam-1?0?0__10" {
		t.Errorf("%+v", frames)
	}
	if o := (clitest.Fixture{API: f}).Run(t, "frame", "ls", "cam-1", "--limit", "2"); !strings.Contains(o.Stderr, "the list is truncated") {
		t.Errorf("a cut list does not say so: %s", o.Stderr)
	}
}

func TestFrameListFailsAtItsDefaultLimit(t *testing.T) {
	t.Parallel()
	f := newFakeAPI(t)
	f.On("GET /v1/frames/cam-1", func(w http.ResponseWriter, r *http.Request) {
		var page wire.FramePage
		for n := range 1001 {
			page.Frames = append(page.Frames, wire.FrameInfo{Frame: fmt.Sprint("cam-1?0?0__", n)})
		}
		json.NewEncoder(w).Encode(page)
	})

	if o := (clitest.Fixture{API: f}).Run(t, "frame", "ls", "cam-1"); o.Code != 1 || !strings.Contains(o.Stderr, "the list is truncated") {
		t.Errorf("got %d and %q, want a failure for a truncated list", o.Code, o.Stderr)
	}
}

func TestDecrementIncludesSizes(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		mapping, flags string
		want           string
	}{
		"named":         {`{"sizes":["9x9"]}`, "8x8,4x4", `["8x8","4x4"]`},
		"the mapping's": {`{"sizes":["9x9"]}`, "", `["9x9"]`},
		"all":           {`{}`, "", `[]`},
	} {
		f := newFakeAPI(t)
		route := clitest.Routes("node-1")
		route.Routes[0].Metadata = json.RawMessage(c.mapping)
		f.Answer("GET /v1/sources/cam-1", route)
		f.Answer("POST /v1/frames/cam-1/decr", map[string]any{"results": []wire.Decremented{{Key: "k", Deleted: 1}}})
		o := clitest.Fixture{API: f}.Run(t, "frame", "decr", "cam-1", "k", "--sizes", c.flags)
		if calls := f.CallsWith("POST"); o.Code != 0 || len(calls) != 1 || !strings.Contains(calls[0], `"sizes":`+c.want) {
			t.Errorf("%s: exit %d: %s, %v", name, o.Code, o.Stderr, calls)
		}
	}
}

// fakeFrameStore is a store with some keys. It replaces the agent, which cannot delete keys.
type fakeFrameStore struct {
	frameStore
	has map[string]bool
}

func (f fakeFrameStore) remove(_ context.Context, key string) (bool, error) {
	if key == "broken" {
		return false, wire.Errorf(wire.CodeUnavailable, "no Redis")
	}
	return f.has[key], nil
}

func TestRemoveReportsMissingKeys(t *testing.T) {
	t.Parallel()
	store := fakeFrameStore{has: map[string]bool{"a": true, "c": true}}
	gone, missing, err := removeKeys(t.Context(), store, []string{"a", "b", "c", "broken", "d"})
	if strings.Join(gone, "") != "ac" || strings.Join(missing, "") != "b" || !errors.Is(err, wire.ErrUnavailable) {
		t.Errorf("gone %v, missing %v, %v", gone, missing, err)
	}
}

// onePage is a store whose listing exceeds its limit, as a scan of Redis does.
type onePage struct {
	frameStore
	frames []wire.FrameInfo
}

func (p onePage) list(context.Context, string, int) ([]wire.FrameInfo, string, error) {
	return p.frames, "", nil
}

func TestFrameListKeepsItsLimit(t *testing.T) {
	t.Parallel()
	store := onePage{frames: []wire.FrameInfo{{Frame: "a?1?1__10"}, {Frame: "a?1?1__9"}}}

	got, more, err := listFrames(t.Context(), store, 1)
	if err != nil || !more || len(got) != 1 || got[0].Frame != "a?1?1__9" {
		t.Errorf("got %v, more %v and the error %v, want only frame 9, and more", got, more, err)
	}
}
