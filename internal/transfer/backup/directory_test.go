package backup_test

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/transfer/backup"
)

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// openDirectory returns a repository that makes packs, and its directory.
func openDirectory(t testing.TB) (*backup.Repository, string) {
	t.Helper()
	dir := t.TempDir()
	check(t, backup.InitDirectory(dir))

	repo, err := backup.New(backup.Target{Name: "disk", Directory: dir}, backup.Config{Packs: true})
	check(t, err)
	return repo, dir
}

// filesBelow returns the sorted paths that have a part.
func filesBelow(t testing.TB, dir, part string) (paths []string) {
	t.Helper()
	check(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() && strings.Contains(strings.TrimPrefix(path, dir), part) {
			paths = append(paths, path)
		}
		return err
	}))
	return paths
}

func TestDirectoryRoundTripsAndSharesPieces(t *testing.T) {
	t.Parallel()
	repo, _ := openDirectory(t)
	store, _ := newRedis(t)
	sizes := []int64{0, 1, 200_000}
	for _, size := range sizes {
		put(t, store, objects.Key(fmt.Sprint("o", size)), content("o", size), objects.PutOptions{})
	}

	check(t, repo.Check(t.Context()))
	mustBackUp(t, repo, store, "first")
	if again := mustBackUp(t, repo, store, "second"); again.Sent != 0 {
		t.Errorf("got %d bytes sent again, want 0", again.Sent)
	}
	_, err := repo.Backup(t.Context(), source, store, backup.Options{Name: "first"})
	wantCode(t, "a name that is taken", err, wire.CodeAlreadyExists, "name")

	to, _ := newRedis(t)
	verify(t, repo, "second")
	restore(t, repo, "second", to, backup.RestoreOptions{})
	for _, size := range sizes {
		expect(t, to, objects.Key(fmt.Sprint("o", size)), content("o", size))
	}
}

func TestDirectoryWithoutItsMarkerStaysEmpty(t *testing.T) {
	t.Parallel()
	repo, dir := openDirectory(t)
	store, _ := newRedis(t)
	for _, key := range []objects.Key{"a", "b", "c"} {
		put(t, store, key, content(string(key), 10), objects.PutOptions{})
	}

	// The disk goes away after the first object.
	away := filepath.Join(t.TempDir(), "away")
	unmount := func(backup.Progress) { _ = os.Rename(filepath.Join(dir, backup.OwnFolder), away) }
	_, err := repo.Backup(t.Context(), source, store, backup.Options{Name: "cut", Parallel: 1, Progress: unmount})
	wantCode(t, "a backup that loses its disk", err, wire.CodeUnavailable, "directory")

	_, err = repo.Backup(t.Context(), source, store, backup.Options{Name: "late"})
	wantCode(t, "a backup", err, wire.CodeUnavailable, "directory")
	_, err = repo.List(t.Context(), source)
	wantCode(t, "a listing", err, wire.CodeUnavailable, "directory")
	_, err = repo.Sweep(t.Context(), source)
	wantCode(t, "a sweep", err, wire.CodeUnavailable, "directory")

	if entries, _ := os.ReadDir(dir); len(entries) > 0 {
		t.Errorf("got %v below the mount point, want nothing", entries)
	}
}

func TestDirectorySweepDeletesOnlyItsOwnFiles(t *testing.T) {
	t.Parallel()
	repo, dir := openDirectory(t)
	store, _ := newRedis(t)
	put(t, store, "a", content("a", 10), objects.PutOptions{})
	mustBackUp(t, repo, store, "first")

	own, instance := backup.OwnFolder+"/", backup.OwnFolder+"/"+string(source)+"/"
	stays := []string{
		"notes.txt", string(source) + "/clock", string(source) + "/marks/0123456789abcdef", own + ".incoming/notes.txt",
		instance + "marks/notes.txt", instance + "runs/notes.txt", instance + "data/00/notes.txt", instance + "backups/Notes",
	}
	for _, name := range append(stays, own+".incoming/0123456789abcdef") { // a killed agent has left the last
		path, old := filepath.Join(dir, name), time.Now().Add(-48*time.Hour)
		check(t, errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte("mine"), 0o600), os.Chtimes(path, old, old)))
	}

	check(t, repo.Delete(t.Context(), source, "first"))
	for range 2 {
		_, err := repo.SweepAfter(t.Context(), source, 0, -time.Hour)
		check(t, err)
	}

	var want []string
	for _, name := range append(stays, own+".marker", instance+"clock") {
		want = append(want, filepath.Join(dir, name))
	}
	if got := filesBelow(t, dir, ""); !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
		t.Errorf("got the files\n%q\nwant\n%q", got, want)
	}
}

func TestDirectoryFollowsNoSymlinkOutOfItsFolder(t *testing.T) {
	t.Parallel()
	repo, dir := openDirectory(t)
	store, _ := newRedis(t)
	elsewhere := t.TempDir()
	check(t, os.Symlink(elsewhere, filepath.Join(dir, backup.OwnFolder, string(source))))

	_, err := repo.Backup(t.Context(), source, store, backup.Options{Name: "first"})
	if written := filesBelow(t, elsewhere, ""); err == nil || len(written) > 0 {
		t.Errorf("got %v and the files %q, want an error and none", err, written)
	}
}

func TestDirectoryWithAFolderButNoMarkerStaysEmpty(t *testing.T) {
	t.Parallel()
	repo, dir := openDirectory(t)
	store, _ := newRedis(t)
	check(t, os.Remove(filepath.Join(dir, backup.OwnFolder, ".marker")))

	_, err := repo.Backup(t.Context(), source, store, backup.Options{Name: "first"})
	wantCode(t, "a backup", err, wire.CodeUnavailable, "directory")
	if written := filesBelow(t, dir, ""); len(written) > 0 {
		t.Errorf("got the files %q, want none", written)
	}
}

func TestDirectoryKeepsTheFirstBackupOfAName(t *testing.T) {
	t.Parallel()
	repo, _ := openDirectory(t)
	store, _ := newRedis(t)
	put(t, store, "a", content("a", 10), objects.PutOptions{})
	put(t, store, "b", content("b", 10), objects.PutOptions{})

	overtake := sync.OnceFunc(func() {
		if _, err := repo.Backup(t.Context(), source, store, backup.Options{Name: "same"}); err != nil {
			t.Error(err)
		}
	})
	_, err := repo.Backup(t.Context(), source, store, backup.Options{
		Name: "same", Selection: backup.Selection{Keys: []objects.Key{"a"}}, Progress: func(backup.Progress) { overtake() },
	})
	wantCode(t, "the backup that ends later", err, wire.CodeAlreadyExists, "name")

	to, _ := newRedis(t)
	restore(t, repo, "same", to, backup.RestoreOptions{})
	expect(t, to, "b", content("b", 10))
}

func TestDirectorySweepKeepsAFileThatIsBeingWritten(t *testing.T) {
	t.Parallel()
	repo, dir := openDirectory(t)
	incoming := filepath.Join(dir, backup.OwnFolder, ".incoming", "0123456789abcdef")
	check(t, errors.Join(os.Mkdir(filepath.Dir(incoming), 0o700), os.WriteFile(incoming, []byte("of another agent"), 0o600)))

	_, err := repo.Sweep(t.Context(), source)
	check(t, err)
	if _, err := os.Stat(incoming); err != nil {
		t.Errorf("got %v, want the file", err)
	}
}
