package sharedmem

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
)

const (
	// answerTimeout bounds the wait for an answer. A frozen agent delays a caller once by this
	// time. A longer bound would allow larger frames from slower masters.
	answerTimeout = time.Second
	// retryAfter is how long the client waits to redial after a failure. Callers read from
	// Redis meanwhile.
	retryAfter = time.Second
	// releaseDelay is how long a released pin may wait to be sent with the next request. A
	// shorter time causes more wake-ups in programs that read only occasionally.
	releaseDelay = 500 * time.Millisecond
	// idleAfter is how long unused connections stay open. A segment that the agent has closed
	// is freed only when no process maps it.
	idleAfter = 30 * time.Second
)

// Client gets frames from the agent of this node. Safe for concurrent use.
type Client struct {
	path     string
	reader   uint64
	token    func() string
	segments segments
	wanted   wantedCache
	work     sync.WaitGroup // the scheduled call of tidy

	mu     sync.Mutex
	idle   []*conn   // guarded by mu, like all fields below; most recently used last
	held   *heldConn // nil until Hold is called
	open   int       // connections that are not closed
	retry  time.Time // earliest time for the next dial
	used   time.Time // when a connection was last taken
	timer  *time.Timer
	dueAt  time.Time
	closed bool
}

// New returns a client for the agent whose API socket is at path. It dials on the first
// request. token is called for each connection and returns the API token or "".
func New(path string, token func() string) *Client {
	return &Client{
		path: SocketPath(path), reader: rand.Uint64(), token: token,
		segments: segments{byID: map[SegmentID]*segment{}},
	}
}

// Close closes all connections. Views stay valid until they are released.
func (c *Client) Close() {
	c.mu.Lock()
	c.closed = true
	idle := c.idle
	if c.held != nil {
		idle = append(idle, c.held.conn)
	}
	c.idle = nil
	if c.timer != nil && c.timer.Stop() {
		c.work.Done()
	}
	c.mu.Unlock()
	for _, cn := range idle {
		cn.retire()
	}
	c.work.Wait()
}

// View is one frame in shared memory, or the reason why there is none.
type View struct {
	Status Status
	// Data is the frame if Status is InMemory. It is valid until Release and read-only:
	// writing to it crashes the program.
	Data []byte

	segments *segments // nil after Release
	segment  SegmentID
	conn     *conn // holds the pin; nil for a view from At
	pin      uint32
}

// Release releases the frame. Data must not be used afterwards. Further calls do nothing.
func (v *View) Release() {
	if v.segments == nil {
		return
	}
	v.segments.done(v.segment)
	v.segments, v.Data = nil, nil
	if v.conn != nil {
		v.conn.release(v.pin)
	}
}

// Views requests frames and appends one View for each key to views. The request must have
// at most MaxKeys keys. Its Released field is ignored.
//
// Errors: ErrUnavailable (there is no agent, it refuses, or it does not answer in
// time), ErrTooLarge (the keys are too long for one packet), ctx.Err().
func (c *Client) Views(ctx context.Context, r Request, views []View) ([]View, error) {
	cn, err := c.take(ctx)
	if err != nil {
		return views, err
	}
	answer, err := cn.roundTrip(ctx, r)
	if err == nil && len(answer.Found) != len(r.Keys) {
		err = wire.Errorf(wire.CodeMalformed, "%d answers to %d keys", len(answer.Found), len(r.Keys))
	}
	if err != nil {
		c.fail(cn, err)
		return views, unavailable(err)
	}
	before := len(views)
	for _, f := range answer.Found {
		v := View{Status: f.Status}
		if f.Status == InMemory {
			if v, err = c.segments.view(f.Location); err != nil {
				break
			}
			v.conn, v.pin = cn, f.Pin
			cn.pins.Add(1)
		}
		views = append(views, v)
	}
	if err != nil {
		for i := range views[before:] {
			views[before+i].Release()
		}
		c.fail(cn, err)
		return views[:before], unavailable(err)
	}
	c.put(cn)
	return views, nil
}

// At returns a view of a frame that the agent has already pinned for this program, such as
// one delivered to a consumer. The agent controls that pin; Release does not affect it.
// The first view in a segment costs a request to the agent.
//
// Errors: ErrNotFound (the agent has restarted and lacks the segment), ErrInvalidArgument
// (the location is outside the segment), ErrUnavailable, ctx.Err().
func (c *Client) At(ctx context.Context, at Location) (View, error) {
	v, err := c.segments.view(at)
	if !errors.Is(err, wire.ErrNotFound) {
		return v, err
	}
	if c.held != nil {
		if err := c.held.roundTrip(ctx, Request{Segments: []SegmentID{at.Segment}}); err != nil {
			return View{}, unavailable(err)
		}
		return c.segments.view(at)
	}
	cn, err := c.take(ctx)
	if err != nil {
		return View{}, err
	}
	if _, err := cn.roundTrip(ctx, Request{Segments: []SegmentID{at.Segment}}); err != nil {
		c.fail(cn, err)
		return View{}, unavailable(err)
	}
	defer c.put(cn) // deferred, because closing the last connection unmaps the segments
	return c.segments.view(at)
}

func unavailable(err error) error {
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	return wire.Errorf(wire.CodeUnavailable, "shared memory is unavailable: %v", err)
}

// take returns an idle connection, or a new one.
func (c *Client) take(ctx context.Context) (*conn, error) {
	now := time.Now()
	c.mu.Lock()
	c.used = now
	if n := len(c.idle); n > 0 {
		cn := c.idle[n-1]
		c.idle = c.idle[:n-1]
		c.mu.Unlock()
		return cn, nil
	}
	if c.closed || now.Before(c.retry) {
		c.mu.Unlock()
		return nil, wire.Errorf(wire.CodeUnavailable, "shared memory is unavailable: a recent attempt failed, or the client is closed")
	}
	c.open++
	c.mu.Unlock()
	cn, err := dial(ctx, c)
	if err != nil {
		c.connClosed()
		c.pause()
		return nil, unavailable(err)
	}
	return cn, nil
}

func (c *Client) put(cn *conn) {
	c.mu.Lock()
	if !c.closed {
		c.idle = append(c.idle, cn)
		cn = nil
	}
	c.mu.Unlock()
	if cn != nil {
		cn.retire()
	}
}

// fail discards a connection, and also the idle ones, which are probably broken too.
func (c *Client) fail(cn *conn, err error) {
	cn.retire()
	if errors.Is(err, context.Canceled) || errors.Is(err, wire.ErrTooLarge) {
		return
	}
	c.mu.Lock()
	idle := c.idle
	c.idle = nil
	c.mu.Unlock()
	for _, cn := range idle {
		cn.retire()
	}
	c.pause()
}

func (c *Client) pause() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.retry = time.Now().Add(retryAfter)
}

// connClosed counts a closed connection. After the last one it unmaps the segments, because
// a restarted agent has new ones.
func (c *Client) connClosed() {
	c.mu.Lock()
	c.open--
	last := c.open == 0
	c.mu.Unlock()
	if last {
		c.segments.closeAll()
	}
}

// releaseSoon schedules the sending of released pins, in case no request follows.
func (c *Client) releaseSoon() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.wakeLocked(releaseDelay)
}

// wakeLocked schedules tidy to run within the given duration.
func (c *Client) wakeLocked(after time.Duration) {
	at := time.Now().Add(after)
	if c.closed || c.timer != nil && !at.Before(c.dueAt) {
		return
	}
	if c.timer != nil {
		if !c.timer.Stop() {
			return // tidy has started and waits for the lock
		}
		c.work.Done()
	}
	c.work.Add(1)
	c.timer, c.dueAt = time.AfterFunc(after, c.tidy), at
}

// tidy sends the released pins of idle connections, and closes connections after
// idleAfter.
func (c *Client) tidy() {
	defer c.work.Done()
	c.mu.Lock()
	c.timer = nil
	old := time.Since(c.used) >= idleAfter
	var waiting, unused []*conn
	kept := c.idle[:0]
	for _, cn := range c.idle {
		switch {
		case cn.hasReleased():
			waiting = append(waiting, cn)
		case old && cn.pins.Load() == 0:
			unused = append(unused, cn)
		default:
			kept = append(kept, cn)
		}
	}
	clear(c.idle[len(kept):])
	c.idle = kept
	held := c.held
	if len(kept)+len(waiting) > 0 || held != nil {
		c.wakeLocked(idleAfter)
	}
	c.mu.Unlock()
	if held != nil {
		held.roundTrip(context.Background(), Request{}) // the agent may have closed segments
	}
	for _, cn := range unused {
		cn.retire()
	}
	for _, cn := range waiting {
		if _, err := cn.roundTrip(context.Background(), Request{}); err != nil {
			c.fail(cn, err)
		} else {
			c.put(cn)
		}
	}
}
