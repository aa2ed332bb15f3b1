package client

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"sync"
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

	mu      sync.Mutex // held while a request is written
	waiting chan waiter
	broken  chan struct{} // closed when the reader exits
	err     error         // valid after broken is closed

	memory *consumerMemory // nil without shared memory
	closed sync.Once       // several goroutines may call close
}

type waiter struct {
	result chan consumerResult
	dead   *time.Timer // closes the connection if no response arrives
}

type consumerResult struct {
	frames []*Frame
	err    error
}

// maxInFlight bounds the requests that wait for a response.
const maxInFlight = 256

// dialConsumer opens a connection that lasts at most as long as ctx.
func dialConsumer(ctx context.Context, c *Client, a *agent, hello wire.Consume) (*consumerConn, wire.Consuming, error) {
	var answer wire.Consuming
	ctx, cancel := context.WithCancel(ctx)
	late := time.AfterFunc(c.cfg.Timeout, cancel)
	defer late.Stop()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, a.base+wire.ConsumePath, nil)
	if err != nil {
		cancel()
		return nil, answer, wire.Errorf(wire.CodeInvalidArgument, "%v", err)
	}
	req.Header.Set("Connection", "Upgrade")
	req.Header.Set("Upgrade", wire.ConsumeProtocol)
	c.written.demand(req)
	res, err := a.do(req)
	if err != nil {
		cancel()
		return nil, answer, newTransportError(a.addr, err)
	}
	conn, isUpgraded := res.Body.(io.ReadWriteCloser)
	if res.StatusCode != http.StatusSwitchingProtocols || !isUpgraded {
		defer cancel()
		defer res.Body.Close()
		if res.StatusCode < http.StatusBadRequest {
			return nil, answer, wire.Errorf(wire.CodeUnavailable, "%s did not upgrade the connection: check that proxies forward the Upgrade header", a.addr)
		}
		return nil, answer, refusal(a, res)
	}
	l := &consumerConn{agent: a, conn: conn, in: bufio.NewReaderSize(conn, 64<<10), waiting: make(chan waiter, maxInFlight), broken: make(chan struct{})}
	l.memory, hello.Memory = openConsumerMemory(ctx, c, a)
	if err := l.hello(hello, &answer); err != nil {
		l.memory.release()
		conn.Close()
		cancel()
		return nil, answer, err
	}
	l.read.Go(func() {
		defer cancel()
		l.receive()
	})
	return l, answer, nil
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
		select {
		case w := <-l.waiting:
			w.dead.Stop()
			w.result <- consumerResult{frames, refused}
		default:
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
	frames = make([]*Frame, len(a.Frames))
	for i, f := range a.Frames {
		if f.Length < 0 || f.Length > wire.MaxFrame {
			return nil, nil, &transportError{addr: l.agent.addr, err: wire.Errorf(wire.CodeInternal, "invalid frame length %d", f.Length), sent: true}
		}
		if frames[i], err = l.frame(f); err != nil {
			return nil, nil, &transportError{addr: l.agent.addr, err: err, sent: true}
		}
	}
	return frames, nil, nil
}

// frame reads the data of a frame, or finds it in shared memory.
func (l *consumerConn) frame(f wire.ConsumedFrame) (*Frame, error) {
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
	if err != nil {
		return nil, err
	}
	ended := ctx.Done()
	for {
		select {
		case result := <-w.result:
			return result.frames, result.err
		case <-l.broken:
			select {
			case result := <-w.result:
				return result.frames, result.err
			default:
				return nil, l.err
			}
		case <-ended:
			ended = nil
			if _, err := l.send(wire.ConsumeRequest{}); err != nil { // interrupts the previous request
				return nil, err
			}
		}
	}
}

func (l *consumerConn) send(r wire.ConsumeRequest) (waiter, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	timeout := longestWait + time.Duration(r.Linger)*time.Millisecond + contactTimeout*5
	w := waiter{result: make(chan consumerResult, 1), dead: time.AfterFunc(timeout, func() { l.conn.Close() })}
	select {
	case l.waiting <- w:
	case <-l.broken:
		w.dead.Stop()
		return w, l.err
	}
	if err := l.write(r); err != nil {
		return w, err
	}
	return w, nil
}

func (l *consumerConn) close() {
	l.conn.Close()
	l.read.Wait()
	l.closed.Do(l.memory.release)
}
