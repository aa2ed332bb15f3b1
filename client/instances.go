package client

import (
	"context"

	"github.com/framedb/framedb/client/wire"
)

const instancesPath = "/v1/instances"

// Resolve returns the URL, role and health of an instance, and also its engine if it is
// persistent. A cluster's name resolves to its master. The role comes from Sentinel. If
// that query fails, Resolve returns the last known role and Reason says why.
//
// Errors: ErrNotFound, ErrInvalidArgument (invalid ID), ErrUnavailable (no member of the
// cluster has started yet).
func (c *Client) Resolve(ctx context.Context, id wire.FrameDBID) (wire.Resolved, error) {
	return doJSON[wire.Resolved](ctx, c, stateRead(instancesPath).at(id))
}

// InstanceQuery filters instances. The zero value matches all.
type InstanceQuery struct {
	Cluster wire.ClusterName // members of this cluster only
	NodeTag wire.NodeTag     // instances on this node tag only
}

// Instances returns the matching instances, sorted by ID.
func (c *Client) Instances(ctx context.Context, q InstanceQuery) ([]wire.Resolved, error) {
	r := stateRead(instancesPath).with("cluster", string(q.Cluster)).with("node_tag", string(q.NodeTag))
	return doJSON[[]wire.Resolved](ctx, c, r)
}
