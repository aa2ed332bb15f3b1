package frames

import (
	"net"
	"net/http"
	"path/filepath"
	"testing"
	"time"

	"github.com/framedb/framedb/internal/memory/sharedmem"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// The agent has 256 file descriptors, and programs open twice as many connections.
func TestSharedMemoryConnectionsAreBounded(t *testing.T) {
	t.Parallel()
	p := agenttest.New(t)
	p.Prefix = []string{"sh", "-c", `ulimit -n 256 && exec "$@"`, "sh"}
	p.ViaSocket = true
	p.StartReady()
	dial := func() net.Conn {
		conn, err := net.Dial("unixpacket", sharedmem.SocketPath(filepath.Join(p.Dir, "agent.sock")))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		conn.SetDeadline(time.Now().Add(time.Minute))
		return conn
	}
	answers := func(conn net.Conn, packet []byte) bool {
		conn.Write(packet)
		_, err := conn.Read(make([]byte, sharedmem.MaxPacket))
		return err == nil
	}
	hello := (&sharedmem.Hello{Version: sharedmem.Version, Reader: 1}).Append(nil)
	for range 512 {
		dial()
	}
	program := dial()
	if !answers(program, hello) {
		t.Fatal("connections without a hello lock a program out")
	}
	welcomed := 0
	for range 512 {
		if answers(dial(), hello) {
			welcomed++
		}
	}
	if welcomed == 0 || welcomed > 64 {
		t.Errorf("%d connections were welcomed", welcomed)
	}
	if !answers(program, new(sharedmem.Request).Append(nil)) {
		t.Error("the first program has lost its connection")
	}
	if status, answer := p.Call(http.MethodGet, "/readyz", ""); status != http.StatusOK {
		t.Errorf("%d %v", status, answer)
	}
}
