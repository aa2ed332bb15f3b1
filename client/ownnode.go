package client

import (
	"context"
	"errors"
	"net/netip"
	"net/url"
	"slices"

	"github.com/framedb/framedb/client/wire"
)

// ownNode returns the node on which this program runs. Calls may fail over to any agent, so it asks
// only the addresses of this machine, and waits for them like any call.
//
// Errors: ErrInvalidArgument (the client has no such address), ErrUnavailable.
func (c *Client) ownNode(ctx context.Context, remedy string) (wire.NodeName, error) {
	for pauses := newBackoff(c.cfg.RetryFor, maxPause); ; {
		own, err := c.agents.onThisMachine(ctx)
		if err == nil && len(own) == 0 {
			return "", wire.InField("addr", wire.Errorf(wire.CodeInvalidArgument,
				"this node is known only through its agent's unix socket or a loopback address: connect to one of them, or %s", remedy))
		}

		var node wire.NodeName
		if err == nil {
			node, err = c.firstNode(ctx, own)
		}
		if err == nil {
			return node, nil
		}

		if shouldRetry, after := retryable(err); !shouldRetry || !pauses.next(ctx, 1, after) {
			return "", callError(ctx, err, false)
		}
	}
}

// firstNode returns the node of the first address that answers, or the first error.
func (c *Client) firstNode(ctx context.Context, addresses []*agent) (_ wire.NodeName, first error) {
	for _, a := range addresses {
		attempt, cancel := context.WithTimeout(ctx, c.cfg.Timeout)
		status, err := a.status(attempt)
		cancel()

		if err == nil {
			return status.Node, nil
		}
		if first == nil || errors.Is(err, wire.ErrUnauthorized) { // that agent runs, unlike those at other default addresses
			first = err
		}
	}
	return "", first
}

// onThisMachine returns the configured sockets and loopback addresses. Without any, it returns the socket
// to which the client has switched, if it has.
func (a *agents) onThisMachine(ctx context.Context) ([]*agent, error) {
	if _, err := a.current(ctx); err != nil { // starts a personal agent, and finds the socket
		return nil, err
	}
	if err := a.lock(ctx); err != nil {
		return nil, err
	}
	defer a.unlock()

	own := slices.DeleteFunc(slices.Clone(a.configured), func(c *agent) bool { return c.socket == "" && !isLoopback(c.base) })
	if len(own) == 0 && a.socket != nil {
		own = append(own, a.socket)
	}
	return own, nil
}

func isLoopback(base string) bool {
	u, err := url.Parse(base)
	if err != nil {
		return false
	}

	ip, err := netip.ParseAddr(u.Hostname())
	return u.Hostname() == "localhost" || (err == nil && ip.IsLoopback())
}
