// Package resp is a minimal client for the Redis protocol (RESP2). Unlike go-redis, it
// reads values of unknown size directly into pooled buffers, writes large values without
// copying, and reports whether a failed command may have reached the server. It starts no
// goroutines and does not cache dial errors.
package resp

import (
	"context"
	"net"
	"strconv"
	"syscall"
	"time"
)

// writevThreshold is the length from which a value is passed to writev without copying. For shorter
// values, a copy is cheaper than another buffer.
const writevThreshold = 8 << 10

const (
	// leadBytes is how many bytes of the first large value are sent with its command in a separate
	// TCP write. Redis reads 16 KiB, learns the value's length and allocates a buffer, so it
	// can read the rest in place. This cuts the time for 100 KiB from 62 to 38 µs, and for 1
	// MiB from 290 to 130 µs. Of the values from 8 to 100 KiB, this one was the fastest. A
	// separate write does not help on unix sockets.
	leadBytes = 24 << 10
	// maxText bounds a string in the answer to Do, in bytes.
	maxText = 1 << 20
	// maxKeptHead bounds the memory that an idle connection keeps for writing.
	maxKeptHead = 256 << 10
)

// Conn is a connection to Redis. It is not safe for concurrent use. Close it after any
// error that is not an [Error].
type Conn struct {
	*Reader
	nc       net.Conn
	raw      syscall.RawConn // nil if nc has no file descriptor
	head     []byte          // the commands that wait for Flush, without large values
	large    []largeArg      // the large values between them
	out      net.Buffers
	sendLead bool // send the start of the first large value separately; see leadBytes
	unix     bool // large values may be spliced
	sent     bool

	// These are allocated once, so that calls do not allocate.
	interrupt func()           // ends a read or write under way
	peek      func(fd uintptr) // sets state
	state     socketState
	peeked    [1]byte
}

type largeArg struct {
	at    int // offset in head at which the value is inserted
	value []byte
}

// NewConn wraps a network connection.
func NewConn(nc net.Conn) *Conn {
	c := &Conn{Reader: NewReader(nc), nc: nc}
	_, c.sendLead = nc.(*net.TCPConn)
	_, c.unix = nc.(*net.UnixConn)
	c.interrupt = func() { nc.SetDeadline(time.Unix(1, 0)) }
	if sys, ok := nc.(syscall.Conn); ok {
		c.raw, _ = sys.SyscallConn()
	}
	c.peek = func(fd uintptr) { c.state = peek(fd, c.peeked[:]) }
	return c
}

// Close closes the connection and interrupts pending I/O. Any goroutine may call it.
func (c *Conn) Close() error { return c.nc.Close() }

// Deadline sets the deadline for reads and writes. Zero means none.
func (c *Conn) Deadline(t time.Time) { c.nc.SetDeadline(t) }

// Within starts an exchange whose I/O is bounded by ctx and timeout. Call end afterwards.
// If end returns false, ctx has ended and the connection must be closed.
func (c *Conn) Within(ctx context.Context, timeout time.Duration) (end func() bool) {
	until := time.Now().Add(timeout)
	if d, ok := ctx.Deadline(); ok && d.Before(until) {
		until = d
	}
	c.nc.SetDeadline(until)
	c.sent = false
	if ctx.Done() == nil {
		return func() bool { return true }
	}
	return context.AfterFunc(ctx, c.interrupt)
}

// Do sends a command with everything appended before it, and reads one reply:
// string, int64, nil or []any. An error reply is an Error.
func (c *Conn) Do(args ...string) (any, error) {
	c.Command(args...)
	if err := c.Flush(); err != nil {
		return nil, err
	}
	return c.Reply(maxText)
}

// Command appends a command whose arguments are small.
func (c *Conn) Command(args ...string) {
	c.Begin(len(args))
	for _, a := range args {
		c.Arg(a)
	}
}

// Begin appends the header of a command with n arguments, including its name.
func (c *Conn) Begin(n int) { c.header('*', n) }

// Arg appends one argument.
func (c *Conn) Arg(s string) {
	c.header('$', len(s))
	c.head = append(c.head, s...)
	c.head = append(c.head, '\r', '\n')
}

// Value appends one argument that may be large. It must not change before
// Flush returns.
func (c *Conn) Value(b []byte) {
	c.header('$', len(b))
	if len(b) < writevThreshold {
		c.head = append(c.head, b...)
	} else {
		c.large = append(c.large, largeArg{at: len(c.head), value: b})
	}
	c.head = append(c.head, '\r', '\n')
}

func (c *Conn) header(kind byte, n int) {
	c.head = append(c.head, kind)
	c.head = strconv.AppendInt(c.head, int64(n), 10)
	c.head = append(c.head, '\r', '\n')
}

// Unsent returns the buffered bytes, excluding large values. The result is valid until the
// next call.
func (c *Conn) Unsent() []byte { return c.head }

// Flush sends the buffered commands.
func (c *Conn) Flush() error {
	n, err := c.write()
	if err == nil || n == c.pending() {
		c.sent = true
	}
	c.reset()
	return err
}

// Sent reports whether any Flush since the last Within wrote all its data, so that the
// server may have executed it. Redis never executes a partial command.
func (c *Conn) Sent() bool { return c.sent }

// ForgetSent makes Sent ignore the commands so far, because they are safe to repeat.
func (c *Conn) ForgetSent() { c.sent = false }

func (c *Conn) pending() int64 {
	n := len(c.head)
	for _, l := range c.large {
		n += len(l.value)
	}
	return int64(n)
}

func (c *Conn) write() (int64, error) {
	if len(c.large) == 0 {
		n, err := c.nc.Write(c.head)
		return int64(n), err
	}
	pieces, from := c.out[:0], 0
	for _, l := range c.large {
		pieces = append(pieces, c.head[from:l.at], l.value)
		from = l.at
	}
	c.out = append(pieces, c.head[from:])
	rest := c.out
	if c.unix {
		return c.writeSpliced(rest)
	}
	var first int64
	if len(rest[1]) > 2*leadBytes && c.sendLead {
		start := net.Buffers{rest[0], rest[1][:leadBytes]}
		var err error
		if first, err = start.WriteTo(c.nc); err != nil {
			return first, err
		}
		rest[1] = rest[1][leadBytes:]
		rest = rest[1:]
	}
	n, err := rest.WriteTo(c.nc)
	return first + n, err
}

// reset clears the buffer and drops its references to the caller's values.
func (c *Conn) reset() {
	clear(c.large)
	clear(c.out)
	c.head, c.large = c.head[:0], c.large[:0]
	if cap(c.head) > maxKeptHead {
		c.head = nil
	}
}

// minSplice is the length from which splicing a value is cheaper than copying it.
const minSplice = 1 << 20

// writeSpliced writes pieces in order, and splices the start of each large one.
func (c *Conn) writeSpliced(pieces net.Buffers) (written int64, err error) {
	for i := 1; i < len(pieces); i++ {
		if len(pieces[i]) < minSplice {
			continue
		}
		before := pieces[:i]
		n, err := before.WriteTo(c.nc)
		if written += n; err != nil {
			return written, err
		}
		spliced := splice(c.raw, pieces[i])
		written += int64(spliced)
		pieces, i = pieces[i:], 0
		pieces[0] = pieces[0][spliced:]
	}
	n, err := pieces.WriteTo(c.nc)
	return written + n, err
}
