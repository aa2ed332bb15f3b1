package datadir

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/framedb/framedb/client/wire"
)

// The agent recognizes its own files, even through symbolic links, and no others.
func TestAgentRecognizesItsOwnFiles(t *testing.T) {
	t.Parallel()
	d := &Dir{path: t.TempDir()}
	link := filepath.Join(t.TempDir(), "link")
	if err := os.Symlink(d.path, link); err != nil {
		t.Fatal(err)
	}
	for dir, want := range map[string]bool{
		d.path:                       true,
		d.path + "/in/..":            true,
		link:                         true,
		d.Join("raft"):               true,
		d.Join("raft/snapshots"):     true,
		d.Join("process"):            true,
		d.Join("storage/archive"):    true,
		d.Join("spool"):              true,
		d.Join("in"):                 false,
		d.Join("rafting"):            false,
		filepath.Dir(d.path):         false,
		filepath.Dir(d.path) + "/in": false,
	} {
		if got := d.IsAgentDir(dir); got != want {
			t.Errorf("keeps(%s) is %v", dir, got)
		}
	}
}

func TestCleanDeletesOnlyUnusedAgentDirectories(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "framedb")
	if _, err := Clean([]string{dir}, false); err != nil {
		t.Errorf("nothing is there: %v", err)
	}
	d, err := Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.MkdirAll(d.Join("raft/x"), 0o700); err != nil {
		t.Fatal(err)
	}
	foreignDir := t.TempDir()
	if err := os.WriteFile(filepath.Join(foreignDir, "thesis"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := Clean([]string{dir}, false); !errors.Is(err, wire.ErrConflict) {
		t.Errorf("an agent runs: %v", err)
	}
	d.lock.Close()
	if _, err := Clean([]string{dir, foreignDir}, false); !errors.Is(err, wire.ErrInvalidArgument) {
		t.Errorf("somebody's: %v", err)
	}
	if _, err := os.Stat(d.Join("raft/x")); err != nil {
		t.Errorf("one was refused, and another deleted: %v", err)
	}
	if _, err := Clean([]string{dir}, false); err != nil {
		t.Error(err)
	}
	if _, err := os.Stat(dir); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("it is there: %v", err)
	}
	// This is the directory of a node that has run Redis pods but no agent.
	if err := os.MkdirAll(filepath.Join(dir, "sockets"), 0o700); err != nil {
		t.Fatal(err)
	}
	if _, err := Clean([]string{dir}, false); err != nil {
		t.Error(err)
	}
}

func TestCleanKeepsBucketsUnlessAsked(t *testing.T) {
	d, err := Open(filepath.Join(t.TempDir(), "framedb"))
	if err != nil {
		t.Fatal(err)
	}
	d.lock.Close()
	for _, name := range []string{"raft/x", "bodies/corpus.01/database", "storage/older"} {
		if err := os.MkdirAll(d.Join(name), 0o700); err != nil {
			t.Fatal(err)
		}
	}

	if kept, err := Clean([]string{d.path}, false); err != nil || len(kept) != 1 {
		t.Errorf("got %v, %v; want the directory to be kept", kept, err)
	}
	for name, want := range map[string]bool{"raft": false, "bodies/corpus.01/database": true, "storage/older": true} {
		if _, err := os.Stat(d.Join(name)); (err == nil) != want {
			t.Errorf("%s: got %v, want it to exist: %v", name, err, want)
		}
	}

	if kept, err := Clean([]string{d.path}, true); err != nil || len(kept) != 0 {
		t.Errorf("got %v, %v; want nothing to be kept", kept, err)
	}
	if _, err := os.Stat(d.path); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("got %v, want the directory to be gone", err)
	}
}

func TestCleanKeepsBucketsInAnyPart(t *testing.T) {
	const folder = "corpus.0123456789abcdef"
	for name, want := range map[string]bool{
		"storage/rows": true, "bodies/" + folder: true, "disk2/buckets/" + folder: true, folder: true,
		"bodies": false, "cache/" + folder: false, "disk2/buckets": false,
	} {
		d, err := Open(filepath.Join(t.TempDir(), "framedb"))
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(d.Close(false), os.MkdirAll(d.Join(name), 0o700)); err != nil {
			t.Fatal(err)
		}

		kept, err := Clean([]string{d.path}, false)
		if _, missing := os.Stat(d.Join(name)); err != nil || (missing == nil) != want || (len(kept) == 1) != want {
			t.Errorf("%s: got %v, %v and %v; want it to be kept: %v", name, kept, err, missing, want)
		}
	}
}

// A dev agent removes its temporary directory when it stops.
func TestCloseKeepsTheFolderOfAnotherAgent(t *testing.T) {
	const adopted, own = "bodies/corpus.0123456789abcdef", "bodies/own.0123456789abcdef"
	d, err := Open(filepath.Join(t.TempDir(), "framedb"))
	if err != nil {
		t.Fatal(err)
	}

	description := `{"claim": {"turn": 2, "deployment": "second", "node": "n1"}}`
	err = errors.Join(os.MkdirAll(d.Join(adopted), 0o700), os.MkdirAll(d.Join(own), 0o700), os.Mkdir(d.Join(RaftDir), 0o700),
		os.WriteFile(d.Join(adopted+"/bucket.json"), []byte(description), 0o600), d.Close(true))
	if err != nil {
		t.Fatal(err)
	}

	for name, want := range map[string]bool{adopted + "/bucket.json": true, own: false, RaftDir: false} {
		if _, err := os.Stat(d.Join(name)); (err == nil) != want {
			t.Errorf("%s: got %v, want it to exist: %v", name, err, want)
		}
	}
}
