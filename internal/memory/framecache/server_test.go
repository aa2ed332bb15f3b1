package framecache

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"path/filepath"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/framecache/arena"
	"github.com/framedb/framedb/internal/memory/sharedmem"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
)

func TestMain(m *testing.M) { testkit.RunAndCheckLeaks(m) }

// noMasters knows no cluster.
type noMasters struct{}

func (noMasters) Master(context.Context, wire.ClusterName) (wire.Endpoint, string, error) {
	return wire.Endpoint{}, "", wire.ErrNotFound
}

func newStore(t *testing.T) *Store {
	t.Helper()
	s, err := New(Config{Limit: 4 * arena.SegmentSize, Masters: noMasters{}, Logger: slog.New(slog.DiscardHandler), Registerer: prometheus.NewRegistry()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return s
}

// exchange sends packets on a new connection, and returns the answer to the last one
// or nil if the server closes the connection.
func exchange(t *testing.T, socket string, packets ...[]byte) []byte {
	t.Helper()
	nc, err := net.Dial("unixpacket", sharedmem.SocketPath(socket))
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	nc.SetDeadline(time.Now().Add(time.Minute))
	answer := make([]byte, sharedmem.MaxPacket)
	n := 0
	for _, p := range packets {
		if _, err := nc.Write(p); err != nil {
			return nil
		}
		if n, err = nc.Read(answer); errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("no answer to %x", p)
		} else if err != nil || n == 0 {
			return nil
		}
	}
	return answer[:n]
}

func TestServerHandlesInvalidRequests(t *testing.T) {
	socket := filepath.Join(proctest.TempDir(t), "a")
	server, err := Listen(socket, newStore(t), nil)
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error, 1)
	go func() { served <- server.Serve() }()
	defer func() {
		if err := errors.Join(server.Close(), <-served); err != nil {
			t.Error(err)
		}
	}()
	hello := (&sharedmem.Hello{Version: sharedmem.Version + 1, Reader: 1}).Append(nil)
	var welcome sharedmem.Welcome
	if err := welcome.Parse(exchange(t, socket, hello)); err != nil || welcome.Version != sharedmem.Version || welcome.Code != "" {
		t.Errorf("a newer client is answered %+v, %v", welcome, err)
	}
	request := sharedmem.Request{Cluster: "none", Keys: []string{"a", "b"}}
	var answer sharedmem.Answer
	if err := answer.Parse(exchange(t, socket, hello, request.Append(nil))); err != nil || len(answer.Found) != 2 || answer.Found[1].Status != sharedmem.ReadRedis {
		t.Errorf("keys of an unknown cluster: %+v, %v", answer, err)
	}
	unpinned := sharedmem.Request{Released: []uint32{7}}
	for name, packets := range map[string][][]byte{
		"no hello":              {request.Append(nil)},
		"no packet":             {hello, []byte("GET / HTTP/1.1\r\n\r\n")},
		"a second hello":        {hello, hello},
		"a pin that is nowhere": {hello, unpinned.Append(nil)},
	} {
		if got := exchange(t, socket, packets...); got != nil {
			t.Errorf("%s: answered %x", name, got)
		}
	}
}

// Unneeded segments are closed, unless they hold a frame.
func TestUnneededSegmentsAreClosed(t *testing.T) {
	testkit.Slow(t)
	s := newStore(t)
	grow := func() {
		t.Helper()
		s.mu.Lock()
		s.growLocked()
		s.mu.Unlock()
		testkit.Until(t, "a segment", func() error {
			s.mu.Lock()
			defer s.mu.Unlock()
			if s.grown != nil {
				return errors.New("it is being made")
			}
			return nil
		})
	}
	total := func() int64 {
		s.mu.Lock()
		defer s.mu.Unlock()
		return s.arena.Total() / arena.SegmentSize
	}
	for range 4 {
		grow()
	}
	s.mu.Lock()
	block, ok := s.allocLocked(100)
	s.mu.Unlock()
	if !ok || total() != 4 {
		t.Fatalf("%d segments, room: %v", total(), ok)
	}
	for range 5 {
		if unused, _ := s.shrinkOnce(); unused != nil {
			unused.Close()
		}
	}
	if total() != 2 { // one with the frame, and one to spare
		t.Errorf("%d segments are kept for one frame", total())
	}
	s.mu.Lock()
	s.arena.Free(block)
	s.mu.Unlock()
	for more := true; more; {
		var unused *arena.Segment
		if unused, more = s.shrinkOnce(); unused != nil {
			unused.Close()
		}
	}
	if total() != 0 {
		t.Errorf("%d segments are kept for nothing", total())
	}
}
