package notes

import (
	"bufio"
	"encoding/json"
	"io"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/queue"
)

const (
	// pingInterval is the longest pause between two notes, and Silence is how long a side waits for
	// one. The objects of a dead machine's workers go to others after that time.
	pingInterval = 2 * time.Second
	Silence      = 10 * time.Second
	// linger is how long a note of SendSoon waits for others.
	linger = 20 * time.Millisecond
)

// Conn is one end of a connection for notes. One goroutine may receive, and any may send.
type Conn struct {
	conn    io.ReadWriteCloser
	in      *json.Decoder
	out     *queue.Queue[Note]
	written chan struct{} // closed when the writer has ended
}

// NewConn starts a goroutine, for which Close waits.
func NewConn(conn io.ReadWriteCloser) *Conn {
	c := &Conn{conn: conn, in: json.NewDecoder(conn), out: queue.New[Note](), written: make(chan struct{})}
	go c.write()
	return c
}

// Send never blocks. A note is lost if the connection breaks.
func (c *Conn) Send(n Note) { c.out.Push(n) }

// SendSoon is like Send, but lets many notes share a write. They keep their order among all others.
func (c *Conn) SendSoon(n Note) { c.out.PushWithin(n, linger) }

// Finish ends the connection after the notes that were sent. It does not wait.
func (c *Conn) Finish() { c.out.Close() }

// Abort ends the connection at once, and with it a Receive. Close must follow.
func (c *Conn) Abort() { c.conn.Close() }

func (c *Conn) write() {
	defer close(c.written)
	defer c.conn.Close()
	defer c.out.Close()

	buffer := bufio.NewWriterSize(c.conn, 32<<10)
	encoder := json.NewEncoder(buffer)
	ping := time.NewTicker(pingInterval)
	defer ping.Stop()

	for {
		select {
		case <-ping.C:
			c.Send(Note{Kind: Ping})
		case <-c.out.Ready():
		}

		queued, isLast := c.out.Take()
		for i := range queued {
			if encoder.Encode(&queued[i]) != nil {
				return
			}
		}
		if buffer.Flush() != nil || isLast {
			return
		}
	}
}

// Receive returns the next note other than a ping.
//
// Errors: ErrUnavailable.
func (c *Conn) Receive() (Note, error) {
	for {
		silence := time.AfterFunc(Silence, c.Abort)
		var n Note
		err := c.in.Decode(&n)
		silence.Stop()

		if err != nil {
			return n, wire.Errorf(wire.CodeUnavailable, "the agent that coordinates the job does not answer")
		}
		if n.Kind != Ping {
			return n, nil
		}
	}
}

// Close gives the other side some time for the last notes, and waits for the goroutine.
func (c *Conn) Close() {
	c.Finish()
	patience := time.AfterFunc(pingInterval, c.Abort)
	defer patience.Stop()

	<-c.written
}
