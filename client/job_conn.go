package client

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/lib/upgrade"
)

const (
	// jobCancelGrace is how long a canceled function may take to return a result that is still stored.
	jobCancelGrace = 5 * time.Second
	// jobByeTimeout is a little longer than the agent waits for the last results to be stored.
	jobByeTimeout = 35 * time.Second
	// jobSilence is how long an agent may be silent. Leaving it loses the running work, so this is long.
	jobSilence = 10 * time.Second
	// jobHomeInterval is how often a worker at another agent looks for its own.
	jobHomeInterval = 2 * time.Second
)

var (
	errJobConnLost = errors.New("the connection was lost")
	errJobMoves    = errors.New("the worker goes back to its own agent")
)

// jobConn is the connection of one worker; see docs/job-protocol.md. The goroutine of serve calls the
// function. It owns one that reads, two that probe agents, and one that leaves after a cancellation.
type jobConn struct {
	run   *jobRun
	agent *agent
	conn  io.ReadWriteCloser
	items *jobQueue
	// hasLeft is set before bye is sent.
	hasLeft atomic.Bool
	// part is the buffer for results that are streamed.
	part []byte
	// moving is closed when the worker should go back to its own agent, after its call.
	moving chan struct{}
	// working ends when no further call begins on this connection.
	working context.Context
	// places counts those that the worker has of the run's trial.
	places int

	writing sync.Mutex
	out     *bufio.Writer // guarded by writing
}

// dialJob opens a connection. ctx bounds only the opening.
func dialJob(ctx context.Context, r *jobRun, a *agent) (*jobConn, error) {
	c := r.job.client
	ctx, release := c.agents.guard(ctx, a, silentAfter)
	defer release()
	ctx, cancel := context.WithTimeout(ctx, c.cfg.Timeout)
	defer cancel()

	req, err := http.NewRequestWithContext(ctx, http.MethodGet, r.job.request(http.MethodGet).sub("work").url(a.base), nil)
	if err != nil {
		return nil, wire.Errorf(wire.CodeInvalidArgument, "%v", err)
	}
	c.written.setMinIndex(req)

	conn, res, err := upgrade.Do(req, jobwire.Protocol, a.do)
	if err != nil {
		return nil, newTransportError(a.addr, cause(ctx, err))
	}

	if conn != nil {
		if warning := res.Header.Get(jobwire.HeaderWarning); warning != "" {
			r.agentWarning.Do(func() { r.warnOfAgent(warning) })
		}
		return &jobConn{run: r, agent: a, conn: conn, items: newJobQueue(), moving: make(chan struct{}), out: bufio.NewWriterSize(conn, 64<<10)}, nil
	}

	defer res.Body.Close()
	if res.StatusCode < http.StatusBadRequest {
		return nil, notUpgraded(a, res)
	}
	return nil, errorOfResponse(a, res)
}

// serve processes items until the agent's last message, which it returns. It closes the connection.
func (jc *jobConn) serve(ctx context.Context) (last *jobwire.Message, err error) {
	var goroutines sync.WaitGroup
	open, closed := context.WithCancel(context.WithoutCancel(ctx))
	working, stopWorking := context.WithCancel(ctx)
	defer stopWorking()
	jc.working = working

	jc.send(jc.run.hello())
	goroutines.Go(func() {
		defer stopWorking()
		defer closed()
		defer jc.conn.Close()
		last, err = jc.read()
	})
	goroutines.Go(func() { jc.watchAgent(open) })
	goroutines.Go(func() { jc.watchHome(open) })
	goroutines.Go(func() {
		<-working.Done()
		if retry.Sleep(open, jobCancelGrace) {
			jc.leave(open)
		}
	})

	for {
		call := jc.items.next(working, jc.run.size.get(), jc.moving, jc.giveBackPlaces)
		if call == nil {
			break
		}
		jc.process(call)
	}

	jc.giveBackPlaces()
	jc.leave(open)
	goroutines.Wait()
	return last, err
}

// leave says bye, and waits until the connection is closed.
func (jc *jobConn) leave(open context.Context) {
	late := time.AfterFunc(jobByeTimeout, func() { jc.conn.Close() })
	defer late.Stop()

	if open.Err() == nil && !jc.hasLeft.Swap(true) {
		jc.send(&jobwire.Message{Op: jobwire.OpBye})
	}
	<-open.Done()
}

// watchAgent closes the connection if its agent is frozen and another one responds.
func (jc *jobConn) watchAgent(ctx context.Context) {
	for retry.Sleep(ctx, jobSilence) {
		if jc.agent.readiness(ctx, jobSilence) == 0 && jc.run.job.client.agents.unresponsive(ctx, jc.agent) {
			jc.conn.Close()
		}
	}
}

// watchHome waits for an agent that is nearer. Through another node's, objects are copies.
func (jc *jobConn) watchHome(ctx context.Context) {
	agents := jc.run.job.client.agents
	jc.run.firstAgent.CompareAndSwap(nil, jc.agent)
	first := jc.run.firstAgent.Load()

	// Several agents may run on one machine.
	hasLeftSocket := first.socket != "" && first.socket != jc.agent.socket
	for (hasLeftSocket || jc.agent.socket == "") && retry.Sleep(ctx, jobHomeInterval) {
		if (hasLeftSocket && agents.returnTo(ctx, first)) || (!hasLeftSocket && agents.preferNearer(ctx, jc.agent)) {
			close(jc.moving)
			return
		}
	}
}

// returnTo makes the next call use an agent, and reports whether that is ready.
func (a *agents) returnTo(ctx context.Context, to *agent) bool {
	if to.readiness(ctx, contactTimeout) != http.StatusOK || a.lock(ctx) != nil {
		return false
	}
	defer a.unlock()

	a.active, to.failed = to, time.Time{}
	if a.socket != nil {
		a.socket = to
	}
	return true
}

// send returns false if the connection is broken. The reader then finds out why.
func (jc *jobConn) send(m *jobwire.Message) bool {
	jc.writing.Lock()
	defer jc.writing.Unlock()
	return jobwire.Write(jc.out, m) == nil && jc.out.Flush() == nil
}

// read handles the agent's messages, and returns the last one.
func (jc *jobConn) read() (*jobwire.Message, error) {
	for in := bufio.NewReaderSize(jc.conn, 64<<10); ; {
		m, err := jobwire.Read(in)
		if err != nil {
			return nil, &transportError{addr: jc.agent.addr, err: fmt.Errorf("%w: %v", errJobConnLost, err), sent: true}
		}

		isReturned := false
		switch m.Op {
		case jobwire.OpEnd:
			return m, nil
		case jobwire.OpError:
			if m.Error != nil {
				return m, nil
			}
		case jobwire.OpProgress:
			jc.run.report(m.Progress)
		case jobwire.OpChanged:
			if !jc.run.opts.KeepResults {
				return &jobwire.Message{Op: jobwire.OpError, Error: jc.run.refusalOfChange(m.Kept)}, nil
			}
		case jobwire.OpRecall:
			isReturned = jc.items.remove(m.ID)
		case jobwire.OpRevoke:
			isReturned = jc.items.revoke(m.ID)
		case jobwire.OpItem:
			item, err := newJobItem(jc.run.job.client, m)
			if err != nil {
				return nil, err
			}
			item.Key = objects.Key(jc.run.job.relative(m.Item.Key))
			if item.source != nil {
				item.source.Key = objects.Key(jc.run.job.relative(m.Item.Source.Key))
			}
			jc.items.add(item, m.Item.Alone, m.More)
		}

		if isReturned {
			jc.send(&jobwire.Message{Op: jobwire.OpReturn, ID: m.ID})
		}
	}
}
