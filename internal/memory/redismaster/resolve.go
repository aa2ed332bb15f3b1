package redismaster

import (
	"context"
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
)

// resolveTimeout bounds one lookup of the master: two seconds for Sentinels that disagree,
// plus two dials.
const resolveTimeout = 4 * time.Second

// drainTime is how long a former master may take to answer pending commands. Waiting lets
// callers get a definite refusal instead of an unknown outcome, but a hung master blocks
// them for this long.
const drainTime = 500 * time.Millisecond

// master returns the link to the master and resolves it if necessary. Concurrent callers
// share one lookup.
func (c *Client) master(ctx context.Context) (*link, error) {
	if l, err := c.currentLink(); l != nil || err != nil {
		return l, err
	}
	select {
	case <-c.resolving:
		defer func() { c.resolving <- struct{}{} }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if l, err := c.currentLink(); l != nil || err != nil {
		return l, err
	}
	l, err := c.findReachableMaster(ctx)
	if err != nil {
		return nil, c.noteMiss(err)
	}
	c.log.Debug("found the master", "master", l.master, "socket", l.socket())
	return l, c.adopt(l)
}

// Follower is a Directory that looks for a cluster which is no longer at its members' addresses.
type Follower interface {
	// Missed is called whenever no master is found, or replicas are missing. It must not block. An error ends the retries.
	Missed() error
}

// noteMiss has the cluster's state checked after a failed lookup. It returns err, or a final error.
func (c *Client) noteMiss(err error) error {
	c.recheckTLS()
	follower, follows := c.cfg.Directory.(Follower)
	if !follows {
		return err
	}

	if end := follower.Missed(); end != nil {
		return Final(end)
	}
	return err
}

// currentLink returns the current link, or nil. It discards a lost link.
func (c *Client) currentLink() (*link, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil, wire.Errorf(wire.CodeUnavailable, "the connection to cluster %q is closed", c.name)
	}
	if c.link != nil && c.link.lost.Load() {
		c.link.close(false)
		c.link = nil
	}
	return c.link, nil
}

func (c *Client) adopt(l *link) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		l.close(true)
		return errClosed
	}
	c.link = l
	c.startWatchLocked()
	c.seekSocketLocked()
	return nil
}

// drop discards a link. Calls that are using it continue.
func (c *Client) drop(l *link) {
	c.mu.Lock()
	if c.link == l {
		c.link = nil
	}
	c.mu.Unlock()
	l.close(false)
}

// findMaster gets the master from the Sentinels and reads its run ID over TCP. It switches to
// the unix socket if that reaches the same process.
func (c *Client) findMaster(ctx context.Context) (*link, error) {
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()
	c.mu.Lock()
	members := c.members
	c.mu.Unlock()
	master, err := c.sentinels().Master(ctx, sentinelsOf(members))
	if err != nil {
		return nil, err
	}
	l := newLink(clusterOf(members), master, c.cfg.Password, c.cfg.PoolSize, c.dial)
	first, runID, err := l.dial(ctx, "")
	if err != nil {
		return nil, err
	}
	l.runID = runID
	l.idle = append(l.idle, first)
	if socket := socketOf(members, master); socket != "" && c.trySocket(ctx, l, socket) {
		l.tried = socket
	}
	return l, nil
}

// watch subscribes to the Sentinels, so that calls switch to a new master before they fail
// on the old one.
type watch struct {
	sentinels []wire.Endpoint
	stop      context.CancelFunc
}

func (w *watch) covers(members []wire.Instance) bool {
	return slices.Equal(w.sentinels, sentinelsOf(members))
}

func (c *Client) startWatchLocked() {
	if c.watch != nil || c.closed {
		return
	}
	ctx, stop := context.WithCancel(c.open)
	sentinels := sentinelsOf(c.members)
	c.watch = &watch{sentinels: sentinels, stop: stop}
	changed := make(chan struct{}, 1)
	c.watchers.Go(func() {
		c.sentinels().Watch(ctx, sentinels, func() {
			select {
			case changed <- struct{}{}:
			default:
			}
		})
	})
	c.watchers.Go(func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-changed:
				c.verify(ctx, sentinels)
			}
		}
	})
}

// verify drops the link if the Sentinels report a different master. It keeps the link if
// they are unreachable.
func (c *Client) verify(ctx context.Context, sentinels []wire.Endpoint) {
	pause := retry.NewBackoff(firstPause, maxPause)
	for deadline := time.Now().Add(c.cfg.RetryFor); ; {
		master, err := c.sentinels().Master(ctx, sentinels)
		if l, _ := c.currentLink(); err == nil && l != nil && l.master != master {
			c.log.Info("the master has changed", "from", l.master, "to", master)
			c.drop(l)
			retry.Sleep(ctx, drainTime)
			l.close(true)
		}
		if err == nil || ctx.Err() != nil || time.Now().After(deadline) || !pause.Sleep(ctx) {
			return
		}
	}
}
