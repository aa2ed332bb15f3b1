package atomicfile_test

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"

	"github.com/framedb/framedb/internal/lib/atomicfile"
)

// wantOnly requires that the file has the content and is alone in its directory.
func wantOnly(t *testing.T, path, content string) {
	t.Helper()
	got, err := os.ReadFile(path)
	if entries, _ := os.ReadDir(filepath.Dir(path)); err != nil || string(got) != content || len(entries) != 1 {
		t.Errorf("got %q (%v) among %v, want only %q", got, err, entries, content)
	}
}

func TestWriteReplacesFileAndStaleTempFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "password")
	if err := errors.Join(os.WriteFile(path, []byte("old"), 0o644), os.WriteFile(path+".part", []byte("a long leftover"), 0o600)); err != nil {
		t.Fatal(err)
	}
	if err := atomicfile.Write(path, []byte("new"), 0o600); err != nil {
		t.Fatal(err)
	}
	wantOnly(t, path, "new")
	if info, _ := os.Stat(path); info.Mode().Perm() != 0o600 {
		t.Errorf("the mode is %v", info.Mode())
	}
}

func TestCopyKeepsOldContentAfterError(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	if err := atomicfile.Write(path, []byte("old"), 0o600); err != nil {
		t.Fatal(err)
	}
	err := atomicfile.Copy(path, io.MultiReader(strings.NewReader("half"), iotest.ErrReader(syscall.ENOSPC)), 0o600)
	if !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("got %v, want the reader's error", err)
	}
	wantOnly(t, path, "old")
}

func TestCopyFollowsNoLink(t *testing.T) {
	path, other := filepath.Join(t.TempDir(), "file"), filepath.Join(t.TempDir(), "other")
	if err := errors.Join(os.WriteFile(other, []byte("kept"), 0o600), os.Symlink(other, path+".part")); err != nil {
		t.Fatal(err)
	}
	if err := atomicfile.Copy(path, strings.NewReader("new"), 0o600); !errors.Is(err, syscall.ELOOP) {
		t.Errorf("got %v", err)
	}
	wantOnly(t, other, "kept")
}
