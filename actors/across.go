package actors

import (
	"context"

	"github.com/framedb/framedb/actors/memory/spread"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
)

// Network connects the agents of a deployment. raftstore.Store implements it.
type Network interface {
	// Call passes a request to Actors.Handle on a node, which may be this one.
	Call(ctx context.Context, to wire.NodeName, request []byte) ([]byte, error)
	// Deployment returns the ID of the deployment.
	Deployment() string
}

// hostMembers sets up the runner for clusters across nodes, if the driver needs one.
func (a *Actors) hostMembers() {
	host, hosts := a.cfg.Driver.(deploy.Host)
	if !hosts || a.cfg.Network == nil {
		return
	}
	a.spread = spread.Config{
		Node: a.cfg.Node, Store: a.cfg.Store, Network: a.cfg.Network, Local: a.cfg.Driver, Host: host,
		Alive: a.cfg.Alive, ServeTag: a.tags.Point, Logger: a.log,
	}
	a.runner = spread.NewRunner(a.spread)
}

// driverOf returns the driver with which this node manages a cluster that it owns.
func (a *Actors) driverOf(i *item) deploy.Driver {
	if i.acrossNodes && a.runner != nil {
		return spread.NewDriver(a.spread, i.Cluster, i.epoch)
	}
	return a.cfg.Driver
}

// Handle answers a request from the owner of a cluster across nodes.
func (a *Actors) Handle(ctx context.Context, request []byte) ([]byte, error) {
	if a.runner == nil {
		return nil, wire.Errorf(wire.CodeUnavailable, "the %s driver of node %s runs no members for other nodes", a.cfg.Driver.Name(), a.cfg.Node)
	}
	return a.runner.Handle(ctx, request)
}

// hasMaster reports whether a cluster across nodes has its master on the node.
func hasMaster(row *wire.Cluster, node wire.NodeName) bool {
	_, ordinal, known := row.Status.Master.SplitMember()
	return known && ordinal < len(row.Placement) && row.Placement[ordinal] == node
}
