package kubernetes

import (
	"context"
	"slices"

	"github.com/framedb/framedb/client/wire"
)

// GiveUp ends a cluster's wait for stopped members whose last node has left the deployment. It replaces the
// members of the previous call, and returns those that it has given up. Such a member counts again once its pod has a node.
//
// A member stays while its Node exists, because a node without an agent can still run a pod.
//
// Errors: ErrUnavailable, ctx.Err(). No member is given up if the API server fails.
func (d *Driver) GiveUp(ctx context.Context, name wire.ClusterName, members []wire.Instance) ([]wire.FrameDBID, error) {
	unlock, err := d.lock(ctx, name)
	if err != nil {
		return nil, err
	}
	defer unlock()

	k := d.cacheOf(name)
	k.givenUp = nil

	var gone []wire.FrameDBID
	for _, m := range members {
		node, err := d.NodeState(ctx, m.Node)
		if err != nil {
			return nil, err
		}
		if !node.Exists {
			gone = append(gone, m.ID)
		}
	}

	k.givenUp = gone
	return gone, nil
}

func (k *clusterCache) hasGivenUp(p pod) bool {
	return p.node == "" && !p.redis.running && slices.Contains(k.givenUp, p.name)
}
