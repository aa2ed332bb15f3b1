package jobs

import (
	"bufio"
	"encoding/json"
	"io"
	"time"

	"github.com/framedb/framedb/client/wire"
)

const (
	// pingInterval is the longest pause between two notes, and linkSilence is how long a side waits for
	// one. The objects of a dead machine's workers go to others after that time.
	pingInterval = 2 * time.Second
	linkSilence  = 10 * time.Second
	// noteLinger is how long a note of sendSoon waits for others.
	noteLinger = 20 * time.Millisecond
)

// link is one end of a connection for notes. One goroutine may receive, and any may send.
type link struct {
	conn    io.ReadWriteCloser
	in      *json.Decoder
	out     *queue[note]
	written chan struct{} // closed when the writer has ended
}

// newLink starts a goroutine, for which close waits.
func newLink(conn io.ReadWriteCloser) *link {
	l := &link{conn: conn, in: json.NewDecoder(conn), out: newQueue[note](), written: make(chan struct{})}
	go l.write()
	return l
}

// send never blocks. A note is lost if the link breaks.
func (l *link) send(n note) { l.out.push(n) }

// sendSoon is like send, but lets many notes share a write. They keep their order among all others.
func (l *link) sendSoon(n note) { l.out.pushWithin(n, noteLinger) }

// finish ends the link after the notes that were sent. It does not wait.
func (l *link) finish() { l.out.close() }

func (l *link) write() {
	defer close(l.written)
	defer l.conn.Close()
	defer l.out.close()

	buffer := bufio.NewWriterSize(l.conn, 32<<10)
	encoder := json.NewEncoder(buffer)
	ping := time.NewTicker(pingInterval)
	defer ping.Stop()

	for {
		select {
		case <-ping.C:
			l.send(note{Kind: notePing})
		case <-l.out.ready:
		}

		notes, isLast := l.out.take()
		for i := range notes {
			if encoder.Encode(&notes[i]) != nil {
				return
			}
		}
		if buffer.Flush() != nil || isLast {
			return
		}
	}
}

// receive returns the next note other than a ping.
//
// Errors: ErrUnavailable.
func (l *link) receive() (note, error) {
	for {
		silence := time.AfterFunc(linkSilence, func() { l.conn.Close() })
		var n note
		err := l.in.Decode(&n)
		silence.Stop()

		if err != nil {
			return n, wire.Errorf(wire.CodeUnavailable, "the agent that coordinates the job does not answer")
		}
		if n.Kind != notePing {
			return n, nil
		}
	}
}

// close gives the other side some time for the last notes, and waits for the goroutine.
func (l *link) close() {
	l.finish()
	patience := time.AfterFunc(pingInterval, func() { l.conn.Close() })
	defer patience.Stop()

	<-l.written
}
