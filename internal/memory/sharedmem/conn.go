package sharedmem

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// conn is one connection to the agent. One request is under way at a time.
type conn struct {
	client    *Client
	nc        *net.UnixConn
	interrupt func() // ends a read or write under way
	packet    []byte
	control   []byte
	answer    Answer
	outbox    outbox

	pins atomic.Int64 // views that are not released

	mu       sync.Mutex
	released []uint32 // guarded by mu: pins for the next request
	retired  bool     // guarded by mu: to be closed when no view is left
	closed   bool     // guarded by mu
}

// maxDescriptors is the maximum number of file descriptors that Linux passes in one
// message.
const maxDescriptors = 253

// dial connects to the agent and exchanges Hello and Welcome.
func dial(ctx context.Context, c *Client) (*conn, error) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	nc, err := new(net.Dialer).DialContext(ctx, "unixpacket", c.path)
	if err != nil {
		return nil, err
	}
	cn := &conn{
		client: c, nc: nc.(*net.UnixConn), interrupt: func() { nc.SetDeadline(time.Unix(1, 0)) },
		packet: make([]byte, MaxPacket), control: make([]byte, controlSpace(maxDescriptors)),
	}
	hello, welcome := Hello{Version: Version | FeatureWriters, Reader: c.reader, Token: c.token()}, Welcome{}
	n, _, err := cn.exchange(ctx, hello.Append(cn.packet[:0]))
	if err == nil {
		err = welcome.Parse(cn.packet[:n])
	}
	if err == nil && welcome.Code != "" {
		err = wire.Errorf(welcome.Code, "%s", welcome.Message)
	}
	if err != nil {
		nc.Close()
		return nil, err
	}
	return cn, nil
}

// roundTrip sends a request, with the pins that were released since the last one. The
// answer is valid until the next call.
func (cn *conn) roundTrip(ctx context.Context, r Request) (*Answer, error) {
	cn.mu.Lock()
	n := min(len(cn.released), MaxReleased)
	r.Released = cn.released[:n]
	packet := r.Append(cn.packet[:0])
	if len(packet) <= MaxPacket {
		cn.released = append(cn.released[:0], cn.released[n:]...)
	}
	cn.mu.Unlock()
	if len(packet) > MaxPacket {
		return nil, wire.Errorf(wire.CodeTooLarge, "the request has %d bytes; the limit is %d", len(packet), MaxPacket)
	}
	size, fds, err := cn.exchange(ctx, packet)
	defer closeAll(fds)
	if err == nil {
		err = cn.answer.Parse(cn.packet[:size])
	}
	if err == nil {
		err = cn.client.segments.open(cn.answer.Opened, fds)
	}
	if err != nil {
		return nil, err
	}
	cn.client.segments.close(cn.answer.Closed)
	return &cn.answer, nil
}

// exchange sends a packet and reads the answer into cn.packet.
func (cn *conn) exchange(ctx context.Context, packet []byte) (n int, fds []int, err error) {
	until := time.Now().Add(answerTimeout)
	if d, ok := ctx.Deadline(); ok && d.Before(until) {
		until = d
	}
	cn.nc.SetDeadline(until)
	if ctx.Done() != nil {
		end := context.AfterFunc(ctx, cn.interrupt)
		defer func() {
			if !end() {
				err = ctx.Err()
			}
		}()
	}
	if _, err := cn.nc.Write(packet); err != nil {
		return 0, nil, err
	}
	return Receive(cn.nc, cn.packet, cn.control)
}

// Receive reads one packet and as many of its file descriptors as fit into control. The
// caller must close the descriptors.
func Receive(nc *net.UnixConn, packet, control []byte) (n int, fds []int, err error) {
	n, controls, _, _, err := nc.ReadMsgUnix(packet, control)
	if err != nil || controls == 0 {
		return n, nil, err
	}
	fds, err = parseRights(control[:controls])
	return n, fds, err
}

// release queues a pin for release with the next request.
func (cn *conn) release(pin uint32) {
	cn.mu.Lock()
	cn.released = append(cn.released, pin)
	first := len(cn.released) == 1
	cn.pins.Add(-1)
	ended := cn.closeLocked()
	cn.mu.Unlock()
	if ended {
		cn.client.connClosed()
	} else if first {
		cn.client.releaseSoon()
	}
}

func (cn *conn) hasReleased() bool {
	cn.mu.Lock()
	defer cn.mu.Unlock()
	return len(cn.released) > 0
}

// retire closes the connection once all its views are released. Closing it earlier would
// let the agent reuse their memory.
func (cn *conn) retire() {
	cn.mu.Lock()
	cn.retired = true
	ended := cn.closeLocked()
	cn.mu.Unlock()
	if ended {
		cn.client.connClosed()
	}
}

// closeLocked closes the connection if it was given up and has no views. It reports
// whether it did.
func (cn *conn) closeLocked() bool {
	if !cn.retired || cn.closed || cn.pins.Load() > 0 {
		return false
	}
	cn.closed = true
	cn.nc.Close()
	cn.outbox.close()
	return true
}

func closeAll(fds []int) {
	for _, fd := range fds {
		closeFile(fd)
	}
}
