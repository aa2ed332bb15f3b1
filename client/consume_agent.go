package client

import (
	"context"
	"errors"
	"io"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
)

// A consumer changes agents in three steps: it abandons its connection, opens the next one
// with the frames that it holds, and only then closes the former. An agent that saw the
// connection close first would give the consumer's frames to others.

const (
	// watchInterval is how often a consumer checks that its agent is alive and the closest one.
	watchInterval = time.Second
	// silentAfter is how long an agent may send nothing before it is probed, and how long the
	// probe may take. A consumer thus leaves a dead agent before it expires there.
	silentAfter = 2 * time.Second
	// moveInterval bounds how often a consumer tries a closer agent, which may refuse it.
	moveInterval = 5 * time.Second
	// admissionInterval is how often a consumer that has to wait asks again.
	admissionInterval = 500 * time.Millisecond
)

var errLocalAgentReady = errors.New("an agent on this machine is ready")

// keepConnected reconnects even while the program requests nothing. Otherwise the
// consumer's frames would be reassigned.
func (c *Consumer) keepConnected() {
	for stayUntil := time.Now(); ; {
		conn, err := c.connect(c.ctx, forever)
		if err != nil {
			return // the next request reports the error
		}
		err = c.watch(conn, stayUntil)
		if c.ctx.Err() != nil {
			c.declareIdle() // in case the program does not close the consumer
			return
		}
		if errors.Is(err, errLocalAgentReady) {
			stayUntil = time.Now().Add(moveInterval)
		}
		c.drop(conn, err)
	}
}

// watch returns the reason for leaving conn, as soon as there is one.
func (c *Consumer) watch(conn *consumerConn, stayUntil time.Time) error {
	for tick := time.Tick(watchInterval); ; {
		select {
		case <-conn.broken:
			return conn.err
		case <-conn.abandoned:
			return errAbandoned
		case <-c.ctx.Done():
			return c.ctx.Err()
		case <-tick:
		}
		if time.Since(*conn.lastSeen.Load()) >= silentAfter {
			if conn.agent.readiness(c.ctx, silentAfter) != 0 {
				conn.lastSeen.Store(new(time.Now()))
			} else if c.client.agents.unresponsive(c.ctx, conn.agent) {
				return errSilent
			}
		}
		if time.Now().After(stayUntil) && c.client.agents.preferNearer(c.ctx, conn.agent) {
			return errLocalAgentReady
		}
	}
}

// readiness returns the HTTP status of the agent's /readyz, or 0 if it does not respond.
func (ag *agent) readiness(ctx context.Context, timeout time.Duration) int {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	res, err := ag.get(ctx, "/readyz")
	if err != nil {
		return 0
	}
	defer res.Body.Close()
	io.Copy(io.Discard, io.LimitReader(res.Body, maxErrorBody)) // allows reuse of the connection
	return res.StatusCode
}

// preferNearer makes the next call use a ready agent that is closer than from, however
// recently it failed: a unix socket, or else an address of this machine. It reports whether
// there is one.
func (a *agents) preferNearer(ctx context.Context, from *agent) bool {
	if from.socket != "" || a.lock(ctx) != nil {
		return false
	}
	all := a.rankedLocked()
	a.unlock()
	i := slices.IndexFunc(all, func(c *agent) bool {
		return (c.socket != "" || c.local && !from.local) && c.readiness(ctx, contactTimeout) == http.StatusOK
	})
	if i < 0 || a.lock(ctx) != nil {
		return false
	}
	defer a.unlock()
	a.active, all[i].failed = all[i], time.Time{}
	a.refreshLocked(ctx) // finds the socket behind an address
	return true
}

func (c *Consumer) current() *consumerConn {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.conn
}

// connect returns the current connection or opens one, retrying for up to limit.
func (c *Consumer) connect(ctx context.Context, limit time.Duration) (*consumerConn, error) {
	if conn := c.current(); conn != nil {
		return conn, nil
	}
	select {
	case c.connecting <- struct{}{}:
		defer func() { <-c.connecting }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	c.mu.Lock()
	conn, hello := c.conn, c.spec
	hello.Resumed = c.resumed
	hello.Held = slices.Sorted(maps.Keys(c.held))
	c.mu.Unlock()
	if conn != nil {
		return conn, nil
	}
	waitsFor := ""
	// A single refusal does not end a running consumer: its former agent may still serve it.
	for pauses, patient := newBackoff(limit, maxPause), hello.Resumed; ; patient = false {
		if err := c.ended(); err != nil {
			return nil, err
		}
		tries, after := 1, time.Duration(0)
		agent, err := c.client.agents.current(ctx)
		if err == nil {
			var answer wire.Consuming
			if conn, answer, err = dialConsumer(c.ctx, c.client, agent, hello, c.ends, c.note); err == nil {
				c.use(conn, answer)
				return conn, nil
			}
			if answer.Wait {
				if waitsFor != err.Error() {
					waitsFor = err.Error()
					c.note("waiting: " + waitsFor)
				}
				if !retry.Sleep(ctx, admissionInterval) {
					return nil, errors.Join(ctx.Err(), err)
				}
				pauses = newBackoff(limit, maxPause)
				continue
			}
			var shouldRetry bool
			if shouldRetry, after = retryable(err); !shouldRetry && !patient && !isTemporary(wire.AsError(err)) && ctx.Err() == nil {
				return nil, err
			}
			tries = c.client.agents.markFailed(ctx, agent, err)
		}
		c.client.log.Info("the consumer cannot connect to an agent", "group", c.spec.Group, "err", err)
		if !pauses.next(ctx, tries, after) {
			return nil, callError(ctx, err, false)
		}
	}
}

// use makes conn the current connection.
func (c *Consumer) use(conn *consumerConn, answer wire.Consuming) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.idle {
		conn.notify(wire.ConsumeRequest{Idle: true}, 0)
	}
	c.conn, c.greeting, c.resumed = conn, answer, true
	c.closeFormerLocked()
}

// drop abandons a connection. The requests that wait on it are repeated on the next one.
func (c *Consumer) drop(conn *consumerConn, cause error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.conn == conn {
		close(conn.abandoned)
		c.former, c.conn = append(c.former, conn), nil
		c.client.log.Info("the consumer leaves its agent; reconnecting", "group", c.spec.Group, "agent", conn.agent.addr, "why", cause)
	}
}

func (c *Consumer) closeFormerLocked() {
	for _, conn := range c.former {
		conn.close()
	}
	c.former = nil
}
