package jobs_test

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/internal/jobwire"
	"github.com/framedb/framedb/internal/testkit/leaktest"
	"github.com/framedb/framedb/internal/testkit/polltest"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// rawWorker speaks the protocol by hand.
type rawWorker struct {
	t    *testing.T
	conn net.Conn
	in   *bufio.Reader
}

// connect joins a job, which is given as BUCKET/NAME.
func connect(t *testing.T, socket, job string, hello jobwire.Hello) *rawWorker {
	t.Helper()
	conn, err := net.Dial("unix", socket)
	must(t, err)
	t.Cleanup(func() { conn.Close() })

	w := &rawWorker{t: t, conn: conn, in: bufio.NewReader(conn)}
	fmt.Fprintf(conn, "GET /v1/jobs/%s/work HTTP/1.1\r\nHost: agent\r\nConnection: Upgrade\r\nUpgrade: %s\r\n\r\n", job, jobwire.Protocol)
	res, err := http.ReadResponse(w.in, nil)
	must(t, err)
	if res.StatusCode != http.StatusSwitchingProtocols {
		t.Fatalf("got %s, want an upgrade", res.Status)
	}

	w.send(jobwire.Message{Op: jobwire.OpHello, Hello: &hello})
	return w
}

// send ignores a closed connection, whose last message tells why.
func (w *rawWorker) send(m jobwire.Message) {
	out := bufio.NewWriter(w.conn)
	jobwire.Write(out, &m)
	out.Flush()
}

// next returns the next message other than the progress.
func (w *rawWorker) next() *jobwire.Message {
	w.t.Helper()
	for {
		w.conn.SetReadDeadline(time.Now().Add(polltest.Timeout))
		m, err := jobwire.Read(w.in)
		must(w.t, err)

		if m.Op != jobwire.OpProgress {
			return m
		}
	}
}

// run answers each item with its text in upper case, and fails those that have "bad" in it. It returns
// the last message, and the keys in the order in which they came.
func (w *rawWorker) run() (last *jobwire.Message, keys []string) {
	w.t.Helper()
	defer w.conn.Close()

	for {
		m := w.next()
		if m.Op == jobwire.OpEnd || m.Op == jobwire.OpError {
			return m, keys
		} else if m.Op != jobwire.OpItem {
			continue
		}

		keys = append(keys, m.Item.Key)
		w.send(jobwire.Message{Op: jobwire.OpStart, IDs: []uint64{m.ID}})
		if text := string(m.Data); strings.Contains(text, "bad") {
			w.send(jobwire.Message{Op: jobwire.OpFail, ID: m.ID, Message: "it is " + text, Traceback: "line 1"})
		} else {
			w.send(jobwire.Message{Op: jobwire.OpResult, ID: m.ID, ContentType: "text/plain", Data: []byte(strings.ToUpper(text))})
		}
	}
}
