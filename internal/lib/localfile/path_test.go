//go:build unix

package localfile

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestLeftoversAreOnlyFoldersThatNobodyHolds(t *testing.T) {
	temporary, elsewhere := t.TempDir(), t.TempDir()
	t.Setenv("TMPDIR", temporary)
	os.WriteFile(filepath.Join(elsewhere, "precious"), nil, 0o600)
	os.Symlink(elsewhere, filepath.Join(temporary, folderPrefix+"link"))

	var paths [2]*Path
	for i := range paths {
		var err error
		if paths[i], err = NewPath("a"); err != nil {
			t.Fatal(err)
		}
		defer paths[i].Remove()
		paths[i].Write(strings.NewReader("bytes"), 5)
	}
	paths[1].lock.Close() // as the death of its process does

	RemoveLeftovers()
	for path, want := range map[string]bool{paths[0].Name: true, filepath.Dir(paths[1].Name): false, filepath.Join(elsewhere, "precious"): true} {
		if _, err := os.Stat(path); (err == nil) != want {
			t.Errorf("%s: got %v, want it to exist: %v", path, err, want)
		}
	}
}

func FuzzFileNameStaysInItsFolder(f *testing.F) {
	for _, seed := range []string{"videos/a.mp4", "a/", "..", `a\..\b`, "%d*[é].tar.gz", "\x00\xff"} {
		f.Add(seed)
	}

	f.Fuzz(func(t *testing.T, key string) {
		name := fileName(key)
		if filepath.Dir(filepath.Join("folder", name)) != "folder" || strings.ContainsAny(name, "\\%*?[:\x00") || len(name) > max(len(key), len("object")) {
			t.Errorf("got the name %q for the key %q", name, key)
		}
	})
}
