package frames

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// addFile renames a file into a watched directory.
func addFile(t *testing.T, dir, name, content string) {
	t.Helper()
	path := filepath.Join(dir, name)
	err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path+".part", []byte(content), 0o600), os.Rename(path+".part", path))
	if err != nil {
		t.Fatal(err)
	}
}

// awaitFewFiles waits until a directory has at most n files that are not hidden.
func awaitFewFiles(t *testing.T, dir string, n int) {
	t.Helper()
	testkit.Eventually(t, func() error {
		if left, _ := filepath.Glob(filepath.Join(dir, "[^.]*")); len(left) > n {
			return fmt.Errorf("got %d files, want at most %d", len(left), n)
		}
		return nil
	})
}

func watchAsData(t *testing.T, a *agenttest.Agent, dir string) {
	t.Helper()
	a.Framedb(fmt.Sprintf("ingestion set inbox --target files --format data --directory-subfolders --directory %s --directory-node %s",
		dir, nodeOf(t, a.Client())), 0, "as data")
}

func TestDataIngestionStoresEachFileOnceThroughKills(t *testing.T) {
	t.Parallel()
	const files = 200
	a := agenttest.Start(t, "FRAMEDB_MARIADBD=/nonexistent/mariadbd")
	a.Framedb("bucket create files", 0)

	dir := t.TempDir()
	contentOf := func(n int) string { return strings.Repeat(fmt.Sprintln(n), 1+n%20*4000) }
	for n := range files {
		addFile(t, dir, fmt.Sprintf("day/%d.txt", n), contentOf(n))
	}

	watchAsData(t, a, dir)
	for _, left := range []int{files - 1, files / 2} {
		awaitFewFiles(t, dir+"/day", left)
		a.Kill()
		a.StartReady()
	}
	awaitFewFiles(t, dir+"/day", 0)

	for n := range files {
		_, got, err := a.Request(http.MethodGet, fmt.Sprintf("/v1/framedbs/files/objects/day/%d.txt", n), nil, nil)
		if string(got) != contentOf(n) {
			t.Fatalf("file %d: got %.200q and %v, want its content", n, got, err)
		}
	}
	if listed, _ := a.Execute(t.Context(), "object", "ls", "files/day/"); strings.Count(listed, ".txt") != files {
		t.Errorf("got %s, want %d objects", listed, files)
	}
}

func TestDataIngestionWaitsForAFullBucket(t *testing.T) {
	t.Parallel()
	dir, origin := t.TempDir(), t.TempDir()
	a := agenttest.Start(t, "FRAMEDB_MARIADBD=/nonexistent/mariadbd", "FRAMEDB_ORIGINS="+origin)
	a.Framedb("bucket create files --size 2Mi", 0)
	addFile(t, origin, "old.txt", "linked")
	a.Framedb("bucket link files/photos/ "+origin, 0)

	addFile(t, dir, "clips/large.mp4", strings.Repeat("v", 3<<20))
	addFile(t, dir, "photos/new.txt", "below a link")
	addFile(t, dir, "small.txt", "small")
	watchAsData(t, a, dir)

	a.AwaitStatus(6, "clips/large.mp4", "bucket files is full")
	a.AwaitOutput("object get files/small.txt", 0, "small")
	if _, err := os.Stat(dir + "/bad/photos/new.txt"); err != nil {
		t.Errorf("got %v, want the file below the link in bad", err)
	}

	a.Framedb("bucket update files --size none", 0)
	awaitFewFiles(t, dir+"/clips", 0)
	a.Framedb("object ls files/clips/", 0, "large.mp4")
	a.Framedb("export", 0, "format: data")
}
