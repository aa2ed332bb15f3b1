package destination

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"

	"github.com/framedb/framedb/internal/test/testkit/desttest"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func copyTo(ctx context.Context, name string, r io.Reader) error {
	d, err := Find(name)
	if err != nil {
		return err
	}
	return d.Copy(ctx, r, 0o600)
}

func expectFile(t *testing.T, path, want string) {
	t.Helper()
	if got, err := os.ReadFile(path); err != nil || string(got) != want {
		t.Errorf("%s: got %q (%v), want %q", path, got, err, want)
	}
}

func failing() io.Reader {
	return io.MultiReader(strings.NewReader("half"), iotest.ErrReader(io.ErrUnexpectedEOF))
}

func TestCopyFollowsLinksAsTheKernelDoes(t *testing.T) {
	t.Chdir(t.TempDir())
	must(t, os.MkdirAll("real/deep", 0o700), os.Mkdir("real/files", 0o700), os.Symlink("real/deep", "short"))
	must(t, os.Symlink("../files/1", "short/second"), os.Symlink("short/second", "first"))

	for _, content := range []string{"created", "replaced"} {
		must(t, copyTo(t.Context(), "first", strings.NewReader(content)))
		expectFile(t, "real/files/1", content)
	}

	if err := copyTo(t.Context(), "first", failing()); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("got %v, want the reader's error", err)
	}
	expectFile(t, "real/files/1", "replaced")
	if files, _ := os.ReadDir("real/files"); len(files) != 1 {
		t.Errorf("got %v, want one file", files)
	}
}

func TestCopyKeepsADeviceAfterErrors(t *testing.T) {
	null, full := desttest.Null(t), desttest.Full(t)
	desttest.Keeps(t, null, full)

	if err := copyTo(t.Context(), null, failing()); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("got %v, want the reader's error", err)
	}
	if err := copyTo(t.Context(), full, strings.NewReader("x")); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("got %v, want ENOSPC", err)
	}
}

// cancelling is an endless reader that ends a context.
type cancelling context.CancelFunc

func (cancel cancelling) Read(p []byte) (int, error) {
	cancel()
	return len(p), nil
}

func TestCopyStopsWaitingForAPipe(t *testing.T) {
	pipe := filepath.Join(t.TempDir(), "pipe")
	must(t, syscall.Mkfifo(pipe, 0o600))
	idle, err := os.OpenFile(pipe, os.O_RDWR, 0)
	must(t, err)

	ctx, cancel := context.WithCancel(t.Context())
	if err := copyTo(ctx, pipe, cancelling(cancel)); !errors.Is(err, context.Canceled) {
		t.Errorf("with an idle reader: got %v, want it cancelled", err)
	}

	idle.Close()
	if err := copyTo(ctx, pipe, cancelling(cancel)); !errors.Is(err, context.Canceled) {
		t.Errorf("without a reader: got %v, want it cancelled", err)
	}
}

func TestCopyUsesOnlyInheritedDescriptors(t *testing.T) {
	file, err := os.Create(filepath.Join(t.TempDir(), "file"))
	must(t, err)
	defer file.Close()
	inherited, err := syscall.Dup(int(file.Fd()))
	must(t, err)
	defer syscall.Close(inherited)
	descriptors := desttest.Link(t, "/proc/self/fd") // as /dev/fd is

	file.WriteString("before ")
	err = copyTo(t.Context(), fmt.Sprintf("%s/%d", descriptors, file.Fd()), strings.NewReader("private"))
	if !errors.Is(err, syscall.EBADF) {
		t.Errorf("got %v, want EBADF", err)
	}
	must(t, copyTo(t.Context(), fmt.Sprintf("%s/%d", descriptors, inherited), strings.NewReader("inherited")))
	file.WriteString(" after")

	expectFile(t, file.Name(), "before inherited after")
}

func TestCopyAppendsToTheDescriptorOfAnotherProcess(t *testing.T) {
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	must(t, err)
	defer log.Close()
	log.WriteString("first ")

	other := exec.Command("cat")
	other.Stdout = log
	stdin, err := other.StdinPipe()
	must(t, err, other.Start())
	defer other.Wait()
	defer stdin.Close()

	link := desttest.Link(t, fmt.Sprintf("/proc/%d/fd/1", other.Process.Pid))
	must(t, copyTo(t.Context(), link, strings.NewReader("second")))
	expectFile(t, log.Name(), "first second")
}

func TestFindRefusesALoop(t *testing.T) {
	if _, err := Find(desttest.Link(t, "link")); !errors.Is(err, syscall.ELOOP) {
		t.Errorf("got %v, want ELOOP", err)
	}
}

func TestFindRefusesAForeignLinkInASharedDirectory(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root makes another user's link")
	}
	link := desttest.Link(t, "file")
	must(t, os.Lchown(link, 65534, 65534))
	_, err := Find(link)
	must(t, err, os.Chmod(filepath.Dir(link), fs.ModeSticky|0o777))

	if _, err := Find(link); !errors.Is(err, fs.ErrPermission) {
		t.Errorf("got %v, want it refused", err)
	}
}

func TestCopyMayOverlapWithAnother(t *testing.T) {
	path := t.TempDir() + "/out"
	r, w := io.Pipe()
	first := make(chan error)
	go func() { first <- copyTo(t.Context(), path, r) }()

	io.WriteString(w, "first")
	must(t, copyTo(t.Context(), path, strings.NewReader("the second")), w.Close())
	must(t, <-first)
	expectFile(t, path, "first")
}
