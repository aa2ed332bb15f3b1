package framecache

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/framecache/arena"
	"github.com/framedb/framedb/internal/memory/sharedmem"
)

// errPin closes a connection that releases a pin that it does not hold.
var errPin = errors.New("no such pin")

// conn is one connection of a program.
type conn struct {
	server   *Server
	nc       *net.UnixConn
	reader   *reader
	token    string
	mayWrite bool        // when the connection was admitted
	revoked  atomic.Bool // the token has failed a later check
	packet   []byte
	control  []byte // room for the descriptor of an offer
	outbox   arena.Outbox
	request  sharedmem.Request
	reply    sharedmem.Answer

	pins []*frame // by the pin's number; nil if it is free
	free []uint32 // numbers of free pins
	// sent holds the segments whose descriptors the reader has. removed is the value of
	// Store.removed when sent was last checked.
	sent           map[sharedmem.SegmentID]bool
	closedSegments uint64
}

// greet reads the hello and answers it. It sets c.reader if the connection is admitted.
func (c *conn) greet() (hello sharedmem.Hello, err error) {
	c.nc.SetDeadline(time.Now().Add(helloTimeout))
	defer c.nc.SetDeadline(time.Time{})
	n, err := c.nc.Read(c.packet)
	if err == nil {
		err = hello.Parse(c.packet[:n])
	}
	if err != nil {
		return hello, err
	}
	welcome := sharedmem.Welcome{Version: sharedmem.Negotiate(hello.Version)}
	c.token, c.mayWrite = hello.Token, true
	if c.server.admit != nil {
		c.mayWrite, err = c.server.admit(c.nc, hello.Token)
	}
	if err != nil {
		refusal := wire.AsError(err)
		welcome.Code, welcome.Message = refusal.Code, refusal.Message
	} else {
		c.server.attachReader(c, hello)
	}
	_, writeErr := c.nc.Write(welcome.Append(c.packet[:0]))
	return hello, errors.Join(err, writeErr)
}

// next handles one packet.
func (c *conn) next(ctx context.Context) error {
	n, fds, err := sharedmem.Receive(c.nc, c.packet, c.control)
	if err != nil {
		return err
	}
	defer closeAll(fds)
	packet := c.packet[:n]
	switch sharedmem.KindOf(packet) {
	case sharedmem.KindOffer:
		return c.handleOffer(ctx, packet, fds)
	case sharedmem.KindQuestion:
		return c.handleQuestion(packet)
	case sharedmem.KindRelease:
		return c.handleRelease(packet)
	}
	if err := c.request.Parse(packet); err != nil {
		return err
	}
	return c.answer(ctx)
}

func closeAll(fds []int) {
	for _, fd := range fds {
		unix.Close(fd)
	}
}

// answer releases the pins that c.request lists, looks up its keys and sends the reply.
func (c *conn) answer(ctx context.Context) error {
	r := &c.request
	if err := c.release(r.Released); err != nil {
		return err
	}
	c.reply.Found = c.reply.Found[:0]
	if mayRead, _ := c.allowed(); !mayRead {
		if err := c.refuse(); err != nil {
			return err
		}
	} else if len(r.Keys) > 0 {
		all := c.server.store.find(ctx, query{cluster: r.Cluster, master: r.Master, fresh: r.Fresh, keys: r.Keys, quota: &c.reader.quota})
		for _, f := range all {
			formatted := r.Formats && f.frame != nil && f.frame.formatted // a served frame does not change
			c.reply.Found = append(c.reply.Found, sharedmem.Found{Status: f.status, Formatted: formatted, Pin: c.pin(f), Location: f.at})
		}
	}
	fds, err := c.syncSegments()
	if err == nil {
		err = c.send(c.reply.Append(c.packet[:0]), fds)
	}
	closeAll(fds)
	return err
}

func (c *conn) send(packet []byte, fds []int) error {
	if len(fds) == 0 {
		_, err := c.nc.Write(packet)
		return err
	}
	_, _, err := c.nc.WriteMsgUnix(packet, unix.UnixRights(fds...), nil)
	return err
}

// pin assigns a pin number to a frame that is in memory.
func (c *conn) pin(f lookupResult) uint32 {
	if f.frame == nil {
		return 0
	}
	if last := len(c.free) - 1; last >= 0 {
		n := c.free[last]
		c.free = c.free[:last]
		c.pins[n] = f.frame
		return n
	}
	c.pins = append(c.pins, f.frame)
	return uint32(len(c.pins) - 1)
}

func (c *conn) release(pins []uint32) error {
	if len(pins) == 0 {
		return nil
	}
	s := c.server.store
	s.mu.Lock()
	defer s.unlock()
	for _, n := range pins {
		if int(n) >= len(c.pins) || c.pins[n] == nil {
			return errPin
		}
		c.releaseLocked(n)
		c.free = append(c.free, n)
	}
	return nil
}

func (c *conn) releaseLocked(n uint32) {
	f := c.pins[n]
	c.pins[n] = nil
	c.reader.quota.release(f.block.Size())
	c.server.store.unpinLocked(f)
}

// releaseAll releases the pins of a closed connection.
func (c *conn) releaseAll() {
	s := c.server.store
	s.mu.Lock()
	defer s.unlock()
	for n, f := range c.pins {
		if f != nil {
			c.releaseLocked(uint32(n))
		}
	}
}

// syncSegments returns descriptors for the segments that the reader needs and lacks. It also lists
// in the reply the segments that the reader still has but the agent has closed.
func (c *conn) syncSegments() (fds []int, err error) {
	c.reply.Opened, c.reply.Closed = c.reply.Opened[:0], c.reply.Closed[:0]
	wanted := c.request.Segments
	for _, f := range c.reply.Found {
		if f.Status == sharedmem.InMemory && !c.sent[f.Segment] && !slices.Contains(wanted, f.Segment) {
			wanted = append(wanted, f.Segment)
		}
	}
	closed := c.server.store.closedSegments.Load()
	if len(wanted) == 0 && closed == c.closedSegments {
		return nil, nil
	}
	c.closedSegments = closed
	return c.exchangeSegments(wanted)
}

// exchangeSegments returns new descriptors for the wanted segments and lists these
// segments in the reply as opened. Segments that were sent earlier and have left the arena
// are listed as closed.
func (c *conn) exchangeSegments(wanted []sharedmem.SegmentID) (fds []int, err error) {
	s := c.server.store
	s.mu.Lock()
	defer s.unlock()
	listed := map[sharedmem.SegmentID]bool{}
	for segment := range s.arena.Segments() {
		listed[segment.ID] = true
		if !slices.Contains(wanted, segment.ID) || err != nil {
			continue
		}
		var fd int
		if fd, err = unix.FcntlInt(uintptr(segment.FD), unix.F_DUPFD_CLOEXEC, 0); err == nil {
			fds = append(fds, fd)
			c.reply.Opened = append(c.reply.Opened, segment.Segment)
			c.sent[segment.ID] = true
		}
	}
	for id := range c.sent {
		if !listed[id] {
			c.reply.Closed = append(c.reply.Closed, id)
			delete(c.sent, id)
		}
	}
	return fds, err
}
