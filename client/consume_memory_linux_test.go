package client

import (
	"io"
	"net"
	"path/filepath"
	"sync"
	"testing"

	"github.com/framedb/framedb/internal/memory/sharedmem"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
)

func TestConsumerGetsSharedMemoryFromABusyAgent(t *testing.T) {
	t.Parallel()
	socket := filepath.Join(proctest.TempDir(t), "agent.sock")
	listener, err := net.Listen("unixpacket", sharedmem.SocketPath(socket))
	if err != nil {
		t.Fatal(err)
	}

	var serving sync.WaitGroup
	defer serving.Wait()
	defer listener.Close()
	serving.Go(func() { welcomeAllButTheFirst(listener) })

	c, err := New(Config{Addrs: []string{"unix://" + socket}, AddrsOnly: true})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()

	memory, _ := openConsumerMemory(t.Context(), c, &agent{socket: socket})
	defer memory.release()
	if memory == nil {
		t.Error("got no shared memory, want it from the second attempt")
	}
}

func welcomeAllButTheFirst(listener net.Listener) {
	for first := true; ; first = false {
		conn, err := listener.Accept()
		if err != nil {
			return
		}

		if !first {
			conn.Write((&sharedmem.Welcome{Version: sharedmem.Version}).Append(nil))
		}
		io.Copy(io.Discard, conn) // until the client closes it
		conn.Close()
	}
}
