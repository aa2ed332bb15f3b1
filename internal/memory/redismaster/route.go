package redismaster

import (
	"context"
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/reach"
)

const (
	// routeRetry is how long a cluster that only the agent reaches is not tried again.
	routeRetry = time.Minute
	// probeGrace is how much longer than RetryFor the agent may take to show that it reaches a cluster.
	probeGrace = time.Second
)

// Prober is a Directory that can show that a cluster works although this program does not reach it.
type Prober interface {
	// Probe reads something from the cluster's master through an agent.
	Probe(ctx context.Context, name wire.ClusterName) error
}

// route is what a Client knows about its way to the cluster. Client.resolving guards it.
type route struct {
	// reached is set once a master was found. Each later failure is an outage.
	reached bool
	// missingTo has the Sentinels to which no route was found. Members that are out of date look the same.
	missingTo []wire.Endpoint
	retryAt   time.Time
}

// findReachableMaster is findMaster, but tells a missing route from an outage. A missing route is a final
// error that matches reach.ErrNoRoute.
func (c *Client) findReachableMaster(ctx context.Context) (*link, error) {
	c.mu.Lock()
	members := c.members
	c.mu.Unlock()

	sentinels := sentinelsOf(members)
	wasMissing := len(sentinels) > 0 && slices.Equal(sentinels, c.route.missingTo)
	if wasMissing && time.Now().Before(c.route.retryAt) {
		return nil, Final(reach.NoRoute(c.name))
	}

	l, err := c.findMaster(ctx)
	if err == nil {
		c.route = route{reached: true}
		return l, nil
	}
	if c.route.reached || len(sentinels) == 0 || !c.lacksRoute(ctx, members, wasMissing) {
		return nil, err
	}

	c.route = route{missingTo: sentinels, retryAt: time.Now().Add(routeRetry)}
	return nil, Final(reach.NoRoute(c.name))
}

func (c *Client) lacksRoute(ctx context.Context, members []wire.Instance, wasMissing bool) bool {
	prober, canProbe := c.cfg.Directory.(Prober)
	if !canProbe {
		return false
	}

	found := reach.Find(ctx, reach.Sentinels(members), func(ctx context.Context) error {
		if wasMissing {
			return nil // as before, whatever state the cluster is in
		}

		ctx, cancel := context.WithTimeout(ctx, max(c.cfg.RetryFor, 0)+probeGrace)
		defer cancel()
		return prober.Probe(ctx, c.name)
	})
	return found == reach.ThroughAgent
}
