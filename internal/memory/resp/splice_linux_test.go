package resp

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"testing"
	"time"

	"github.com/framedb/framedb/internal/test/testkit/proctest"
)

func unixPair(t *testing.T) (client, server *net.UnixConn) {
	t.Helper()
	address := &net.UnixAddr{Net: "unix", Name: filepath.Join(proctest.TempDir(t), "s")}
	l, err := net.ListenUnix("unix", address)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if client, err = net.DialUnix("unix", nil, address); err != nil {
		t.Fatal(err)
	}
	if server, err = l.AcceptUnix(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close(); server.Close() })
	server.SetDeadline(time.Now().Add(time.Minute))
	return client, server
}

// The server reads as little as lets Flush return, and the rest after the values have changed.
func TestSplicedValuesMayChangeAfterFlush(t *testing.T) {
	for _, buffer := range []int{4 << 10, 208 << 10, 1 << 20} {
		client, server := unixPair(t)
		client.SetWriteBuffer(buffer)
		c, want := NewConn(client), []byte("*4\r\n")
		c.Begin(4)
		var values [][]byte
		for _, length := range []int{minSplice + 1, 20 << 10, minSplice, 6<<20 + 7} {
			value := make([]byte, length+3)[3:] // it does not begin at a page
			rand.Read(value)
			c.Value(value)
			values, want = append(values, value), fmt.Appendf(want, "$%d\r\n%s\r\n", length, value)
		}
		flushed := make(chan error, 1)
		go func() {
			flushed <- c.Flush()
			client.CloseWrite()
		}()
		var got bytes.Buffer
		for len(flushed) == 0 {
			if _, err := io.CopyN(&got, server, 1<<10); err != nil && err != io.EOF {
				t.Fatal(err)
			}
		}
		if err := <-flushed; err != nil || !c.Sent() {
			t.Fatalf("Flush: %v, sent: %v", err, c.Sent())
		}
		for _, value := range values {
			clear(value)
		}
		if io.Copy(&got, server); !bytes.Equal(got.Bytes(), want) {
			t.Errorf("with a buffer of %d bytes, the server read other bytes than were written", buffer)
		}
	}
}

func TestSpliceSendsTheStartOfAValue(t *testing.T) {
	client, server := unixPair(t)
	client.SetWriteBuffer(64 << 10)
	go io.Copy(io.Discard, server)
	if n := splice(NewConn(client).raw, make([]byte, 4<<20)); n != 4<<20-192<<10 {
		t.Errorf("spliced %d bytes, want all but 192 KiB", n)
	}
}

func TestSplicedCommandIsNotSentAfterTimeout(t *testing.T) {
	client, _ := unixPair(t)
	c := NewConn(client)
	defer c.Within(t.Context(), 50*time.Millisecond)()
	c.Begin(1)
	c.Value(make([]byte, 16<<20))
	if err := c.Flush(); err == nil || c.Sent() {
		t.Errorf("Flush to a server that does not read: %v, sent: %v", err, c.Sent())
	}
}
