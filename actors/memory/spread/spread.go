// Package spread runs clusters across nodes as processes. The cluster's owner decides through
// a Driver, and the Runner of each node carries out its orders. See DESIGN.md.
package spread

import (
	"context"
	"encoding/json"
	"log/slog"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/raftstore/state"
)

const (
	// observeTimeout bounds the observation of one member. Each round waits that long for a
	// dead node.
	observeTimeout = time.Second
	// orderTimeout bounds one order, which may stop and start both servers of a member.
	orderTimeout = 10 * time.Second
)

// Store is the part of the replicated store that the package uses.
type Store interface {
	Propose(ctx context.Context, id wire.RequestID, cmd state.Command) (state.Result, error)
	View() *state.View
	CatchUp(ctx context.Context) error
}

// Network connects the agents of a deployment.
type Network interface {
	// Call passes a request to Runner.Handle on a node, which may be this one.
	Call(ctx context.Context, to wire.NodeName, request []byte) ([]byte, error)
	// Deployment returns the ID of the deployment.
	Deployment() string
}

// Config holds the dependencies of a node's Runner and Drivers.
type Config struct {
	Node    wire.NodeName
	Store   Store
	Network Network
	// Local is this node's driver, and Host is the same driver.
	Local deploy.Driver
	Host  deploy.Host
	// Alive returns the nodes whose agents are alive.
	Alive func() map[wire.NodeName]bool
	// ServeTag links a tag's socket to a member, if the member's cluster serves the tag here.
	ServeTag func(context.Context, wire.NodeTag, wire.ClusterName, wire.FrameDBID) error
	Logger   *slog.Logger
}

// request is the call from an owner to a Runner. Its JSON form may only gain fields.
type request struct {
	Part deploy.Part
	// Epoch is the owner's epoch.
	Epoch uint64
	Order deploy.Order
	// Remove stops the member of a cluster that is being removed, and deletes its data.
	Remove bool
}

// reply is the answer to a request. State is valid even with a Failure.
type reply struct {
	State   deploy.PartState
	Failure *wire.Error
}

// call sends a request. An error means that the node did not answer it.
func call(ctx context.Context, network Network, to wire.NodeName, req request) (rep reply, err error) {
	timeout := orderTimeout
	if req.observes() {
		timeout = observeTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	text, err := json.Marshal(req)
	if err != nil {
		return rep, err
	}
	if text, err = network.Call(ctx, to, text); err != nil {
		return rep, err
	}
	err = json.Unmarshal(text, &rep)
	return rep, err
}

func (r *request) observes() bool { return r.Order.Spec == nil && !r.Remove }

// ordinalsOn returns the members that are placed on a node.
func ordinalsOn(row *wire.Cluster, node wire.NodeName) (ordinals []int) {
	for ordinal, placed := range row.Placement {
		if placed == node {
			ordinals = append(ordinals, ordinal)
		}
	}
	return ordinals
}

// isPlaced reports whether the cluster has the member on the node.
func isPlaced(row *wire.Cluster, p deploy.Part, node wire.NodeName) bool {
	return row.CreateIndex == p.Created && p.Ordinal >= 0 && p.Ordinal < len(row.Placement) && row.Placement[p.Ordinal] == node
}

// shouldVacate reports whether a node should give up its members of the tag's clusters.
func shouldVacate(n *wire.Node, tag wire.NodeTag) bool { return n.Draining || !n.Carries(tag) }
