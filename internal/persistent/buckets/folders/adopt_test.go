package folders

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

// A marker that is a directory stands for one of another user, which root could read.
func TestFolderThatCannotBeReadIsNotCalledEmpty(t *testing.T) {
	t.Parallel()
	s := New(Config{Node: "n1", Dir: t.TempDir(), View: state.New().View})

	folder := s.FolderOf("corpus", "0123456789abcdef")
	if err := os.MkdirAll(filepath.Join(folder.path, MarkerFile), 0o700); err != nil {
		t.Fatal(err)
	}

	_, err := s.FindFolder("corpus", "")
	if !errors.Is(err, wire.ErrUnavailable) || !strings.Contains(err.Error(), "the agent's user") {
		t.Errorf("got %v, want the owner to be named", err)
	}

	got := s.FindOrphans(t.Context(), nil)[0].finding("n1")
	if strings.Contains(got.What, "MiB") || !strings.Contains(got.Remedy, "the agent's user") {
		t.Errorf("got %+v, want no size, and the owner to be named", got)
	}
}

func TestNamesInListsEachBucketOnce(t *testing.T) {
	dir := t.TempDir()
	if err := os.CopyFS(dir, fstest.MapFS{
		"a.0123456789abcdef/x": {}, "a.fedcba9876543210/x": {}, "b.0123456789abcdef/x": {}, "file.0123456789abcdef": {}, "lost+found/x": {},
	}); err != nil {
		t.Fatal(err)
	}

	if got := NamesIn(dir); !slices.Equal(got, []wire.FrameDBID{"a", "b"}) {
		t.Errorf("got %q, want a and b", got)
	}
}

func TestCommandsForADatabaseReachAPersonalAgent(t *testing.T) {
	const flag = " --addr personal"
	folder := New(Config{AddrFlag: flag}).FolderOf("corpus", "0123456789abcdef")

	for _, got := range []string{folder.RepairCommand(), folder.RebuildCommand()} {
		if !strings.HasSuffix(got, flag) {
			t.Errorf("got %q, want%s", got, flag)
		}
	}
}
