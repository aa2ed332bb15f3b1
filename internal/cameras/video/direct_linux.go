package video

import (
	"cmp"
	"fmt"
	"os"
	"slices"

	"golang.org/x/sys/unix"
)

// maxSpans is the most that one process_vm_readv takes.
const maxSpans = 1024

// newHeadPipe returns a pipe that holds one write: with O_DIRECT each takes a page, and it has one.
//
// Errors: errNoDirectRead.
func newHeadPipe() (r, w *os.File, err error) {
	var ends [2]int
	if err := unix.Pipe2(ends[:], unix.O_DIRECT|unix.O_CLOEXEC); err != nil {
		return nil, nil, fmt.Errorf("%w: pipe2: %v", errNoDirectRead, err)
	}

	_ = unix.SetNonblock(ends[0], true) // a blocking read only takes a thread
	r, w = os.NewFile(uintptr(ends[0]), "heads"), os.NewFile(uintptr(ends[1]), "heads")

	if size, _ := unix.FcntlInt(uintptr(ends[1]), unix.F_SETPIPE_SZ, os.Getpagesize()); size != os.Getpagesize() {
		closeAll([]*os.File{r, w})
		return nil, nil, fmt.Errorf("%w: the system gives no pipe of one page", errNoDirectRead)
	}
	return r, w, nil
}

// widePipe is the number of pages of a pipe of heads that does not hold ffmpeg back.
const widePipe = 64

// resizeHeadPipe makes a pipe hold many writes, or one again. That fails while it has more than one.
func resizeHeadPipe(pipe *os.File, wide bool) (isResized bool) {
	want := os.Getpagesize()
	if wide {
		want *= widePipe
	}

	conn, err := pipe.SyscallConn()
	if err != nil {
		return false
	}

	var got int
	_ = conn.Control(func(fd uintptr) { got, _ = unix.FcntlInt(fd, unix.F_SETPIPE_SZ, want) }) // got tells of both errors
	return got == want
}

// unreadBytes returns the number of bytes in a pipe.
func unreadBytes(pipe *os.File) (int, error) {
	conn, err := pipe.SyscallConn()
	if err != nil {
		return 0, err
	}

	var n uint32
	closed := conn.Control(func(fd uintptr) { n, err = unix.IoctlGetUint32(int(fd), unix.TIOCINQ) })
	return int(n), cmp.Or(closed, os.NewSyscallError("ioctl", err))
}

// readMemory fills to with spans of a process's memory. Their lengths must add up to its own.
func readMemory(pid int, to []byte, from []span) error {
	for spans := range slices.Chunk(from, maxSpans) {
		remote := make([]unix.RemoteIovec, len(spans))
		length := 0
		for i, s := range spans {
			remote[i] = unix.RemoteIovec{Base: uintptr(s.address), Len: s.length}
			length += s.length
		}

		local := unix.Iovec{Base: &to[0]}
		local.SetLen(min(length, len(to)))
		n, err := unix.ProcessVMReadv(pid, []unix.Iovec{local}, remote, 0)
		if err != nil {
			return os.NewSyscallError("process_vm_readv", err)
		}
		if n != length {
			return fmt.Errorf("process_vm_readv copied %d of %d bytes", n, length)
		}
		to = to[n:]
	}
	return nil
}
