package membership

import (
	"context"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/groups/assign"
	"github.com/framedb/framedb/internal/cameras/groups/timing"
	"github.com/framedb/framedb/internal/cameras/locality"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

// gatherTime lets the other consumers join a cluster that is new to the group before its sources are shared.
const gatherTime = timing.MinMappingInterval + 50*time.Millisecond

// Sharer assigns the sources of the consumer's group on all its clusters together. Its methods do not block.
type Sharer interface {
	ShareIn(delay time.Duration)
	// Pause delays all sharing.
	Pause(time.Duration)
	// Suspect has the sources shared if one on a cluster still lacks an owner a moment later.
	Suspect(wire.ClusterName)
}

// sharedAt is what the assignment of a cluster's sources depends on.
type sharedAt struct {
	generation string
	master     wire.NodeName
	nodes      uint64 // the index of that table, which says what is draining
}

// assignSources sees to it that the cluster's sources have the right consumers after a join or a renewal.
func (m *Membership) assignSources(ctx context.Context, j groupstore.Joined, redescribed bool) error {
	cfg, r := &m.set.cfg, &m.renewal
	unowned, all := r.unowned, r.rebalance
	r.unowned, r.rebalance = nil, false // after an error, r.subscribed is nil

	if !m.set.hasPeers() {
		if !all {
			if done, err := m.store.ClaimSources(ctx, cfg.Self, unowned); done || err != nil {
				return err
			}
		}
		return assign.Balance(ctx, m.cluster, cfg.Self.Group)
	}

	v, before := cfg.View(), r.shared
	r.shared = sharedAt{j.Generation, locality.MasterNode(v, m.cluster.Name()), v.TableIndex(wire.TableNodes)}
	reasons := shareReasons{
		consumerChanged: redescribed || !cfg.Host.IsOpen(),
		clusterChanged:  r.shared != before,
		mayLackOwner:    all || len(unowned) > 0,
	}
	reasons.tell(cfg.Sharer, m.cluster.Name(), j)

	return nil
}

// shareReasons is what a Sync has found that may call for another assignment.
type shareReasons struct{ consumerChanged, clusterChanged, mayLackOwner bool }

// tell gives the sharer its work. Sharing reads all clusters of the group, so not every consumer does it after
// every change. One that comes, goes or changes does it itself. All else is left to the one with the lowest ID.
func (r shareReasons) tell(s Sharer, cluster wire.ClusterName, j groupstore.Joined) {
	switch {
	case r.consumerChanged:
		s.ShareIn(0)
	case j.First && j.Entered:
		s.Pause(gatherTime)
		s.ShareIn(0)
	case j.First && (r.mayLackOwner || r.clusterChanged):
		s.ShareIn(0)
	case r.mayLackOwner:
		s.Suspect(cluster)
	}
}
