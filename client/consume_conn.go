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
)

// consumerConn is a consumer's connection to its agent; see wire.ConsumePath. One
// goroutine reads the responses, which arrive in request order.
type consumerConn struct {
	agent *agent
	conn  io.ReadWriteCloser
	in    *bufio.Reader
	read  sync.WaitGroup
	// movable is wire.Consuming.Movable. Such an agent also knows why frames are returned.
	movable   bool
	heard     atomic.Pointer[time.Time] // when the agent last showed that it is alive
	abandoned chan struct{}             // closed when the consumer stops using the connection

	mu      sync.Mutex // held while a request is written
	waiting chan waiter
	broken  chan struct{} // closed when the reader exits
	err     error         // valid after broken is closed

	ends   *runEnds        // the consumer's
	memory *consumerMemory // nil without shared memory
	closed sync.Once       // several goroutines may call close
}

type waiter struct {
	result chan consumerResult
	gone   chan struct{} // closed when nobody waits for the result
	dead   *time.Timer   // closes the connection if no response arrives
}

type consumerResult struct {
	frames []*Frame
	err    error
}

// maxInFlight bounds the requests that wait for a response.
const maxInFlight = 256

// dialConsumer opens a connection. ctx bounds only the opening.
func dialConsumer(ctx context.Context, c *Client, a *agent, hello wire.Consume, ends *runEnds) (*consumerConn, wire.Consuming, error) {
	var answer wire.Consuming
	ctx, release := c.agents.guard(ctx, a, silentAfter)
	defer release()
	lasting, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer context.AfterFunc(ctx, cancel)()
	late := time.AfterFunc(c.cfg.Timeout, cancel)
	req, err := http.NewRequestWithContext(lasting, http.MethodGet, a.base+wire.ConsumePath, nil)
	if err != nil {
		cancel()
		return nil, answer, wire.Errorf(wire.CodeInvalidArgument, "%v", err)
	}
	req.Header.Set("Connection", "Upgrade")
	req.Header.Set("Upgrade", wire.ConsumeProtocol)
	c.written.demand(req)
	res, err := a.do(req)
	late.Stop() // the greeting takes as long as a failover of the cluster
	if err != nil {
		cancel()
		return nil, answer, newTransportError(a.addr, err)
	}
	conn, isUpgraded := res.Body.(io.ReadWriteCloser)
	if res.StatusCode != http.StatusSwitchingProtocols || !isUpgraded {
		defer cancel()
		defer res.Body.Close()
		return nil, answer, notUpgraded(a, res)
	}
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	l := &consumerConn{agent: a, ends: ends, conn: conn, in: bufio.NewReaderSize(conn, 64<<10), waiting: make(chan waiter, maxInFlight), broken: make(chan struct{}), abandoned: make(chan struct{})}
	l.memory, hello.Memory = openConsumerMemory(ctx, c, a)
	if err := l.hello(hello, &answer); err != nil {
		l.memory.release()
		conn.Close()
		cancel()
		return nil, answer, err
	}
	l.movable = answer.Movable
	l.heard.Store(new(time.Now()))
	l.read.Go(func() {
		defer cancel()
		l.receive()
	})
	return l, answer, nil
}

// notUpgraded returns the error for a response that did not switch protocols.
func notUpgraded(a *agent, res *http.Response) error {
	if res.StatusCode < http.StatusBadRequest {
		return wire.Errorf(wire.CodeUnavailable, "%s did not upgrade the connection: check that proxies forward the Upgrade header", a.addr)
	}
	err := refusal(a, res)
	if res.StatusCode == http.StatusNotFound || res.StatusCode == http.StatusMethodNotAllowed { // another agent may be newer
		return wire.Errorf(wire.CodeUnavailable, "%s does not serve consumers; if it is an older agent, upgrade it: %v", a.addr, err)
	}
	return err
}

func (l *consumerConn) hello(hello wire.Consume, answer *wire.Consuming) error {
	if err := l.write(hello); err != nil {
		return err
	}
	if err := l.line(answer); err != nil {
		return err
	}
	if answer.Error != nil {
		return answer.Error
	}
	return nil
}

func (l *consumerConn) write(v any) error {
	line, err := json.Marshal(v)
	if err != nil {
		return wire.Errorf(wire.CodeInvalidArgument, "cannot encode the request as JSON: %v", err)
	}
	if _, err := l.conn.Write(append(line, '\n')); err != nil {
		return &transportError{addr: l.agent.addr, err: err, sent: true}
	}
	return nil
}

func (l *consumerConn) line(into any) error {
	line, err := l.in.ReadBytes('\n')
	if err != nil {
		return &transportError{addr: l.agent.addr, err: err, sent: true}
	}
	if err := json.Unmarshal(line, into); err != nil {
		return &transportError{addr: l.agent.addr, err: err, sent: true}
	}
	return nil
}

// receive reads answers until the connection ends.
func (l *consumerConn) receive() {
	defer close(l.broken)
	defer l.conn.Close()
	for {
		frames, refused, err := l.answer()
		if err != nil {
			l.err = err
			return
		}
		l.heard.Store(new(time.Now()))
		select {
		case w := <-l.waiting:
			w.dead.Stop()
			select {
			case w.result <- consumerResult{frames, refused}:
			case <-w.gone:
				forgetAll(frames)
			}
		default:
			forgetAll(frames)
			l.err = &transportError{addr: l.agent.addr, err: errUnsolicited, sent: true}
			return
		}
	}
}

var errUnsolicited = wire.Errorf(wire.CodeInternal, "unsolicited response from the agent")

// answer reads one answer with its frames.
func (l *consumerConn) answer() (frames []*Frame, refused, err error) {
	var a wire.ConsumeAnswer
	if err := l.line(&a); err != nil {
		return nil, nil, err
	}
	if a.Error != nil {
		return nil, a.Error, nil
	}
	l.ends.note(&a)
	frames = make([]*Frame, len(a.Frames))
	for i, f := range a.Frames {
		if frames[i], err = l.frame(f); err != nil {
			forgetAll(frames[:i])
			return nil, nil, &transportError{addr: l.agent.addr, err: err, sent: true}
		}
	}
	return frames, nil, nil
}

// frame reads the data of a frame, or finds it in shared memory.
func (l *consumerConn) frame(f wire.ConsumedFrame) (*Frame, error) {
	if f.Length < 0 || f.Length > wire.MaxFrame {
		return nil, wire.Errorf(wire.CodeInternal, "invalid frame length %d", f.Length)
	}
	if f.Memory != nil {
		return l.memory.frame(f)
	}
	data := make([]byte, f.Length)
	_, err := io.ReadFull(l.in, data)
	return &Frame{ConsumedFrame: f, Data: data}, err
}

// ask sends a request and returns its response. If ctx ends first, it interrupts the
// agent's wait and returns any frames that were already delivered.
func (l *consumerConn) ask(ctx context.Context, r wire.ConsumeRequest) ([]*Frame, error) {
	w, err := l.send(r)
	defer close(w.gone)
	if err != nil {
		return nil, err
	}
	ended := ctx.Done()
	for {
		select {
		case result := <-w.result:
			return result.frames, result.err
		case <-l.broken:
			return nil, l.err
		case <-l.abandoned:
			return nil, &transportError{addr: l.agent.addr, err: errAbandoned, sent: true}
		case <-ended:
			ended = nil
			l.tell(wire.ConsumeRequest{}, 0) // interrupts the previous request
		}
	}
}

var errAbandoned = errors.New("the consumer is changing agents")

// tell sends a request that takes no frames, and waits for its response for at most patience.
func (l *consumerConn) tell(r wire.ConsumeRequest, waitLimit time.Duration) {
	w, err := l.send(r)
	defer close(w.gone)
	if err != nil || waitLimit == 0 {
		return
	}
	select {
	case <-w.result:
	case <-l.broken:
	case <-time.After(waitLimit):
	}
}

func (l *consumerConn) send(r wire.ConsumeRequest) (waiter, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	timeout := longestWait + time.Duration(r.Linger)*time.Millisecond + contactTimeout*5
	w := waiter{result: make(chan consumerResult), gone: make(chan struct{}), dead: time.AfterFunc(timeout, func() { l.conn.Close() })}
	select {
	case l.waiting <- w:
	case <-l.broken:
		w.dead.Stop()
		return w, l.err
	}
	return w, l.write(r)
}

func (l *consumerConn) close() {
	l.conn.Close()
	l.read.Wait()
	l.closed.Do(l.memory.release)
}
