package client

import (
	"context"
	"net/http"

	"github.com/framedb/framedb/client/wire"
)

// DrainStatus lists the sources that a node's drain waits for, and those that stay.
//
// Errors: ErrNotFound, ErrInvalidArgument.
func (c *Client) DrainStatus(ctx context.Context, name wire.NodeName) (wire.DrainStatus, error) {
	return doJSON[wire.DrainStatus](ctx, c, newRequest(http.MethodGet, nodesPath).at(name).sub("drain"))
}

// PlanBalance returns the fewest moves of placed sources that make a node tag even, or all
// tags if tag is empty. It changes nothing: make each move with [Client.UpdateMapping].
// The plan leaves out clusters that take no sources now; see [Client.PlanCompleteBalance].
//
// Errors: ErrNoCluster (no cluster on the tag), ErrInvalidArgument.
func (c *Client) PlanBalance(ctx context.Context, tag wire.NodeTag) ([]wire.Move, error) {
	return doJSON[[]wire.Move](ctx, c, newRequest(http.MethodGet, "/v1/balance").with("node_tag", string(tag)))
}

// PlanCompleteBalance is [Client.PlanBalance], but fails if a tag would stay uneven because a cluster
// takes no sources now. That lasts some seconds after a node has returned. Drained nodes do not
// count.
//
// Errors: ErrConflict (it names the clusters), and those of PlanBalance.
func (c *Client) PlanCompleteBalance(ctx context.Context, tag wire.NodeTag) ([]wire.Move, error) {
	r := newRequest(http.MethodGet, "/v1/balance").with("node_tag", string(tag)).with("complete", "true")
	return doJSON[[]wire.Move](ctx, c, r)
}
