package framecache

import (
	"path/filepath"
	"testing"

	"github.com/framedb/framedb/internal/memory/sharedmem"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
)

// A reader whose connection has crashed may still use its views, so it keeps what it holds.
func TestViewsStayPinnedAfterConnectionCrash(t *testing.T) {
	store, socket := newStore(t), filepath.Join(proctest.TempDir(t), "a")
	store.metrics.unavailable = nil // a request for an unknown cluster now panics
	server, err := Listen(socket, store, nil)
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error, 1)
	go func() { served <- server.Serve() }()
	hello := func(reader uint64) []byte {
		return (&sharedmem.Hello{Version: sharedmem.Version, Reader: reader}).Append(nil)
	}
	request := sharedmem.Request{Cluster: "none", Keys: []string{"a"}}
	if answer := exchange(t, socket, hello(1), request.Append(nil)); answer != nil {
		t.Errorf("the connection that crashed is answered %x", answer)
	}
	if exchange(t, socket, hello(2), new(sharedmem.Request).Append(nil)) == nil {
		t.Error("the next connection is closed")
	}
	server.Close()
	<-served
	if server.readers[1] == nil || server.readers[2] != nil {
		t.Errorf("the readers are %v, want only 1", server.readers)
	}
}
