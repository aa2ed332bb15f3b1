package placement

import (
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

// LossProblemFor is how long an unplanned data loss counts as a problem.
const LossProblemFor = 15 * time.Minute

// Outages tells planned restarts of an agent's clusters from accidents. A restart is planned if
// the cluster was drained when its outage began, and stayed unused until it ended. A later view
// cannot tell that: a real loss also closes the handovers, and balancing brings sources back.
//
// The zero value is ready, and safe for concurrent use. Of earlier processes, it knows what they
// have stored: wire.DataLoss.Planned and wire.ClusterStatus.DownAtDrain.
type Outages struct {
	mu       sync.Mutex
	clusters map[wire.ClusterName]outage // guarded by mu
}

type outage struct {
	down    bool      // the last round found no master
	drained bool      // in the last round, or since the outage began
	loss    time.Time // of the latest loss
	planned bool      // that loss was planned
}

// Round is what a cluster's owner has seen in one round.
type Round struct {
	Cluster   *wire.Cluster
	NodeBound bool
	HasMaster bool
	// Loss is the cluster's latest loss, if any. Restarted says that this round has found it.
	Loss      wire.DataLoss
	Restarted bool
}

// Observe records a round. The owner must call it before it starts a stopped member.
func (o *Outages) Observe(v *state.View, r Round) {
	o.mu.Lock()
	defer o.mu.Unlock()
	c := o.clusters[r.Cluster.Name]
	c.drained = c.drained && isUnused(v, r.Cluster.Name)

	if !r.Loss.At.Equal(c.loss) {
		// Only the latest loss is reported, so it must not end the alert of the one before.
		hidesAccident := !c.planned && r.Loss.At.Sub(c.loss) <= LossProblemFor
		c.planned = r.Loss.Planned || (r.Restarted && c.drained && !hidesAccident)
		c.loss = r.Loss.At
	}

	// A drain that begins or ends during an outage says nothing about the data.
	if r.HasMaster || !c.down {
		c.drained = isDrained(v, r.Cluster, r.NodeBound)
	}
	c.down = !r.HasMaster
	if c.down && r.Cluster.Status.DownAtDrain {
		c.drained = false
	}

	if o.clusters == nil {
		o.clusters = map[wire.ClusterName]outage{}
	}
	o.clusters[r.Cluster.Name] = c
}

// Planned reports whether a loss is the planned restart of a drained cluster.
func (o *Outages) Planned(name wire.ClusterName, loss wire.DataLoss) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	c := o.clusters[name]
	return c.planned && c.loss.Equal(loss.At)
}
