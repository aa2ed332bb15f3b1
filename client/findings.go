package client

import (
	"context"
	"net/http"

	"github.com/framedb/framedb/client/wire"
)

// Findings lists the deployment's problems with their remedies, the worst first. The
// agent asks all other agents and clusters, which takes a few seconds if one is down.
func (c *Client) Findings(ctx context.Context) ([]wire.Finding, error) {
	return doJSON[[]wire.Finding](ctx, c, newRequest(http.MethodGet, "/v1/findings").ofAnyVersion())
}
