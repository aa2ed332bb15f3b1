package client

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"

	"github.com/framedb/framedb/client/wire"
)

const (
	nodesPath       = "/v1/nodes"
	credentialsPath = "/v1/credentials"
)

// Ping checks that an agent is reachable. Unlike other calls, it ignores Config.RetryFor
// and fails quickly.
//
// Errors: ErrUnavailable (no response, or the server is not an agent).
func (c *Client) Ping(ctx context.Context) error {
	health, err := c.sendFor(ctx, newRequest(http.MethodGet, "/healthz").ofAnyVersion(), -1)
	var report wire.HealthReport
	if err == nil && (json.Unmarshal(health, &report) != nil || report.Status != "ok") {
		err = wire.Errorf(wire.CodeUnavailable, "the response is not from FrameDB: is the address right?")
	}
	if err == nil || ctx.Err() != nil || errors.Is(err, wire.ErrUnavailable) {
		return err
	}
	return wire.Errorf(wire.CodeUnavailable, "%v", err)
}

// Status returns the agent's summary of the deployment.
func (c *Client) Status(ctx context.Context) (wire.Status, error) {
	return doJSON[wire.Status](ctx, c, newRequest(http.MethodGet, "/v1/status").ofAnyVersion())
}

// Agents returns all agents that the responding agent knows, including dead ones.
func (c *Client) Agents(ctx context.Context) ([]wire.Member, error) {
	s, err := doJSON[wire.Status](ctx, c, newRequest(http.MethodGet, "/v1/status").with("brief", "true"))
	return s.Members, err
}

// Credentials returns the deployment's Redis password.
//
// Errors: ErrForbidden (the call did not use the agent's unix socket, or the caller is
// neither root nor the agent's user).
func (c *Client) Credentials(ctx context.Context) (string, error) {
	creds, err := c.credentials(ctx, "")
	return creds.Password, err
}

// Nodes returns the registered nodes, sorted by name.
func (c *Client) Nodes(ctx context.Context) ([]wire.Node, error) {
	return doJSON[[]wire.Node](ctx, c, stateRead(nodesPath).ofAnyVersion())
}

// LabelNode sets a node's label, which acts as an additional node tag. An empty label
// removes it.
//
// Errors: ErrNotFound, ErrConflict (clusters depend on the current label),
// ErrInvalidArgument, ErrOutcomeUnknown.
func (c *Client) LabelNode(ctx context.Context, name wire.NodeName, label wire.NodeTag) (wire.Node, error) {
	r := newRequest(http.MethodPut, nodesPath).at(name).sub("label").json(wire.NodeLabel{Label: label})
	return doJSON[wire.Node](ctx, c, r)
}

// DrainNode starts or stops draining a node. A draining node gets no new work, and its
// placed sources move away; see [Client.DrainStatus]. Instances whose data is on the node stay there.
//
// Errors: ErrNotFound, ErrInvalidArgument, ErrNoLeader, ErrOutcomeUnknown.
func (c *Client) DrainNode(ctx context.Context, name wire.NodeName, draining bool) (wire.Node, error) {
	r := newRequest(http.MethodPut, nodesPath).at(name).sub("drain").json(wire.DrainNode{Draining: draining})
	return doJSON[wire.Node](ctx, c, r)
}

// RemoveNode unregisters an agent that is permanently gone and returns its node. With the
// process driver, other nodes then recreate its clusters, empty. A cluster whose
// Node it is gets removed, as by RemoveCluster.
//
// Errors: ErrNotFound, ErrConflict (the agent is alive, or owns something that cannot move),
// ErrInvalidArgument, ErrNoLeader, ErrOutcomeUnknown.
func (c *Client) RemoveNode(ctx context.Context, name wire.NodeName) (wire.Node, error) {
	return doJSON[wire.Node](ctx, c, newRequest(http.MethodDelete, nodesPath).at(name))
}
