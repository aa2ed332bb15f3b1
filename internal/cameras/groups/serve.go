package groups

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/groups/membership"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

const (
	// maxLine is the maximum length of a request. It is enough to acknowledge a few thousand
	// frames.
	maxLine = 1 << 20
	// maxWaiting bounds ConsumeRequest.Wait.
	maxWaiting = 30 * time.Second
	// helloTimeout bounds the wait for a connection's first line.
	helloTimeout = 10 * time.Second
	// getTimeout bounds a read of named data. Clients give up a connection that is silent for 15 s.
	getTimeout = 10 * time.Second
	// drainTimeout bounds the wait for the remaining requests of a connection that has failed.
	drainTimeout = time.Second
	// minReadRate is the minimum rate at which a consumer must read its answer, in bytes per
	// second.
	minReadRate = 1 << 20
)

// Serve runs the protocol of wire.ConsumePath on conn, and closes conn when it is done. If
// ctx ends because the agent is stopping, the consumer has a minute to reconnect to any
// agent.
func (h *Hub) Serve(ctx context.Context, conn net.Conn, in *bufio.Reader) {
	defer conn.Close()
	if !h.begin() {
		return
	}
	defer h.serving.Done()
	h.contain(func() { h.serve(ctx, conn, in) })
}

func (h *Hub) serve(ctx context.Context, conn net.Conn, in *bufio.Reader) {
	conn.SetReadDeadline(time.Now().Add(helloTimeout))
	line, err := nextLine(in)
	if err != nil {
		return
	}
	conn.SetReadDeadline(time.Time{})
	var hello struct {
		wire.Consume
		Writable []string `json:"writable"` // the API sets it for a narrow token
	}
	err = readLine(line, &hello)
	var c *Consumer
	var answer wire.Consuming
	if err == nil {
		c, answer, err = h.openForProgram(ctx, hello.Consume)
	}
	if err != nil {
		if ctx.Err() == nil { // otherwise the consumer must try another agent
			send(conn, wire.Consuming{Error: wire.AsError(err), Wait: mustWait(err)}, nil)
		}
		return
	}
	c.writable = hello.Writable
	defer func() { c.Close(ctx.Err() != nil) }()
	defer context.AfterFunc(c.ctx, func() { conn.Close() })() // when a worker panics
	if send(conn, answer, nil) == nil {
		c.serveRequests(ctx, conn, in)
	}
}

func readLine(line []byte, dst any) error {
	if err := json.Unmarshal(line, dst); err != nil {
		return wire.Errorf(wire.CodeMalformed, "cannot read the request: %v", err)
	}
	return nil
}

// serveRequests answers requests until the connection closes or ctx ends.
func (c *Consumer) serveRequests(ctx context.Context, conn net.Conn, in *bufio.Reader) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	requests := make(chan request)
	c.workers.Go(func() {
		defer close(requests)
		for ok := true; ok; {
			r, err := c.readRequest(in)
			if err != nil {
				return
			}
			ok = r.parseErr == nil
			select {
			case requests <- r:
			case <-ctx.Done():
				return
			}
		}
	})
	defer conn.Close() // ends the reader
	defer context.AfterFunc(c.ctx, cancel)()
	var next *request
	for {
		if next == nil {
			select {
			case r, more := <-requests:
				if !more {
					return
				}
				next = &r
			case <-ctx.Done():
				return
			}
		}
		if next.parseErr != nil {
			send(conn, wire.ConsumeAnswer{Error: wire.AsError(next.parseErr)}, nil)
			return
		}
		var err error
		if next, err = c.answer(ctx, conn, *next, requests); err != nil {
			if ctx.Err() == nil {
				c.drain(conn, next, requests)
			}
			return
		}
	}
}

// drain notes what the consumer said about its frames after the last request that could be
// answered. Close sends that to Redis.
func (c *Consumer) drain(conn net.Conn, next *request, requests <-chan request) {
	conn.SetReadDeadline(time.Now().Add(drainTimeout))
	if next != nil && next.parseErr == nil {
		c.applyRequest(next.ConsumeRequest)
	}
	for r := range requests {
		if r.parseErr == nil {
			c.applyRequest(r.ConsumeRequest)
		}
	}
}

// applyRequest applies the parts of a request that concern frames which the consumer holds.
func (c *Consumer) applyRequest(r wire.ConsumeRequest) {
	if r.Validate() != nil || r.Forward != nil { // it has not been forwarded
		return
	}
	c.locked(func(all membership.Locked) {
		c.ack(all, r.Ack)
		c.nack(all, r.Nack, groupstore.ReturnOf(&r))
	})
}

// answer handles one request. It stops waiting for frames when the consumer disconnects or
// sends another request, which it then returns.
func (c *Consumer) answer(ctx context.Context, conn net.Conn, r request, requests <-chan request) (next *request, err error) {
	if err := r.Validate(); err != nil {
		return nil, send(conn, wire.ConsumeAnswer{Error: wire.AsError(err)}, nil)
	}
	if r.Get != nil {
		return nil, c.answerGet(conn, r.Get)
	}
	if r.Forward != nil {
		if err := c.forwardIfRouted(c.ctx, r.Forward, r.buffer); err != nil { // not ctx: a started Redis call must finish
			return nil, c.refuse(conn, err)
		}
		r.Forward = nil
	}

	want := Want{Frames: r.Take, Wait: milliseconds(r.Wait), Linger: milliseconds(r.Linger)}
	if r.Take > 0 && len(r.Nack) == 0 && !r.Idle {
		want.Done = r.Ack // the usual request, which locks the memberships only for its Take
	} else {
		c.applyRequest(r.ConsumeRequest)
	}
	if r.Idle {
		c.Idle()
	}
	if r.Take == 0 || len(r.Nack) > 0 { // otherwise the request for frames carries the acknowledgements
		err = c.End(ctx, nil, nil)
	}
	got, gone := &Frames{}, false
	if err == nil && r.Take > 0 {
		got, next, gone, err = c.takeUntil(ctx, want, requests)
	}
	if err != nil {
		if ended := cmp.Or(ctx.Err(), c.ctx.Err()); ended != nil { // the consumer repeats the request at another agent
			return next, ended
		}
		return next, send(conn, wire.ConsumeAnswer{Error: wire.AsError(err)}, nil)
	}
	defer got.Release()
	if gone {
		c.noteReturns(got.ids(), membership.Unused)
		return nil, net.ErrClosed
	}
	return next, c.sendFrames(conn, got)
}

// refuse answers with an error. If the agent is stopping, the consumer repeats the request at another one.
func (c *Consumer) refuse(conn net.Conn, err error) error {
	if c.ctx.Err() != nil {
		return c.ctx.Err()
	}
	return send(conn, wire.ConsumeAnswer{Error: wire.AsError(err)}, nil)
}

// sendFrames answers with frames. They are unused if nothing could be sent.
func (c *Consumer) sendFrames(conn net.Conn, got *Frames) error {
	answer := wire.ConsumeAnswer{Frames: make([]wire.ConsumedFrame, len(got.List)), Ended: got.Ended, AllEnded: got.AllEnded, Notes: c.reader.TakeNotes()}
	var data net.Buffers
	for i, f := range got.List {
		if answer.Frames[i] = f.ConsumedFrame; len(f.Data) > 0 { // even an empty buffer costs a system call
			data = append(data, f.Data)
		}
		f.loan.Hand()
		c.noteShown(&f.ConsumedFrame)
	}
	err := send(conn, answer, data)
	if errors.Is(err, errNotSent) {
		c.noteReturns(got.ids(), membership.Unused)
	}
	return err
}

// takeUntil is like Take but stops waiting when the next request arrives, and returns that
// request. It also stops when the consumer is gone.
func (c *Consumer) takeUntil(ctx context.Context, w Want, requests <-chan request) (got *Frames, next *request, gone bool, err error) {
	interrupt := interruption{requests: requests}
	got, err = c.takeOrInterrupt(ctx, w, &interrupt)
	interrupt.poll()
	return got, interrupt.next, interrupt.gone, err
}

// interruption ends a wait for frames when the consumer sends another request or disconnects.
type interruption struct {
	requests <-chan request // nil for a consumer inside the agent
	next     *request
	gone     bool
}

func (i *interruption) note(r request, more bool) {
	if i.gone = !more; more {
		i.next = &r
	}
}

// poll notes what has arrived while the consumer did not wait.
func (i *interruption) poll() {
	if i.next != nil || i.gone {
		return
	}
	select {
	case r, more := <-i.requests:
		i.note(r, more)
	default:
	}
}

func milliseconds(n int64) time.Duration {
	return min(time.Duration(min(max(n, 0), maxWaiting.Milliseconds()))*time.Millisecond, maxWaiting)
}

// errNotSent is part of send's error if it wrote nothing.
var errNotSent = errors.New("the answer was not sent")

// send writes an answer, followed by the data.
func send(conn net.Conn, answer any, data net.Buffers) error {
	line, err := json.Marshal(answer)
	if err != nil {
		return err
	}
	all := append(net.Buffers{append(line, '\n')}, data...)
	total := 0
	for _, b := range all {
		total += len(b)
	}
	conn.SetWriteDeadline(time.Now().Add(helloTimeout + time.Duration(total/minReadRate)*time.Second))
	n, err := all.WriteTo(conn)
	if err != nil && n == 0 {
		return errors.Join(errNotSent, err)
	}
	return err
}
