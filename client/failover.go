package client

import (
	"context"
	"net/http"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// FailoverCluster promotes the given member to master and returns the updated cluster.
// Writes pause for a second or two, and no acknowledged write is lost. If to is empty,
// Sentinel chooses among the replicas that are in sync. If the member is already the
// master, nothing changes.
//
// It returns ErrTimeout if there is no new master within wait, which must be positive and
// at most 10 minutes.
//
// Errors: ErrNotFound, ErrInvalidArgument (no such member), ErrConflict (the cluster has
// only one member, the replica is not in sync, or a failover is in progress),
// ErrUnavailable (the Sentinels disagree, or the owner is unreachable), ErrTimeout.
func (c *Client) FailoverCluster(ctx context.Context, name wire.ClusterName, to wire.FrameDBID, wait time.Duration) (wire.Cluster, error) {
	r := newRequest(http.MethodPost, clustersPath).at(name).sub("failover").json(wire.FailoverCluster{To: to}).waiting(wait)
	r.once = to == "" // a retry would change the master again
	return doJSON[wire.Cluster](ctx, c, r)
}

// ForceClusterMaster ends a cluster's wait for missing members: the given member becomes master,
// and all writes that it lacks are lost. Status.PartialLoss records that. If the cluster has a
// working master, the call is the same as [Client.FailoverCluster], and loses nothing.
//
// Errors: those of FailoverCluster. ErrConflict also means that the member itself is missing.
func (c *Client) ForceClusterMaster(ctx context.Context, name wire.ClusterName, to wire.FrameDBID, wait time.Duration) (wire.Cluster, error) {
	r := newRequest(http.MethodPost, clustersPath).at(name).sub("failover").json(wire.FailoverCluster{To: to, Force: true}).waiting(wait)
	return doJSON[wire.Cluster](ctx, c, r)
}
