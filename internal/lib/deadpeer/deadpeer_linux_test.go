package deadpeer

import (
	"io"
	"net"
	"testing"
	"time"

	"github.com/framedb/framedb/internal/test/testkit"
)

// watchedPair returns the two ends of a connection, of which the first is watched.
func watchedPair(t *testing.T, limit time.Duration) (ours, theirs net.Conn) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()

	if ours, err = net.Dial("tcp", listener.Addr().String()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ours.Close() })
	if theirs, err = listener.Accept(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { theirs.Close() })

	Watch(ours, limit)
	return ours, theirs
}

// The lost peer is the clock: by its end, the busy one has read nothing for twice its limit.
func TestWatchEndsALostPeerButNotABusyOne(t *testing.T) {
	testkit.Slow(t)
	const size = 32 << 20 // more than the kernel's buffers take

	toBusy, busy := watchedPair(t, 3*time.Second)
	sent := make(chan error, 1)
	go func() {
		_, err := toBusy.Write(make([]byte, size))
		toBusy.Close()
		sent <- err
	}()

	toLost, lost := watchedPair(t, 6*time.Second)
	testkit.Deafen(t, lost)
	toLost.Write([]byte("request"))
	defer time.AfterFunc(testkit.PollTimeout, func() { toLost.Close() }).Stop()

	if _, err := toLost.Read(make([]byte, 1)); err == nil || !err.(net.Error).Timeout() {
		t.Errorf("got %v from the lost peer, want a timeout", err)
	}
	if n, _ := io.Copy(io.Discard, busy); n != size {
		t.Errorf("the busy peer got %d bytes, want %d", n, size)
	}
	if err := <-sent; err != nil {
		t.Error(err)
	}
}
