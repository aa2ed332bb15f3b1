package testkit

import (
	"net"
	"testing"

	"golang.org/x/sys/unix"
)

// Deafen makes one end of a TCP connection drop all packets, as if one of the two machines were gone.
func Deafen(t testing.TB, c net.Conn) {
	t.Helper()
	raw, err := c.(*net.TCPConn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}

	drop := unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}}
	raw.Control(func(fd uintptr) {
		err = unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &drop)
	})
	if err != nil {
		t.Fatal(err)
	}
}
