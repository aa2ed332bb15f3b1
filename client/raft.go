package client

import (
	"context"
	"net/http"

	"github.com/framedb/framedb/client/wire"
)

const raftPath = "/v1/raft"

// Raft returns the responding agent's view of Raft.
func (c *Client) Raft(ctx context.Context) (wire.RaftStatus, error) {
	return doJSON[wire.RaftStatus](ctx, c, newRequest(http.MethodGet, raftPath).ofAnyVersion())
}

// TransferLeadership makes another voter the leader and returns once the responding agent
// knows the new leader. If to is empty, Raft chooses the most up-to-date voter.
//
// Errors: ErrInvalidArgument (to is not a voter), ErrConflict (there is no other voter, or
// it lags behind), ErrNoLeader, ErrOutcomeUnknown.
func (c *Client) TransferLeadership(ctx context.Context, to wire.NodeName) (wire.RaftStatus, error) {
	r := newRequest(http.MethodPost, raftPath).sub("transfer").json(wire.TransferLeadership{To: to})
	return doJSON[wire.RaftStatus](ctx, c, r)
}
