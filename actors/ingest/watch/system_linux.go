package watch

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

// writerOf reports whether a process has the file open for writing. It takes and releases
// a read lease, which the kernel refuses in that case. The result is unknown if the file
// system has no leases, or if another user owns the file and this process lacks CAP_LEASE.
func writerOf(path string) writer {
	fd, err := unix.Open(path, unix.O_RDONLY|unix.O_NONBLOCK|unix.O_CLOEXEC|unix.O_NOFOLLOW, 0)
	if err != nil {
		return writerUnknown
	}
	defer unix.Close(fd)
	switch _, err = unix.FcntlInt(uintptr(fd), unix.F_SETLEASE, unix.F_RDLCK); err {
	case nil:
		unix.FcntlInt(uintptr(fd), unix.F_SETLEASE, unix.F_UNLCK)
		return writerNone
	case unix.EAGAIN:
		return writerOpen
	}
	return writerUnknown
}

// inotify implements events on Linux.
type inotify struct {
	file *os.File
	fd   int // of file
	wake chan struct{}
	done chan struct{} // closed when read returns

	mu    sync.Mutex
	dirs  map[int32]string // guarded by mu: names by watch
	names map[string]event // guarded by mu: not taken yet
	lost  bool             // guarded by mu

	guards  map[int32]string // guarded by mu: file names by watch
	kept    []int            // guarded by mu: watches on files that are not deleted, oldest first
	written []string         // guarded by mu: guarded files that were written
}

const watched = unix.IN_CREATE | unix.IN_MODIFY | unix.IN_CLOSE_WRITE | unix.IN_MOVED_TO | unix.IN_MOVED_FROM | unix.IN_DELETE |
	unix.IN_DELETE_SELF | unix.IN_MOVE_SELF | unix.IN_ONLYDIR

// openEvents creates an inotify instance. It returns nil if that fails, for example at the
// system's limit of instances.
func openEvents() events {
	fd, err := unix.InotifyInit1(unix.IN_CLOEXEC | unix.IN_NONBLOCK)
	if err != nil {
		return nil
	}
	n := &inotify{
		fd: fd, file: os.NewFile(uintptr(fd), "inotify"), wake: make(chan struct{}, 1), done: make(chan struct{}),
		dirs: map[int32]string{}, names: map[string]event{}, guards: map[int32]string{},
	}
	go n.read()
	return n
}

func (in *inotify) add(path, name string) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	wd, err := unix.InotifyAddWatch(in.fd, path, watched)
	if err != nil {
		return false
	}
	in.dirs[int32(wd)] = name
	return true
}

func (in *inotify) changed() <-chan struct{} { return in.wake }

func (in *inotify) take() (names map[string]event, lost bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	names, lost = in.names, in.lost
	in.names, in.lost = map[string]event{}, false
	return names, lost
}

func (in *inotify) close() {
	in.file.Close()
	<-in.done
}

func (in *inotify) read() {
	defer close(in.done)
	buf := make([]byte, 64<<10)
	for {
		got, err := in.file.Read(buf)
		if err != nil {
			return
		}
		if !in.recordEvents(buf[:got]) {
			continue
		}
		select {
		case in.wake <- struct{}{}:
		default:
		}
	}
}

// maxNames bounds the pending events. Beyond it, the directory is listed instead.
const maxNames = 100_000

// recordEvents records the events in b. Each event has four integers in native byte order (watch,
// mask, cookie, name length) and a name. recordEvents reports whether there was any event other
// than a write.
func (in *inotify) recordEvents(b []byte) (wake bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	for len(b) >= unix.SizeofInotifyEvent {
		wd, mask := int32(binary.NativeEndian.Uint32(b)), binary.NativeEndian.Uint32(b[4:])
		end := unix.SizeofInotifyEvent + int(binary.NativeEndian.Uint32(b[12:]))
		name := strings.TrimRight(string(b[unix.SizeofInotifyEvent:end]), "\x00")
		b = b[end:]
		wake = wake || mask != unix.IN_MODIFY
		dir, known := in.dirs[wd]
		switch {
		case mask&unix.IN_IGNORED != 0:
			delete(in.dirs, wd)
			delete(in.guards, wd)
		case in.guards[wd] != "" && mask&unix.IN_MODIFY != 0:
			in.written = append(in.written, in.guards[wd])
		case mask&unix.IN_Q_OVERFLOW != 0 || name == "" || len(in.names) > maxNames:
			in.lost = true
		case known:
			in.names[filepath.Join(dir, name)] = eventOf(mask)
		}
	}
	return wake
}

func eventOf(mask uint32) event {
	switch {
	case mask&(unix.IN_CLOSE_WRITE|unix.IN_MOVED_TO) != 0:
		return eventClosed
	case mask&unix.IN_MODIFY != 0:
		return eventWritten
	}
	return eventOther
}

// endsWithWrite reports whether the last change of a file was a write. Setting the
// modification time causes the same event as a write, but no close follows it.
func endsWithWrite(info os.FileInfo) bool {
	s, ok := info.Sys().(*syscall.Stat_t)
	return ok && s.Mtim == s.Ctim
}
