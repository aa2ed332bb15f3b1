package web

import (
	"net"
	"net/http"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/framedb/framedb/internal/testkit/polltest"
	"github.com/framedb/framedb/internal/testkit/tiertest"
)

// vanish makes a socket drop all packets, as if its machine were gone.
func vanish(c *net.TCPConn) (err error) {
	raw, err := c.SyscallConn()
	if err != nil {
		return err
	}

	drop := unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}}
	raw.Control(func(fd uintptr) {
		err = unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &drop)
	})
	return err
}

// With data in flight the kernel sends no keepalives, and would go on for a quarter of an hour.
func TestBusyPeerIsCutIfItsMachineIsGone(t *testing.T) {
	tiertest.Slow(t)
	t.Parallel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}

	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(err)
	defer listener.Close()
	peer, err := net.Dial("tcp", listener.Addr().String())
	must(err)
	defer peer.Close()
	conn, err := listener.Accept()
	must(err)
	defer conn.Close()

	defer WatchBusyPeer(new(http.Request).WithContext(WithConn(t.Context(), conn)))()
	must(vanish(peer.(*net.TCPConn)))
	_, err = conn.Write([]byte("item"))
	must(err)

	conn.SetReadDeadline(time.Now().Add(polltest.Timeout))
	if _, err := conn.Read(make([]byte, 1)); err == nil || err.(net.Error).Timeout() {
		t.Errorf("got %v, want the end of the connection", err)
	}
}
