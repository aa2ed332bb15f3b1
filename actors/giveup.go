package actors

import (
	"context"
	"slices"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

// GiveUpNode prepares the removal of a node that is gone for good. A cluster with backup
// waits for its node indefinitely, so if the node owns one, GiveUpNode assigns all its
// clusters to other nodes, which recreate them empty. Otherwise it does nothing.
//
// Errors: ErrConflict (the node responds, owns a persistent instance, or has a cluster that
// no other node can take; nothing was changed), and those of the store.
func (a *Actors) GiveUpNode(ctx context.Context, name wire.NodeName) error {
	if err := a.cfg.Store.CatchUp(ctx); err != nil {
		return err
	}
	view := a.cfg.Store.View()
	assign, err := planGiveUp(owners{items: a.bindings().all(view), nodes: view.Nodes(), alive: a.cfg.Alive()}, name)
	if err != nil || len(assign) == 0 {
		return err
	}
	probe, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	if node, known := view.Node(name); known && a.cfg.Answers != nil && a.cfg.Answers(probe, node) {
		return wire.Errorf(wire.CodeConflict, "node %q responds: stop its agent first", name)
	}
	for _, cmd := range assign {
		a.log.Warn("giving up the data of a cluster, because its node is being removed", "cluster", cmd.Cluster, "node", name, "owner", cmd.Owner)
		if _, err := a.cfg.Store.Propose(ctx, "", cmd); err != nil {
			return err
		}
	}
	return nil
}

// planGiveUp returns new owners for all clusters of a node, or none.
func planGiveUp(in owners, name wire.NodeName) ([]state.AssignOwner, error) {
	if !slices.ContainsFunc(in.items, func(i item) bool { return i.owner == name && i.Cluster != "" && i.binding == pinned }) {
		return nil, nil
	}
	if in.alive[name] {
		return nil, wire.Errorf(wire.CodeConflict, "node %q is alive: stop its agent first", name)
	}
	p := newOwnersPlanner(in)
	for _, i := range in.items {
		switch {
		case i.owner != name:
		case i.Storage != "":
			return nil, wire.Errorf(wire.CodeConflict, "node %q owns the persistent instance %q: remove that, or wait until another node owns it", name, i.Storage)
		case !p.place(&i):
			return nil, wire.Errorf(wire.CodeConflict, "no live node that is not draining carries %s, so none can take over cluster %q: give a node that tag, or remove the cluster", i.tag, i.Cluster)
		}
	}
	return p.plan.assign, nil
}
