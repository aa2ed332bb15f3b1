package client

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/upgrade"
)

// consumerConn is a consumer's connection to its agent; see wire.ConsumePath. One
// goroutine reads the responses, which arrive in request order.
type consumerConn struct {
	agent     *agent
	conn      io.ReadWriteCloser
	in        *bufio.Reader
	read      sync.WaitGroup
	lastSeen  atomic.Pointer[time.Time] // when the agent last showed that it is alive
	abandoned chan struct{}             // closed when the consumer stops using the connection

	mu      sync.Mutex // held while a request is written
	waiting chan waiter
	broken  chan struct{} // closed when the reader exits
	err     error         // valid after broken is closed

	ends   *runEnds        // the consumer's
	note   func(string)    // the consumer's
	memory *consumerMemory // nil without shared memory
	closed sync.Once       // several goroutines may call close
}

type waiter struct {
	result    chan consumerResult
	abandoned chan struct{} // closed when nobody waits for the result
	timeout   *time.Timer   // closes the connection if no response arrives
}

type consumerResult struct {
	frames []*Frame
	data   *wire.NamedData
	err    error
}

// maxInFlight bounds the requests that wait for a response.
const maxInFlight = 256

// dialConsumer opens a connection. ctx bounds only the opening.
func dialConsumer(ctx context.Context, c *Client, a *agent, hello wire.Consume, ends *runEnds, note func(string)) (*consumerConn, wire.Consuming, error) {
	var answer wire.Consuming
	ctx, release := c.agents.guard(ctx, a, silentAfter)
	defer release()
	connCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer context.AfterFunc(ctx, cancel)()
	late := time.AfterFunc(c.cfg.Timeout, cancel)
	req, err := http.NewRequestWithContext(connCtx, http.MethodGet, a.base+wire.ConsumePath, nil)
	if err != nil {
		cancel()
		return nil, answer, wire.Errorf(wire.CodeInvalidArgument, "%v", err)
	}
	c.written.setMinIndex(req)
	conn, res, err := upgrade.Do(req, wire.ConsumeProtocol, a.do)
	late.Stop() // the greeting takes as long as a failover of the cluster
	if err != nil {
		cancel()
		return nil, answer, newTransportError(a.addr, err)
	}
	if conn == nil {
		defer cancel()
		defer res.Body.Close()
		return nil, answer, notUpgraded(a, res)
	}
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	cc := &consumerConn{agent: a, ends: ends, note: note, conn: conn, in: bufio.NewReaderSize(conn, 64<<10), waiting: make(chan waiter, maxInFlight), broken: make(chan struct{}), abandoned: make(chan struct{})}
	cc.memory, hello.Memory = openConsumerMemory(ctx, c, a)
	if err := cc.hello(hello, &answer); err != nil {
		cc.memory.release()
		conn.Close()
		cancel()
		return nil, answer, err
	}
	cc.lastSeen.Store(new(time.Now()))
	cc.read.Go(func() {
		defer cancel()
		cc.receive()
	})
	return cc, answer, nil
}

// notUpgraded returns the error for a response that did not switch protocols.
func notUpgraded(a *agent, res *http.Response) error {
	if res.StatusCode < http.StatusBadRequest {
		return wire.Errorf(wire.CodeUnavailable, "%s did not upgrade the connection: check that proxies forward the Upgrade header", a.addr)
	}
	err := errorOfResponse(a, res)
	if wire.AsError(err).Field == "source" { // the agent took the request for one of plain HTTP
		return wire.Errorf(wire.CodeInvalidArgument, "a proxy at %s has dropped the header Upgrade: let it pass Upgrade and Connection, as docs/consumer-protocol.md shows for nginx", a.addr)
	}
	return err
}

func (cc *consumerConn) hello(hello wire.Consume, answer *wire.Consuming) error {
	if err := cc.write(hello); err != nil {
		return err
	}
	if err := cc.line(answer); err != nil {
		return err
	}
	if answer.Error != nil {
		return answer.Error
	}
	return nil
}

func (cc *consumerConn) write(v any) error {
	line, err := json.Marshal(v)
	if err != nil {
		return wire.Errorf(wire.CodeInvalidArgument, "cannot encode the request as JSON: %v", err)
	}
	return cc.writeBytes(append(line, '\n'))
}

func (cc *consumerConn) writeBytes(b []byte) error {
	if _, err := cc.conn.Write(b); err != nil {
		return &transportError{addr: cc.agent.addr, err: err, sent: true}
	}
	return nil
}

func (cc *consumerConn) line(dst any) error {
	line, err := cc.in.ReadBytes('\n')
	if err != nil {
		return &transportError{addr: cc.agent.addr, err: err, sent: true}
	}
	if err := json.Unmarshal(line, dst); err != nil {
		return &transportError{addr: cc.agent.addr, err: err, sent: true}
	}
	return nil
}

// receive reads answers until the connection ends.
func (cc *consumerConn) receive() {
	defer close(cc.broken)
	defer cc.conn.Close()
	for {
		result, err := cc.answer()
		if err != nil {
			cc.err = err
			return
		}
		cc.lastSeen.Store(new(time.Now()))
		select {
		case w := <-cc.waiting:
			w.timeout.Stop()
			select {
			case w.result <- result:
			case <-w.abandoned:
				forgetAll(result.frames)
			}
		default:
			forgetAll(result.frames)
			cc.err = &transportError{addr: cc.agent.addr, err: errUnsolicited, sent: true}
			return
		}
	}
}

var errUnsolicited = wire.Errorf(wire.CodeInternal, "unsolicited response from the agent")

// answer reads one answer with its frames or its named data.
func (cc *consumerConn) answer() (_ consumerResult, err error) {
	var a wire.ConsumeAnswer
	if err := cc.line(&a); err != nil {
		return consumerResult{}, err
	}
	if a.Error != nil {
		return consumerResult{err: a.Error}, nil
	}
	if a.Data != nil {
		return consumerResult{data: a.Data}, cc.readData(a.Data)
	}
	cc.ends.record(&a)
	for _, note := range a.Notes {
		cc.note(note)
	}
	frames := make([]*Frame, len(a.Frames))
	for i, f := range a.Frames {
		if frames[i], err = cc.frame(f); err != nil {
			forgetAll(frames[:i])
			return consumerResult{}, &transportError{addr: cc.agent.addr, err: err, sent: true}
		}
	}
	return consumerResult{frames: frames}, nil
}

// readData reads the bytes that follow an answer with named data.
func (cc *consumerConn) readData(d *wire.NamedData) error {
	if d.Length < 0 || d.Length > wire.MaxDataBytes {
		return &transportError{addr: cc.agent.addr, err: wire.Errorf(wire.CodeInternal, "invalid data length %d", d.Length), sent: true}
	}

	d.Bytes = make([]byte, d.Length)
	if _, err := io.ReadFull(cc.in, d.Bytes); err != nil {
		return &transportError{addr: cc.agent.addr, err: err, sent: true}
	}
	return nil
}

// frame reads the data of a frame, or finds it in shared memory.
func (cc *consumerConn) frame(f wire.ConsumedFrame) (*Frame, error) {
	if f.Length < 0 || f.Length > wire.MaxFrame {
		return nil, wire.Errorf(wire.CodeInternal, "invalid frame length %d", f.Length)
	}
	if f.Memory != nil {
		return cc.memory.frame(f)
	}
	data := make([]byte, f.Length)
	_, err := io.ReadFull(cc.in, data)
	return &Frame{ConsumedFrame: f, Data: data}, err
}

// roundTrip sends a request and returns its response. If ctx ends first, it interrupts the
// agent's wait and returns any frames that were already delivered.
func (cc *consumerConn) roundTrip(ctx context.Context, r wire.ConsumeRequest) (consumerResult, error) {
	w, err := cc.send(r)
	defer close(w.abandoned)
	if err != nil {
		return consumerResult{}, err
	}
	ended := ctx.Done()
	for {
		select {
		case result := <-w.result:
			return result, result.err
		case <-cc.broken:
			return consumerResult{}, cc.err
		case <-cc.abandoned:
			return consumerResult{}, &transportError{addr: cc.agent.addr, err: errAbandoned, sent: true}
		case <-ended:
			ended = nil
			cc.notify(wire.ConsumeRequest{}, 0) // interrupts the previous request
		}
	}
}

var errAbandoned = errors.New("the consumer is changing agents")

// notify sends a request that takes no frames, and waits for its response for at most patience.
func (cc *consumerConn) notify(r wire.ConsumeRequest, waitLimit time.Duration) {
	w, err := cc.send(r)
	defer close(w.abandoned)
	if err != nil || waitLimit == 0 {
		return
	}
	select {
	case <-w.result:
	case <-cc.broken:
	case <-time.After(waitLimit):
	}
}

func (cc *consumerConn) send(r wire.ConsumeRequest) (waiter, error) {
	cc.mu.Lock()
	defer cc.mu.Unlock()
	timeout := longestWait + time.Duration(r.Linger)*time.Millisecond + contactTimeout*5
	w := waiter{result: make(chan consumerResult), abandoned: make(chan struct{}), timeout: time.AfterFunc(timeout, func() { cc.conn.Close() })}
	select {
	case cc.waiting <- w:
	case <-cc.broken:
		w.timeout.Stop()
		return w, cc.err
	}
	return w, cc.writeRequest(r)
}

// writeRequest writes a request's line, and the bytes of its named data.
func (cc *consumerConn) writeRequest(r wire.ConsumeRequest) error {
	if err := cc.write(r); err != nil || r.Forward == nil {
		return err
	}

	for _, d := range r.Forward.Data {
		if err := cc.writeBytes(d.Bytes); err != nil {
			return err
		}
	}
	return nil
}

func (cc *consumerConn) close() {
	cc.conn.Close()
	cc.read.Wait()
	cc.closed.Do(cc.memory.release)
}
