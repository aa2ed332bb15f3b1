package redismaster

import (
	"context"
	"net"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/sentinel"
)

// Directory knows the current state of clusters.
type Directory interface {
	// TLS returns how a cluster's servers are reached now.
	TLS(ctx context.Context, name wire.ClusterName) (wire.TLSState, error)
}

// recheckInterval is the minimum time between two questions to the Directory, and the time
// limit of one.
const recheckInterval = time.Second

// sentinels returns the Sentinel client for the cluster's current TLS state.
func (c *Client) sentinels() *sentinel.Client {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.cfg.Sentinels.Using(c.tls).Of(clusterOf(c.members))
}

// dial connects to a member in the cluster's current TLS state.
func (c *Client) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	return c.sentinels().Dialer().Dial(ctx, network, addr)
}

// recheckTLS asks the Directory in the background whether TLS was switched on or off. Without an
// answer, a plaintext client begins to detect each server's protocol. That is never a downgrade.
func (c *Client) recheckTLS() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.cfg.Directory == nil || c.closed || time.Since(c.rechecked) < recheckInterval {
		return
	}
	c.rechecked = time.Now()
	c.watchers.Go(func() {
		ctx, cancel := context.WithTimeout(c.open, recheckInterval)
		defer cancel()
		state, err := c.cfg.Directory.TLS(ctx, c.name)
		c.mu.Lock()
		defer c.mu.Unlock()
		if err == nil {
			c.updateLocked(state)
		} else if c.tls == wire.TLSOff && c.cfg.Authority != nil {
			c.updateLocked(wire.TLSSwitching)
		}
	})
}

// updateLocked stores the TLS state, and restarts the watch if that or the Sentinels have
// changed.
func (c *Client) updateLocked(state wire.TLSState) {
	switched := state != c.tls
	c.tls = state
	if c.watch != nil && (switched || !c.watch.covers(c.members)) {
		c.watch.stop()
		c.watch = nil
		c.startWatchLocked()
	}
}

func tlsOf(members []wire.Instance) wire.TLSState {
	if len(members) == 0 {
		return wire.TLSOff
	}
	return members[0].TLS
}
