package redismaster

import (
	"context"
	"errors"
	"net"
	"os"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
)

// socketOf returns the unix socket that the members name for the master, or "".
func socketOf(members []wire.Instance, master wire.Endpoint) string {
	for _, m := range members {
		if m.Host == master.Host && m.Port == master.Port && m.Socket != "" {
			return m.Socket
		}
	}
	return ""
}

// seekSocketLocked moves a TCP link to the master's unix socket in the background, if the
// members name one that was not tried. A member has no socket while it restarts, and the
// Sentinels may name it as master before the new members arrive.
func (c *Client) seekSocketLocked() {
	l := c.link
	if l == nil || l.socket() != "" {
		return
	}
	socket := socketOf(c.members, l.master)
	if socket == "" || socket == l.tried {
		return
	}
	l.tried = socket
	c.watchers.Go(func() {
		ctx, cancel := context.WithTimeout(c.open, max(c.cfg.RetryFor, dialTimeout))
		defer cancel()
		pause := retry.NewBackoff(firstPause, maxPause)
		for !c.trySocket(ctx, l, socket) && pause.Sleep(ctx) {
			if now, _ := c.currentLink(); now != l {
				return
			}
		}
	})
}

// trySocket moves l to socket if that leads to the same server process. It returns false if
// the server was too busy to tell, or ctx ended.
func (c *Client) trySocket(ctx context.Context, l *link, socket string) (settled bool) {
	if _, err := os.Stat(socket); err != nil {
		return true // another machine
	}
	cn, runID, err := l.dial(ctx, socket)
	if err == nil && runID != l.runID {
		cn.Close()
		err = errNotMaster
	}
	if err != nil {
		c.log.Info("the unix socket is not used", "socket", socket, "err", err)
		var timeout net.Error // a full listen queue is reported as a timeout too
		return ctx.Err() == nil && (!errors.As(err, &timeout) || !timeout.Timeout())
	}
	l.moveTo(cn)
	return true
}
