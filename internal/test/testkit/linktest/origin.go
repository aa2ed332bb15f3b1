// Package linktest makes directories for links to show, and checks that nothing else has changed them.
package linktest

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"
)

// Origin is a directory that only its test may change. At the test's end, each name must be as the
// test has left it, byte for byte and with its times. It is safe for concurrent use.
type Origin struct {
	Path string
	t    testing.TB

	mu sync.Mutex
	// want describes each name below the folder that contains Path; guarded by mu.
	want map[string]string
	// clock gives each written file another time. It lies in the past, so that no scan waits for the file.
	clock time.Time // guarded by mu
}

// NewOrigin returns an empty directory below os.TempDir, which any user can read.
func NewOrigin(t testing.TB) *Origin {
	t.Helper()
	parent, err := os.MkdirTemp("", "origin")
	if err == nil {
		parent, err = filepath.EvalSymlinks(parent)
	}
	if err != nil {
		t.Fatal(err)
	}

	o := &Origin{Path: filepath.Join(parent, "files"), t: t, clock: time.Date(2025, 1, 1, 0, 0, 0, 0, time.UTC)}
	o.Change(func() error {
		if err := os.Chmod(parent, 0o755); err != nil {
			return err
		}
		return os.Mkdir(o.Path, 0o755)
	})

	t.Cleanup(func() {
		o.Change(func() error { return nil })
		os.RemoveAll(parent)
	})
	return o
}

// Change checks that nobody else has changed the origin, calls f, and notes what that has left.
// Each call reads all files, so give many changes to one.
func (o *Origin) Change(f func() error) {
	o.t.Helper()
	o.mu.Lock()
	defer o.mu.Unlock()

	if got := o.describe(); o.want != nil && !maps.Equal(got, o.want) {
		all := maps.Clone(got)
		maps.Copy(all, o.want)
		for _, name := range slices.Sorted(maps.Keys(all)) {
			if got[name] != o.want[name] {
				o.t.Errorf("the origin was changed: got %q as %q, want %q", name, got[name], o.want[name])
			}
		}
	}

	if err := f(); err != nil {
		o.t.Error(err)
	}
	o.want = o.describe()
}

func (o *Origin) describe() map[string]string {
	found := map[string]string{}

	filepath.WalkDir(filepath.Dir(o.Path), func(path string, entry fs.DirEntry, err error) error {
		info, statErr := os.Lstat(path)
		if err != nil || statErr != nil {
			return nil
		}

		var content []byte
		if entry.Type().IsRegular() {
			content, _ = os.ReadFile(path)
		}
		target, _ := os.Readlink(path)
		found[path] = fmt.Sprintf("%v %d %x %s", info.Mode(), info.ModTime().UnixNano(), sha256.Sum256(content), target)
		return nil
	})
	return found
}

// Join returns the path of a name.
func (o *Origin) Join(name string) string { return filepath.Join(o.Path, name) }

// Write creates a file with its directories, or overwrites one in place.
func (o *Origin) Write(name, text string) {
	o.t.Helper()
	o.WriteAll(map[string]string{name: text})
}

// WriteAll is like Write, for the text of each name.
func (o *Origin) WriteAll(texts map[string]string) {
	o.t.Helper()
	o.Change(func() error {
		for name, text := range texts {
			if err := o.writeLocked(o.Join(name), text); err != nil {
				return err
			}
		}
		return nil
	})
}

func (o *Origin) writeLocked(path, text string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		return err
	}

	o.clock = o.clock.Add(time.Second)
	return os.Chtimes(path, o.clock, o.clock)
}

// Remove removes a file, or a directory with its files.
func (o *Origin) Remove(name string) {
	o.t.Helper()
	o.Change(func() error { return os.RemoveAll(o.Join(name)) })
}

// Rename keeps the times of what it moves.
func (o *Origin) Rename(from, to string) {
	o.t.Helper()
	o.Change(func() error { return os.Rename(o.Join(from), o.Join(to)) })
}

// Symlink creates a symbolic link.
func (o *Origin) Symlink(name, target string) {
	o.t.Helper()
	o.Change(func() error { return os.Symlink(target, o.Join(name)) })
}

// Unmount puts another, empty directory in the origin's place, as a missing mount does. It needs no
// privileges, but for a moment the path does not exist.
func (o *Origin) Unmount() {
	o.t.Helper()
	o.Change(func() error {
		if err := os.Rename(o.Path, o.Path+".away"); err != nil {
			return err
		}
		return os.Mkdir(o.Path, 0o755)
	})
}

// Mount undoes Unmount.
func (o *Origin) Mount() {
	o.t.Helper()
	o.Change(func() error {
		if err := os.Remove(o.Path); err != nil {
			return err
		}
		return os.Rename(o.Path+".away", o.Path)
	})
}
