package groups

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// consumerConn is a consumer's end of a connection.
type consumerConn struct {
	net.Conn
	t    testing.TB
	in   *bufio.Reader
	done chan struct{} // closed when the Hub has ended the consumer
}

func (fx *fixture) connect() *consumerConn {
	ours, theirs := net.Pipe()
	s := &consumerConn{Conn: ours, t: fx.t, in: bufio.NewReader(ours), done: make(chan struct{})}
	go func() {
		defer close(s.done)
		fx.Serve(fx.t.Context(), theirs, bufio.NewReader(theirs))
	}()
	fx.t.Cleanup(func() { ours.Close(); <-s.done })
	return s
}

func (s *consumerConn) writeLine(line string) {
	s.t.Helper()
	if _, err := io.WriteString(s.Conn, line+"\n"); err != nil {
		s.t.Fatal(err)
	}
}

func (s *consumerConn) add(dst any) {
	s.t.Helper()
	line, err := s.in.ReadBytes('\n')
	if err == nil {
		err = json.Unmarshal(line, dst)
	}
	if err != nil {
		s.t.Fatalf("%q: %v", line, err)
	}
}

const hello = `{"consumer":"ABCDEFGHIJKLMNOP","sources":["cam-1"],"keep_last":10}`

func TestConsumerDeathDuringWaitIsDetected(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	s := fx.connect()
	s.writeLine(hello)
	s.add(&wire.Consuming{})
	s.writeLine(`{"take":1,"wait_ms":30000}`)
	s.Close()
	select {
	case <-s.done:
	case <-time.After(20 * time.Second):
		t.Fatal("the consumer is served though its connection is closed")
	}
}

func TestRequestEndsPreviousWait(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	fx.runKeeper()
	s := fx.connect()
	s.writeLine(hello)
	s.add(&wire.Consuming{})
	ended := time.AfterFunc(20*time.Second, func() { s.Close() }) // long before the first wait
	for range 100 {
		s.writeLine(`{"take":1,"wait_ms":30000}` + "\n{}")
		for range 2 {
			var a wire.ConsumeAnswer
			if s.add(&a); a.Error != nil || len(a.Frames) > 0 {
				t.Errorf("got %+v", a)
			}
		}
	}
	ended.Stop()
	fx.write("cam-1", 1, 1)
	s.writeLine(`{"take":5,"wait_ms":30000}`)
	var a wire.ConsumeAnswer
	s.add(&a)
	data := make([]byte, a.Frames[0].Length)
	if _, err := io.ReadFull(s.in, data); err != nil || len(a.Frames) != 1 || !strings.HasPrefix(string(data), "large cam-1") {
		t.Errorf("got %+v with %q, %v", a, data, err)
	}
}

func TestMalformedRequestsAreRefused(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	for line, field := range map[string]string{
		"GET / HTTP/1.1":                       "",
		`{"consumer":"short"}`:                 "consumer",
		`{"consumer":"ABCDEFGHIJKLMNOP"}`:      "sources",
		strings.Replace(hello, "10", `"x"`, 1): "",
	} {
		s := fx.connect()
		s.writeLine(line)
		var a wire.Consuming
		if s.add(&a); a.Error == nil || a.Error.Field != field {
			t.Errorf("%s: got %+v, want an error in %q", line, a, field)
		}
	}
	s := fx.connect()
	s.writeLine(hello)
	s.add(&wire.Consuming{})
	for _, line := range []string{fmt.Sprintf(`{"take":%d}`, wire.MaxTake+1), `{"take":-1}`, `nonsense`} {
		s.writeLine(line)
		var a wire.ConsumeAnswer
		if s.add(&a); a.Error == nil {
			t.Errorf("%s: got %+v", line, a)
		}
	}
}
