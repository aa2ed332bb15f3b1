package client

import (
	"context"
	"net/http"

	"github.com/framedb/framedb/client/wire"
)

// Groups lists the consumer groups of a cluster with their backlogs. An empty name selects
// all clusters.
func (c *Client) Groups(ctx context.Context, cluster wire.ClusterName) (wire.GroupList, error) {
	return ask[wire.GroupList](ctx, c, newRequest(http.MethodGet, "/v1/groups").with("cluster", string(cluster)))
}
