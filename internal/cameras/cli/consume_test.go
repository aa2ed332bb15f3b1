package cli

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit/desttest"
)

func TestConsumeDirIgnoresPathsInFields(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ id, format, want string }{
		{"cam:1@a-7", "jpeg", "cam:1@a-7.jpg"},
		{"cam-7", "yuv420p", "cam-7.yuv420p"},
		{"cam-7", "", "cam-7.bin"},
		{"cam-7", "/../../notes.txt", "cam-7.bin"},
		{"cam-7", "image/png", "cam-7.bin"},
		{"cam-7", strings.Repeat("x", 300), "cam-7.bin"},
		{"../notes", "txt", "..%2Fnotes.txt"},
	} {
		parent := t.TempDir()
		dir := filepath.Join(parent, "rec")
		if err := os.Mkdir(dir, 0o777); err != nil {
			t.Fatal(err)
		}
		s := command.Session{App: &command.App{}, Out: io.Discard}
		err := keepFrame(&s, dir, &client.Frame{ConsumedFrame: wire.ConsumedFrame{ID: c.id, Format: c.format}, Data: []byte("data")})
		data, _ := os.ReadFile(filepath.Join(dir, c.want))
		if outside, _ := os.ReadDir(parent); err != nil || string(data) != "data" || len(outside) != 1 {
			t.Errorf("%+v: got %q, %v; the parent directory has %v", c, data, err, outside)
		}
	}
}

func TestOutputEscapesTextFromPrograms(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	s := command.Session{App: &command.App{}, Out: &out}
	groupTable(&s, wire.GroupList{Groups: []wire.Group{{
		Name: "g", Consumers: []wire.GroupConsumer{{ID: "a", Client: "K\u00e4fer\x1b[2J\nforged\trow"}}, Sources: []wire.GroupSource{{Source: "cam", Consumer: "a"}},
	}}}, wire.GroupList{}, time.Second)
	if err := describe(&s, &client.Frame{ConsumedFrame: wire.ConsumedFrame{Meta: []byte("\"\u009b2J\x7f\"")}}); err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	if len(lines) != 3 || !strings.Contains(lines[1], `Käfer\x1b[2J\nforged\trow`) || !strings.Contains(lines[2], `"\u009b2J\u007f"`) {
		t.Errorf("got %q", lines)
	}
}

func TestConsumeDirKeepsAPipe(t *testing.T) {
	t.Parallel()
	pipe, _ := desttest.Pipe(t)
	dir := filepath.Dir(pipe)
	if err := os.Rename(pipe, dir+"/cam-7.bin"); err != nil {
		t.Fatal(err)
	}
	desttest.Keeps(t, dir+"/cam-7.bin")

	s := command.Session{App: &command.App{}, Out: io.Discard}
	if err := keepFrame(&s, dir, &client.Frame{ConsumedFrame: wire.ConsumedFrame{ID: "cam-7"}}); err == nil {
		t.Error("got no error, want the pipe refused")
	}
}
