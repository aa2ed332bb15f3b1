package web

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// unsentBytes returns how many bytes wait in a socket, or 0 if that is unknown. Bytes that TCP has
// sent and that are not yet acknowledged do not count, so a distant client gets more than one
// frame per round trip.
func unsentBytes(socket syscall.Conn) (n int) {
	request := uint(unix.SIOCOUTQNSD)
	if _, local := socket.(*net.UnixConn); local {
		request = unix.SIOCOUTQ
	}
	if raw, err := socket.SyscallConn(); err == nil {
		raw.Control(func(fd uintptr) {
			bytes, _ := unix.IoctlGetUint32(int(fd), request)
			n = int(bytes)
		})
	}
	return n
}
