package memory

import (
	"context"
	"time"

	"github.com/framedb/framedb/actors/sweep"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

// startTimeout ends the wait for a new cluster, which may serve although one member never starts.
const startTimeout = 2 * time.Minute

// startedObjects delays the sweep of a cluster that is being created. A sweep would look up pods that
// have no name yet, and a DNS cache would repeat that answer to the cluster's own servers.
type startedObjects struct {
	objects sweep.Objects
	view    func() *state.View
}

func (s startedObjects) Sweep(ctx context.Context, id wire.FrameDBID) (objects.Swept, error) {
	starting, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()

	for {
		view := s.view()
		row, exists := view.Cluster(wire.ClusterName(id))
		if !exists || row.Status.Phase != wire.PhaseCreating || view.Changed(starting) != nil {
			return s.objects.Sweep(ctx, id)
		}
	}
}
