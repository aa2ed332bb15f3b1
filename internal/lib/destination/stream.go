package destination

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/framedb/framedb/internal/lib/retry"
)

// readerPoll is how often a named pipe is checked for a reader.
const readerPoll = 20 * time.Millisecond

// descriptorDir matches the directories that list descriptors, on Linux and on macOS.
var descriptorDir = regexp.MustCompile(`^(?:/dev|(/proc/\d+)(?:/task/\d+)?)/fd$`)

// descriptor is an open file of a process.
type descriptor struct {
	number int
	isOwn  bool
}

// descriptorAt returns the descriptor that the last element of path names, or nil.
func descriptorAt(path string) *descriptor {
	dir, name := filepath.Split(path)
	number, err := strconv.Atoi(name)
	if err != nil {
		return nil
	}

	if !filepath.IsAbs(dir) {
		current, _ := os.Getwd()
		dir = current + "/" + dir
	}
	dir, _ = filepath.EvalSymlinks(dir)
	match := descriptorDir.FindStringSubmatch(dir)
	if match == nil {
		return nil
	}

	self, _ := filepath.EvalSymlinks("/proc/self")
	return &descriptor{number: number, isOwn: match[1] == "" || match[1] == self}
}

// stream copies r into a stream. The end of ctx ends the wait for a named pipe's reader.
func (d Destination) stream(ctx context.Context, r io.Reader, mode fs.FileMode) error {
	fd, err := d.open(ctx, mode)
	if err != nil {
		return &fs.PathError{Op: "open", Path: d.Path, Err: err}
	}
	f := os.NewFile(uintptr(fd), d.Path)

	stop := context.AfterFunc(ctx, func() { f.SetWriteDeadline(time.Now()) })
	defer stop()

	_, err = io.Copy(f, r)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		err = cmp.Or(ctx.Err(), err)
	}
	return cmp.Or(err, f.Close())
}

func (d Destination) open(ctx context.Context, mode fs.FileMode) (int, error) {
	if d.descriptor != nil && d.descriptor.isOwn {
		return duplicate(d.descriptor.number)
	}

	// With O_CREAT, Linux applies fs.protected_fifos, as it does for a shell's redirection.
	flags := unix.O_WRONLY | unix.O_CREAT | unix.O_NOCTTY | unix.O_CLOEXEC
	isPipe := d.info.Mode().Type() == fs.ModeNamedPipe
	if isPipe {
		flags |= unix.O_NONBLOCK // nothing could interrupt a call that blocks
	} else if d.info.Mode().IsRegular() {
		flags |= unix.O_APPEND // another process has it open
	}

	for {
		fd, err := unix.Open(d.Path, flags, uint32(mode.Perm()))
		lacksReader := isPipe && errors.Is(err, syscall.ENXIO)
		if !lacksReader && !errors.Is(err, syscall.EINTR) {
			return fd, err
		}
		if !retry.Sleep(ctx, readerPoll) {
			return -1, ctx.Err()
		}
	}
}

// duplicate shares the position of a descriptor. Opening its path would lose that, and fails for a socket.
func duplicate(fd int) (int, error) {
	flags, err := unix.FcntlInt(uintptr(fd), unix.F_GETFD, 0)
	if err != nil {
		return -1, err
	}

	// The process has not inherited this one. It may be a connection to the agent or to a database.
	if flags&unix.FD_CLOEXEC != 0 {
		return -1, syscall.EBADF
	}
	return unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0)
}
