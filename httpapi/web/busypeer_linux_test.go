package web

import (
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/framedb/framedb/internal/test/testkit"
)

// With data in flight the kernel sends no keepalives, and would go on for a quarter of an hour.
func TestBusyPeerIsCutIfItsMachineIsGone(t *testing.T) {
	testkit.Slow(t)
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
	testkit.Deafen(t, peer)
	_, err = conn.Write([]byte("item"))
	must(err)

	conn.SetReadDeadline(time.Now().Add(testkit.PollTimeout))
	if _, err := conn.Read(make([]byte, 1)); err == nil || err.(net.Error).Timeout() {
		t.Errorf("got %v, want the end of the connection", err)
	}
}
