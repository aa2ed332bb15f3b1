package localconn

import (
	"errors"
	"io"
	"net"
	"os"

	"golang.org/x/sys/unix"
)

// IsSupported is true on the systems that have local connections. Others use HTTP.
const IsSupported = true

func isTooManyReferences(err error) bool { return errors.Is(err, unix.ETOOMANYREFS) }

// isReset reports whether the peer has closed the connection before it had read all bytes.
func isReset(err error) bool { return errors.Is(err, unix.ECONNRESET) }

// unreadByPeer returns the memory that the written bytes take until the peer reads them, or 0 if that is unknown.
func unreadByPeer(socket *net.UnixConn) (n int) {
	control(socket, func(fd int) { n, _ = unix.IoctlGetInt(fd, unix.SIOCOUTQ) })
	return n
}

// hasHungUp reports whether the peer will write no more.
func hasHungUp(socket *net.UnixConn) (hungUp bool) {
	control(socket, func(fd int) {
		events := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}
		for {
			n, err := unix.Poll(events, 0)
			if err != unix.EINTR {
				hungUp = n != 0
				return
			}
		}
	})
	return hungUp
}

// readCached reads those bytes from offset on that the page cache has. It returns 0 if it would have to wait,
// and after any error, which an ordinary read then meets.
func readCached(r io.ReaderAt, p []byte, offset int64) int {
	file, isFile := r.(*os.File)
	if !isFile {
		return 0
	}

	n, _ := unix.Preadv2(int(file.Fd()), [][]byte{p}, offset, unix.RWF_NOWAIT)
	return max(n, 0)
}

func control(socket *net.UnixConn, f func(fd int)) {
	if raw, err := socket.SyscallConn(); err == nil {
		raw.Control(func(fd uintptr) { f(int(fd)) })
	}
}
