package memory

import (
	"context"
	"slices"

	"github.com/framedb/framedb/client/wire"
)

// podDriver is a driver that cannot tell on which node a stopped member has left its backup.
type podDriver interface {
	GiveUp(ctx context.Context, name wire.ClusterName, members []wire.Instance) ([]wire.FrameDBID, error)
}

// giveUpRemovedPods tells the driver which stopped members were last on a node that is removed.
func (w *worker) giveUpRemovedPods(ctx context.Context, in *Input) {
	driver, ok := w.cfg.Driver.(podDriver)
	if !ok {
		return
	}

	var removed []wire.Instance
	view := w.cfg.Store.View()
	for _, m := range in.Stored {
		_, registered := view.Node(m.Node)
		if in.Cluster.Backup && m.Health == wire.HealthStopped && m.Node != "" && !registered {
			removed = append(removed, m)
		}
	}

	ctx, cancel := context.WithTimeout(ctx, 2*queryTimeout)
	defer cancel()
	givenUp, err := driver.GiveUp(ctx, w.cfg.Cluster, removed)
	if err != nil {
		w.cfg.Logger.Warn("could not check the members of removed nodes", "cluster", w.cfg.Cluster, "err", err)
	}
	in.masterRemoved = slices.Contains(givenUp, in.Cluster.Status.Master)
}

// nodeOf returns a member's node. While a pod with backup waits for a node, it keeps its last one, where its volume may be.
func (p *planner) nodeOf(m *Member) wire.NodeName {
	i := slices.IndexFunc(p.Stored, func(row wire.Instance) bool { return row.ID == m.ID })
	if m.Node == "" && i >= 0 && p.Cluster.Backup && len(p.Cluster.Placement) == 0 {
		return p.Stored[i].Node
	}
	return m.Node
}
