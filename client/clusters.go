package client

import (
	"context"
	"net/http"
	"time"

	"github.com/framedb/framedb/client/wire"
)

const clustersPath = "/v1/clusters"

// Clusters returns all clusters, sorted by name.
func (c *Client) Clusters(ctx context.Context) ([]wire.Cluster, error) {
	return doJSON[[]wire.Cluster](ctx, c, stateRead(clustersPath))
}

// Cluster returns one cluster.
//
// Errors: ErrNotFound, ErrInvalidArgument (invalid name).
func (c *Client) Cluster(ctx context.Context, name wire.ClusterName) (wire.Cluster, error) {
	return doJSON[wire.Cluster](ctx, c, stateRead(clustersPath).at(name))
}

// CreateCluster creates a cluster and waits up to wait (0 to 10 minutes) for all members
// to be ready. With 0, it returns the cluster in PhaseCreating.
//
// Errors: ErrTimeout (the creation continues), ErrAlreadyExists, ErrNoLiveNode (no live node carries the tag),
// ErrInvalidArgument with the field named, ErrOutcomeUnknown.
func (c *Client) CreateCluster(ctx context.Context, spec wire.CreateCluster, wait time.Duration) (wire.Cluster, error) {
	body := struct {
		wire.CreateCluster
		AcrossNodes *bool `json:"across_nodes,omitempty"`
	}{CreateCluster: spec}
	if spec.AcrossNodes || spec.NotAcrossNodes {
		body.AcrossNodes = &spec.AcrossNodes
	}

	r := newRequest(http.MethodPost, clustersPath).json(body).waiting(wait)
	return doJSON[wire.Cluster](ctx, c, r)
}

// UpdateCluster applies the fields that are set in update and waits like
// [Client.CreateCluster]. An update that changes nothing succeeds.
//
// Errors: ErrTimeout, ErrNotFound, ErrConflict (it is being removed), ErrInvalidArgument
// with the field named, ErrOutcomeUnknown.
func (c *Client) UpdateCluster(ctx context.Context, name wire.ClusterName, update wire.UpdateCluster, wait time.Duration) (wire.Cluster, error) {
	r := newRequest(http.MethodPatch, clustersPath).at(name).json(update).waiting(wait)
	return doJSON[wire.Cluster](ctx, c, r)
}

// RemoveCluster removes a cluster and its data. It waits up to wait for the members to
// stop; after that, removal continues in the background. The cluster's sources move to the
// least loaded remaining cluster on the node tag.
//
// Errors: ErrTimeout, ErrNotFound, ErrOutcomeUnknown.
func (c *Client) RemoveCluster(ctx context.Context, name wire.ClusterName, wait time.Duration) (wire.RemovedCluster, error) {
	return doJSON[wire.RemovedCluster](ctx, c, newRequest(http.MethodDelete, clustersPath).at(name).waiting(wait))
}

// Topology returns the master and replicas as Sentinel currently reports them.
//
// Errors: ErrNotFound, ErrUnavailable (no Sentinel is reachable, or the master does not
// confirm its role).
func (c *Client) Topology(ctx context.Context, name wire.ClusterName) (wire.Topology, error) {
	return doJSON[wire.Topology](ctx, c, newRequest(http.MethodGet, clustersPath).at(name).sub("topology"))
}

// SyncCluster updates the stored state of a cluster from its running members.
//
// Errors: ErrNotFound, ErrUnavailable (the owner cannot observe the members).
func (c *Client) SyncCluster(ctx context.Context, name wire.ClusterName) (wire.Cluster, error) {
	return doJSON[wire.Cluster](ctx, c, newRequest(http.MethodPost, clustersPath).at(name).sub("sync"))
}

// SweepCluster deletes orphaned frame keys now; the cluster's owner also does so
// periodically. If there are orphans, the call takes two scans plus two minutes. With
// DryRun it scans once and deletes nothing.
//
// Errors: ErrNotFound, ErrConflict (the cluster is being removed), ErrUnavailable,
// ErrOverloaded (too many sweeps are queued), ErrOutcomeUnknown.
func (c *Client) SweepCluster(ctx context.Context, name wire.ClusterName, in wire.SweepCluster) (wire.Swept, error) {
	r := newRequest(http.MethodPost, clustersPath).at(name).sub("sweep").json(in)
	r.wait = sweepTimeout
	return doJSON[wire.Swept](ctx, c, r)
}

// sweepTimeout allows for two scans and the grace period.
const sweepTimeout = 10 * time.Minute

// Synchronize returns the clusters that are running in the deployment. If adopt is true,
// it also updates the stored state to match them.
func (c *Client) Synchronize(ctx context.Context, adopt bool) ([]wire.ClusterName, error) {
	body := struct {
		Adopt bool `json:"adopt"`
	}{adopt}
	type found struct {
		Clusters []wire.ClusterName `json:"clusters"`
	}
	res, err := doJSON[found](ctx, c, newRequest(http.MethodPost, "/v1/sync").json(body))
	return res.Clusters, err
}
