package keeper

import (
	"cmp"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/groups/plan"
	"github.com/framedb/framedb/internal/routing/placement"
	"github.com/framedb/framedb/raftstore/state"
)

// cameraSettleTime is how long this agent may still be storing the frames of a camera that has left.
const cameraSettleTime = 5 * time.Second

// drainTracker shortens a drain, which waits for the cluster's handovers. A handover usually lasts
// a minute, for programs that have cached the former mapping. Cameras and stages have no such cache.
type drainTracker struct {
	left map[wire.SourceID]time.Time // when each camera was first seen on another cluster
}

// settled returns the sources that have left the cluster of a draining node, and can get no more
// frames there. fed holds the sources whose stage still has a subscription on the cluster.
func (t *drainTracker) settled(v *state.View, name wire.ClusterName, fed map[wire.SourceID]bool, now time.Time) map[wire.SourceID]bool {
	before := t.left
	t.left = map[wire.SourceID]time.Time{}

	cluster, exists := v.Cluster(name)
	if !exists {
		return nil
	}
	if owner, registered := v.Node(cluster.Status.Owner); !registered || !owner.Draining {
		return nil
	}

	settled := map[wire.SourceID]bool{}
	for _, h := range v.HandoversOn(name) {
		m, mapped := v.Mapping(h.Source, cluster.NodeTag)
		if !mapped || m.Cluster == name {
			continue
		}

		if m.Stage != nil {
			settled[m.Source] = !fed[m.Source] && !plan.IsFed(v, m.Source, name)
		} else if m.Placed && placement.LeadsCamera(v, m.Source, m.NodeTag) {
			t.left[m.Source] = cmp.Or(before[m.Source], now)
			settled[m.Source] = now.Sub(t.left[m.Source]) >= cameraSettleTime
		}
	}
	return settled
}
