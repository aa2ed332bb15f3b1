package localconn

import (
	"errors"
	"net"
	"os"
	"time"

	"github.com/framedb/framedb/internal/lib/localfile"
)

const (
	// inSize is what one read takes while the length of a message is unknown.
	inSize = 8 << 10
	// maxQueued bounds the small messages that are written together.
	maxQueued = 32 << 10
	// socketBuffer lets a sender finish without waiting for its peer. Linux caps it at net.core.wmem_max.
	socketBuffer = 1 << 20
)

// ErrNoDescriptor is returned when the system refuses to pass a descriptor. The connection stays usable.
var ErrNoDescriptor = errors.New("too many descriptors are on their way")

// Conn is one end of a local connection. Only Close and the deadlines are safe for concurrent use.
type Conn struct {
	socket *net.UnixConn
	// takesFiles is false for the agent, so the kernel drops any descriptor that a client sends.
	takesFiles bool

	in     []byte
	unread []byte     // the rest of in
	files  []*os.File // they have come with in, for the next messages of the kind File

	out []byte // queued messages
}

// Accept returns the agent's end of a connection that it has upgraded.
func Accept(socket *net.UnixConn) *Conn {
	socket.SetWriteBuffer(socketBuffer) // a failure only costs speed
	return &Conn{socket: socket, in: make([]byte, inSize)}
}

// Send queues a message and the bytes that follow it, or writes them if they are large. Flush writes the queue.
//
// Errors: ErrNoDescriptor, and those of the socket.
func (c *Conn) Send(m Message, data []byte) error {
	if m.File == nil {
		c.out = m.appendTo(c.out)
	} else if err := c.sendWithFile(&m); err != nil {
		return err
	}

	_, err := c.Write(data)
	return err
}

// sendWithFile writes the queue first, so that the descriptor comes with the first byte of its message.
func (c *Conn) sendWithFile(m *Message) error {
	if err := c.Flush(); err != nil {
		return err
	}

	message := m.appendTo(c.out)
	c.out = message[:0]

	err := localfile.WriteWithFile(c.socket, message, m.File)
	if isTooManyReferences(err) {
		return ErrNoDescriptor
	}
	return err
}

// Write is like Send, for further bytes of the last message.
func (c *Conn) Write(p []byte) (int, error) {
	if len(c.out)+len(p) <= maxQueued {
		c.out = append(c.out, p...)
		return len(p), nil
	}

	both := net.Buffers{c.out, p}
	c.out = c.out[:0]
	if _, err := both.WriteTo(c.socket); err != nil {
		return 0, err
	}
	return len(p), nil
}

// Flush writes what is queued.
func (c *Conn) Flush() error {
	if len(c.out) == 0 {
		return nil
	}

	_, err := c.socket.Write(c.out)
	c.out = c.out[:0]
	return err
}

// Receive reads a message. Read then returns the bytes that follow it.
//
// Errors: ErrMalformed, also for a File whose descriptor this process could not take; those of the socket.
func (c *Conn) Receive() (Message, error) {
	m, err := readMessage(c)
	if err != nil {
		return Message{}, err
	}

	if m.Kind == File {
		if len(c.files) == 0 {
			return Message{}, ErrMalformed
		}
		m.File, c.files = c.files[0], c.files[1:]
	}
	return m, nil
}

// Read reads bytes that follow a message. The caller must not ask for more than follow.
func (c *Conn) Read(p []byte) (int, error) {
	if len(c.unread) == 0 {
		if len(p) >= len(c.in) {
			return c.socket.Read(p)
		}
		if err := c.fill(); err != nil {
			return 0, err
		}
	}

	n := copy(p, c.unread)
	c.unread = c.unread[n:]
	return n, nil
}

// fill reads into the empty buffer. The kernel ends a read after the bytes that carry a descriptor.
func (c *Conn) fill() (err error) {
	var n int
	var file *os.File
	if c.takesFiles {
		n, file, err = localfile.ReadWithFile(c.socket, c.in)
	} else {
		n, err = c.socket.Read(c.in)
	}
	if err != nil {
		return err
	}

	if file != nil {
		c.files = append(c.files, file)
	}
	c.unread = c.in[:n]
	return nil
}

// SetDeadline is that of net.Conn.
func (c *Conn) SetDeadline(t time.Time) error { return c.socket.SetDeadline(t) }

// SetReadDeadline is that of net.Conn.
func (c *Conn) SetReadDeadline(t time.Time) error { return c.socket.SetReadDeadline(t) }

// SetWriteDeadline is that of net.Conn.
func (c *Conn) SetWriteDeadline(t time.Time) error { return c.socket.SetWriteDeadline(t) }
