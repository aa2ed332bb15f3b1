package localconn

import (
	"context"
	"errors"
	"os"
	"time"
)

// Call is a client's connection while one call uses it. The call ends with Finish or Fail.
type Call struct {
	*Conn
	pool   *Pool
	target target
	guard  Guard

	ctx       context.Context
	unwatch   func() bool
	isSpoiled bool // the guard has hung up
	idleSince time.Time
}

// watch lets ctx end the call. It closes both directions and keeps the descriptor, which Change still needs.
func (c *Call) watch(ctx context.Context) {
	c.ctx, c.unwatch = ctx, context.AfterFunc(ctx, c.hangUp)
}

func (c *Call) hangUp() {
	c.socket.CloseWrite()
	c.socket.CloseRead()
}

// Request sends a request, and the object of a put.
func (c *Call) Request(m Message, data []byte) error {
	c.SetDeadline(time.Now().Add(c.pool.Patience))
	if err := c.Send(m, nil); err != nil {
		return err
	}

	for len(data) > 0 {
		n, err := c.Write(data[:min(len(data), socketBuffer)])
		if err != nil {
			return err
		}

		data = data[n:]
		c.SetDeadline(time.Now().Add(c.pool.Patience))
	}
	return c.Flush()
}

// Renew gives the agent its time again, for a further reply or further bytes.
func (c *Call) Renew() { c.SetReadDeadline(time.Now().Add(c.pool.Patience)) }

// ErrNotApplied is returned when a put or a delete has failed, and is certain never to take effect.
var ErrNotApplied = errors.New("the agent has not taken the change")

// Change sends a put or a delete, and waits for its reply without a limit of its own. It ends the call.
//
// Errors: ErrNotApplied. After any other error, the change may have been applied.
func (c *Call) Change(m Message, data []byte) (Message, error) {
	if err := c.Request(m, data); err != nil {
		c.Fail(err)
		return Message{}, ErrNotApplied
	}

	reply, err := c.receiveGuarded()
	if err != nil {
		isUnread := c.abandon() || isReset(err)
		c.Fail(err)
		if isUnread {
			return Message{}, ErrNotApplied
		}
		return Message{}, err
	}

	if reply.Kind == UseHTTP {
		c.Fail(nil) // the agent closes a connection with unread bytes
		return Message{}, ErrNotApplied
	}
	c.Finish()
	return reply, nil
}

func (c *Call) receiveGuarded() (Message, error) {
	c.SetReadDeadline(time.Time{})
	guarded, release := c.guard(c.ctx)
	defer release()

	stop := context.AfterFunc(guarded, c.hangUp)
	reply, err := c.Receive()
	if !stop() {
		c.isSpoiled = true
	}
	return reply, err
}

// abandon hangs up, and reports whether the agent has yet to read the last byte. If so, it will find
// the connection closed before it commits.
func (c *Call) abandon() bool {
	c.hangUp()
	return c.HasBacklog()
}

// Finish ends a call whose replies have been read completely.
func (c *Call) Finish() {
	if !c.unwatch() || c.isSpoiled || len(c.unread) > 0 || len(c.files) > 0 {
		c.Fail(nil)
		return
	}

	c.ctx, c.unwatch = nil, nil
	c.pool.putBack(c)
}

// Fail ends a call, and closes its connection. err is the cause, or nil.
func (c *Call) Fail(err error) {
	c.unwatch()
	c.socket.Close()
	for _, file := range c.files {
		file.Close()
	}

	if errors.Is(err, os.ErrDeadlineExceeded) {
		c.pool.pause(c.target.id)
	}
}
