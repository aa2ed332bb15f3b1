package localconn

import (
	"errors"
	"net"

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

func control(socket *net.UnixConn, f func(fd int)) {
	if raw, err := socket.SyscallConn(); err == nil {
		raw.Control(func(fd uintptr) { f(int(fd)) })
	}
}
