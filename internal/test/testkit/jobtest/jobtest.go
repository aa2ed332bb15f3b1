// Package jobtest speaks the protocol of jobs by hand, so that a test can be any kind of worker,
// also a dying or a rude one.
package jobtest

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/lib/upgrade"
	"github.com/framedb/framedb/internal/test/testkit"
)

// Worker is one connection. Closing it without a bye is a crash.
type Worker struct {
	net.Conn
	in *bufio.Reader
}

// Connect joins a job, which is given as BUCKET/NAME, through an agent's unix socket.
func Connect(socket, job string, hello jobwire.Hello) (*Worker, error) {
	req, err := http.NewRequest(http.MethodGet, "http://agent/v1/jobs/"+job+"/work", nil)
	if err != nil {
		return nil, err
	}

	conn, err := net.Dial("unix", socket)
	if err != nil {
		return nil, err
	}

	switched, res, err := upgrade.Over(conn, req, jobwire.Protocol)
	if err == nil && switched == nil {
		text, _ := io.ReadAll(res.Body)
		err = fmt.Errorf("%s: %s", res.Status, text)
	}
	if err != nil {
		conn.Close()
		return nil, err
	}

	w := &Worker{Conn: conn, in: bufio.NewReader(switched)}
	w.Send(jobwire.Message{Op: jobwire.OpHello, Hello: &hello})
	return w, nil
}

// Send ignores a closed connection. Receive tells why that has ended.
func (w *Worker) Send(m jobwire.Message) {
	out := bufio.NewWriter(w.Conn)
	jobwire.Write(out, &m)
	out.Flush()
}

// Start says that the function has these items.
func (w *Worker) Start(ids ...uint64) { w.Send(jobwire.Message{Op: jobwire.OpStart, IDs: ids}) }

// Answer sends a whole result.
func (w *Worker) Answer(id uint64, text string) {
	w.Send(jobwire.Message{Op: jobwire.OpResult, ID: id, ContentType: "text/plain", Data: []byte(text)})
}

// Receive returns the next message.
func (w *Worker) Receive() (*jobwire.Message, error) {
	w.SetReadDeadline(time.Now().Add(testkit.PollTimeout))
	return jobwire.Read(w.in)
}

// ReadResults reads the body of a request for results. It returns the items, and the error that ends them.
func ReadResults(body io.Reader) (items []*jobwire.Message, err error) {
	for in := bufio.NewReader(body); ; {
		m, err := jobwire.Read(in)
		switch {
		case err != nil:
			return items, err
		case m.Op == jobwire.OpError:
			return items, m.Error
		case m.Op == jobwire.OpEnd:
			return items, nil
		}
		items = append(items, m)
	}
}
