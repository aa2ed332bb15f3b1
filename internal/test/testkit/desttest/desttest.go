// Package desttest makes the kinds of destinations that a command may be given.
//
// Each lies in a temporary directory. Never name one in /dev: as root, faulty code would replace it.
package desttest

import (
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// Null returns a device that discards what it gets. It skips the test without root.
func Null(t testing.TB) string { return device(t, "null", 1<<8|3) }

// Full returns a device on which each write fails. It skips the test without root.
func Full(t testing.TB) string { return device(t, "full", 1<<8|7) }

func device(t testing.TB, name string, number int) string {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("only root makes devices")
	}

	path := filepath.Join(t.TempDir(), name)
	must(t, syscall.Mknod(path, syscall.S_IFCHR|0o666, number))
	return path
}

// Pipe returns a named pipe with a reader. Call received after the writer has ended.
func Pipe(t testing.TB) (path string, received func() []byte) {
	t.Helper()
	path = filepath.Join(t.TempDir(), "pipe")
	must(t, syscall.Mkfifo(path, 0o600))

	// Holding both ends lets the reader end whatever the writer does.
	both, err := os.OpenFile(path, os.O_RDWR, 0)
	must(t, err)
	t.Cleanup(func() { both.Close() })
	reader, err := os.Open(path)
	must(t, err)

	all := make(chan []byte, 1)
	go func() {
		defer reader.Close()
		data, _ := io.ReadAll(reader)
		all <- data
	}()
	return path, func() []byte {
		both.Close()
		return <-all
	}
}

// Link returns a symbolic link to target.
func Link(t testing.TB, target string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "link")
	must(t, os.Symlink(target, path))
	return path
}

// Stdout returns a link that works as /dev/stdout does.
func Stdout(t testing.TB) string { return Link(t, "/proc/self/fd/1") }

// Keeps fails the test if, at its end, any of the paths is not the file, link or device that it is now.
func Keeps(t testing.TB, paths ...string) {
	t.Helper()
	for _, path := range paths {
		before := lstat(t, path)
		t.Cleanup(func() {
			if after := lstat(t, path); !os.SameFile(before, after) || after.Mode() != before.Mode() {
				t.Errorf("%s: got a file with mode %v, want the former one with %v", path, after.Mode(), before.Mode())
			}
		})
	}
}

func lstat(t testing.TB, path string) fs.FileInfo {
	t.Helper()
	info, err := os.Lstat(path)
	must(t, err)
	return info
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
