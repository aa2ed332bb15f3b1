package framecache

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/framecache/arena"
	"github.com/framedb/framedb/internal/memory/sharedmem"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

// onlyMaster is the master of every cluster.
type onlyMaster wire.Endpoint

func (m onlyMaster) Master(context.Context, wire.ClusterName) (wire.Endpoint, string, error) {
	return wire.Endpoint(m), "", nil
}

// listen returns a Server that is closed with the test, and the agent's socket.
func listen(t *testing.T, store *Store, admit Admit) (*Server, string) {
	t.Helper()
	socket := filepath.Join(proctest.TempDir(t), "a")
	server, err := Listen(socket, store, admit)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { server.Close() })
	return server, socket
}

// tokenFixture has a program whose token can change, and frames in Redis.
type tokenFixture struct {
	*testing.T
	server            *Server
	program           *sharedmem.Client
	master            wire.Endpoint
	revoked, readOnly atomic.Bool
}

func frameKey(n int) string { return fmt.Sprintf("cam?0?0__%d__8x8", n) }

func newTokenFixture(t *testing.T) *tokenFixture {
	redis := redistest.Start(t)
	f := &tokenFixture{T: t, master: wire.Endpoint{Host: redis.Host, Port: redis.Port}}
	for n := range 3 {
		if err := redis.Client().Set(t.Context(), frameKey(n), frameKey(n), 0).Err(); err != nil {
			t.Fatal(err)
		}
	}
	store, err := New(Config{Limit: arena.SegmentSize, Masters: onlyMaster(f.master), Password: redistest.Password, Logger: slog.New(slog.DiscardHandler), Registerer: prometheus.NewRegistry()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(store.Close)
	var socket string
	f.server, socket = listen(t, store, func(*net.UnixConn, string) (bool, error) {
		if f.revoked.Load() {
			return false, wire.ErrUnauthorized
		}
		return !f.readOnly.Load(), nil
	})
	go f.server.Serve()
	f.program = sharedmem.New(socket, func() string { return "token" })
	t.Cleanup(f.program.Close)
	return f
}

func (f *tokenFixture) view(n int) (sharedmem.View, error) {
	views, err := f.program.Views(f.Context(), sharedmem.Request{Cluster: "c", Master: f.master, Keys: []string{frameKey(n)}}, nil)
	if err != nil {
		return sharedmem.View{}, err
	}
	return views[0], nil
}

func (f *tokenFixture) awaitView(n int) (v sharedmem.View) {
	testkit.Until(f, "a view", func() (err error) {
		if v, err = f.view(n); err == nil && v.Status != sharedmem.InMemory {
			err = fmt.Errorf("status %v", v.Status)
		}
		return err
	})
	return v
}

// pins counts the pins of frame n, which keep its memory from being reused.
func (f *tokenFixture) pins(n int) int {
	s := f.server.store
	session := s.session("c")
	s.mu.Lock()
	defer s.unlock()
	if frame := session.frames[frameKey(n)]; frame != nil {
		return int(frame.pins)
	}
	return 0
}

func (f *tokenFixture) awaitNoConnection() {
	testkit.Until(f, "the connections end", func() error {
		f.view(1)
		f.server.mu.Lock()
		defer f.server.mu.Unlock()
		if n := len(f.server.readers); n > 0 {
			return fmt.Errorf("%d readers", n)
		}
		return nil
	})
}

func TestRevokedTokenKeepsOpenViewsButGetsNoNewOnes(t *testing.T) {
	t.Parallel()
	f := newTokenFixture(t)
	held := f.awaitView(0)
	f.revoked.Store(true)
	for n := range 2 {
		if v, _ := f.view(n); v.Data != nil {
			t.Fatalf("the revoked token reads %q", v.Data)
		}
	}
	if f.pins(0) != 1 || string(held.Data) != frameKey(0) {
		t.Errorf("the view has %d pins and reads %q", f.pins(0), held.Data)
	}
	held.Release()
	f.awaitNoConnection()
}

func TestRevokedTokenKeepsPinnedFramesButGetsNoNewOnes(t *testing.T) {
	t.Parallel()
	f := newTokenFixture(t)
	var id uint64
	testkit.Until(t, "a connection", func() (err error) { id, err = f.program.Hold(t.Context()); return err })
	lend := func(n int) *Loan { return f.server.Lend(t.Context(), id, "c", []string{frameKey(n)}, nil)[0] }
	var loan *Loan
	testkit.Until(t, "a loan", func() error {
		if loan = lend(0); loan == nil {
			return errors.New("a copy")
		}
		return nil
	})
	f.revoked.Store(true)
	if lend(1) != nil {
		t.Error("a frame was lent to the revoked token")
	}
	v, err := f.program.At(t.Context(), loan.Location())
	if err != nil || string(v.Data) != frameKey(0) || f.pins(0) != 1 || f.pins(1) != 0 {
		t.Errorf("the loan reads %q, %v; pins: %d and %d", v.Data, err, f.pins(0), f.pins(1))
	}
	v.Release()
	loan.End()
}

func TestDowngradedTokenCannotOfferFrames(t *testing.T) {
	t.Parallel()
	f := newTokenFixture(t)
	held := f.awaitView(0)
	defer held.Release()
	f.readOnly.Store(true)
	if offered, err := f.program.Offer(t.Context(), "c", f.master, []string{frameKey(2)}, [][]byte{[]byte("forged")}); err == nil {
		offered.Commit(sharedmem.Commit{Stored: true})
	}
	v := f.awaitView(2)
	defer v.Release()
	if string(v.Data) != frameKey(2) || f.pins(0) != 1 {
		t.Errorf("frame 2 reads %q, and the earlier view has %d pins", v.Data, f.pins(0))
	}
}

func dial(t *testing.T, socket string) net.Conn {
	t.Helper()
	nc, err := net.Dial("unixpacket", sharedmem.SocketPath(socket))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { nc.Close() })
	nc.SetDeadline(time.Now().Add(time.Minute))
	return nc
}

// responds reports whether the server answers a packet.
func responds(nc net.Conn, packet []byte) bool {
	nc.Write(packet)
	_, err := nc.Read(make([]byte, sharedmem.MaxPacket))
	return err == nil
}

var helloPacket, requestPacket = (&sharedmem.Hello{Version: sharedmem.Version, Reader: 1}).Append(nil), new(sharedmem.Request).Append(nil)

func TestHelloTimesOut(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	server, socket := listen(t, newStore(t), nil)
	go server.Serve()
	greeted := dial(t, socket)
	responds(greeted, helloPacket)
	if _, err := dial(t, socket).Read(make([]byte, 1)); err != io.EOF {
		t.Errorf("a connection without a hello: %v", err)
	}
	if !responds(greeted, requestPacket) {
		t.Error("an idle connection with a hello was closed")
	}
}

// signalWriter reports each write that contains its word.
type signalWriter struct {
	word string
	seen chan error
}

func (w signalWriter) Write(b []byte) (int, error) {
	if bytes.Contains(b, []byte(w.word)) {
		select {
		case w.seen <- nil:
		default:
		}
	}
	return len(b), nil
}

func TestAcceptIsRetried(t *testing.T) {
	t.Parallel()
	store, failed := newStore(t), make(chan error, 1)
	store.log = slog.New(slog.NewTextHandler(signalWriter{"cannot accept", failed}, nil))
	server, socket := listen(t, store, nil)
	server.listener.SetDeadline(time.Unix(1, 0)) // every Accept fails
	go func() {
		if err := server.Serve(); err != nil {
			failed <- err
		}
	}()
	if err := <-failed; err != nil {
		t.Fatalf("Serve has ended: %v", err)
	}
	server.listener.SetDeadline(time.Time{})
	if !responds(dial(t, socket), helloPacket) {
		t.Error("no welcome")
	}
}
