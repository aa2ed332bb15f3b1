package groups

import (
	"bufio"
	"context"
	"encoding/json"
	"net"
	"time"

	"github.com/framedb/framedb/actors/internal/job"
	"github.com/framedb/framedb/client/wire"
)

const (
	// maxLine is the maximum length of a request. It is enough to acknowledge a few thousand
	// frames.
	maxLine = 1 << 20
	// maxWaiting bounds ConsumeRequest.Wait.
	maxWaiting = 30 * time.Second
	// helloTimeout bounds the wait for a connection's first line.
	helloTimeout = 10 * time.Second
	// slowest is the minimum rate at which a consumer must read its answer, in bytes per
	// second.
	slowest = 1 << 20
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
	watchPeer(conn)
	lines := bufio.NewScanner(in)
	lines.Buffer(nil, maxLine)
	conn.SetReadDeadline(time.Now().Add(helloTimeout))
	if !lines.Scan() {
		return
	}
	conn.SetReadDeadline(time.Time{})
	var hello wire.Consume
	err := readLine(lines.Bytes(), &hello)
	var c *Consumer
	var answer wire.Consuming
	if err == nil {
		c, answer, err = h.Open(ctx, hello)
	}
	if err != nil {
		send(conn, wire.Consuming{Error: wire.AsError(err)}, nil)
		return
	}
	defer func() { c.Close(ctx.Err() != nil) }()
	defer context.AfterFunc(c.ctx, func() { conn.Close() })() // when a worker panics
	if send(conn, answer, nil) == nil {
		c.converse(ctx, conn, lines)
	}
}

func readLine(line []byte, into any) error {
	if err := json.Unmarshal(line, into); err != nil {
		return wire.Errorf(wire.CodeMalformed, "cannot read the request: %v", err)
	}
	return nil
}

// watchPeer enables TCP keep-alive, to detect a peer whose machine is gone.
func watchPeer(conn net.Conn) {
	if inner, ok := conn.(interface{ NetConn() net.Conn }); ok {
		conn = inner.NetConn()
	}
	if tcp, ok := conn.(*net.TCPConn); ok {
		tcp.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true, Idle: 5 * time.Second, Interval: 2 * time.Second, Count: 3})
	}
}

// request is a line that a consumer sent.
type request struct {
	wire.ConsumeRequest
	bad error // the line is malformed; the connection will be closed
}

// converse answers requests until the connection closes or ctx ends.
func (c *Consumer) converse(ctx context.Context, conn net.Conn, lines *bufio.Scanner) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	requests := make(chan request)
	c.workers.Go(func() {
		defer close(requests)
		for good := true; good && lines.Scan(); {
			var r request
			r.bad = readLine(lines.Bytes(), &r.ConsumeRequest)
			good = r.bad == nil
			select {
			case requests <- r:
			case <-ctx.Done():
				return
			}
		}
	})
	defer conn.Close() // ends the reader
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
		if next.bad != nil {
			send(conn, wire.ConsumeAnswer{Error: wire.AsError(next.bad)}, nil)
			return
		}
		var err error
		if next, err = c.answer(ctx, conn, next.ConsumeRequest, requests); err != nil {
			return
		}
	}
}

// answer handles one request. It stops waiting for frames when the consumer disconnects or
// sends another request, which it then returns.
func (c *Consumer) answer(ctx context.Context, conn net.Conn, r wire.ConsumeRequest, requests <-chan request) (next *request, err error) {
	if r.Take < 0 || r.Take > wire.MaxTake {
		err := wire.InField("take", wire.Errorf(wire.CodeInvalidArgument, "%d is out of range: give 0 to %d", r.Take, wire.MaxTake))
		return nil, send(conn, wire.ConsumeAnswer{Error: wire.AsError(err)}, nil)
	}
	done := r.Ack
	if r.Take == 0 || len(r.Nack) > 0 {
		err, done = c.End(ctx, r.Ack, r.Nack), nil
	}
	got := &Frames{}
	if err == nil && r.Take > 0 {
		want := Want{Frames: r.Take, Wait: milliseconds(r.Wait), Linger: milliseconds(r.Linger), Done: done}
		got, next, err = c.takeUntil(ctx, want, requests)
	}
	if err != nil {
		return next, send(conn, wire.ConsumeAnswer{Error: wire.AsError(err)}, nil)
	}
	defer got.Release()
	answer := wire.ConsumeAnswer{Frames: make([]wire.ConsumedFrame, len(got.List))}
	data := make(net.Buffers, len(got.List))
	for i, f := range got.List {
		answer.Frames[i], data[i] = f.ConsumedFrame, f.Data
	}
	return next, send(conn, answer, data)
}

// takeUntil is like Take but stops waiting when the next request arrives, and returns that
// request.
func (c *Consumer) takeUntil(ctx context.Context, w Want, requests <-chan request) (got *Frames, next *request, err error) {
	waiting, cancel := context.WithCancel(ctx)
	defer cancel()
	var watching job.Group
	watching.Go(func() {
		select {
		case r, more := <-requests:
			if more {
				next = &r
			}
			cancel()
		case <-waiting.Done():
		}
	})
	got, err = c.Take(waiting, w)
	cancel()
	watching.Wait()
	return got, next, err
}

func milliseconds(n int64) time.Duration {
	return min(time.Duration(min(max(n, 0), maxWaiting.Milliseconds()))*time.Millisecond, maxWaiting)
}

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
	conn.SetWriteDeadline(time.Now().Add(helloTimeout + time.Duration(total/slowest)*time.Second))
	_, err = all.WriteTo(conn)
	return err
}
