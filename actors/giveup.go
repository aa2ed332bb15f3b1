package actors

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

// GiveUpNode prepares the removal of a node that is gone for good. Most clusters on one node wait for it
// indefinitely, and so does any whose Redis still answers. If the node has either, GiveUpNode assigns all its
// clusters to other nodes. They remove the clusters that name the node, and recreate the
// others empty. Otherwise it does nothing.
//
// Before it changes anything, it calls clearing with the clusters that it is going to remove, so that their
// sources can move first.
//
// Errors: ErrConflict (the node responds, owns a persistent instance, or has a cluster or a
// source that no other node can take; nothing was changed), that of clearing, and those of the store.
func (a *Actors) GiveUpNode(ctx context.Context, name wire.NodeName, clearing func(...wire.ClusterName) error) error {
	if err := a.cfg.Store.CatchUp(ctx); err != nil {
		return err
	}
	view := a.cfg.Store.View()
	in := owners{items: a.bindings().all(view), nodes: view.Nodes(), alive: a.cfg.Alive(), served: map[tenure]time.Time{}}
	itsClusters := slices.DeleteFunc(in.withoutAgent(), func(i item) bool { return i.owner != name })
	for _, i := range a.serving(ctx, view, itsClusters) {
		in.served[i.tenure()] = time.Now()
	}

	assign, err := planGiveUp(in, name)
	if err != nil || len(assign) == 0 {
		return err
	}
	probe, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	if node, known := view.Node(name); known && a.cfg.Answers != nil && a.cfg.Answers(probe, node) {
		return wire.Errorf(wire.CodeConflict, "node %q responds: stop its agent first", name)
	}

	var removed []wire.ClusterName
	for _, cmd := range assign {
		if row, _ := view.Cluster(cmd.Cluster); row.Node == name {
			removed = append(removed, row.Name)
		}
	}
	if err := clearing(removed...); err != nil {
		return err
	}

	for _, cmd := range assign {
		// The removal comes first, or else the new owner would start the cluster.
		if slices.Contains(removed, cmd.Cluster) {
			if _, err := a.cfg.Store.Propose(ctx, "", state.RemoveCluster{Name: cmd.Cluster}); err != nil {
				return err
			}
		}

		a.log.Warn("giving up the data of a cluster, because its node is being removed", "cluster", cmd.Cluster, "node", name, "owner", cmd.Owner)
		if _, err := a.cfg.Store.Propose(ctx, "", cmd); err != nil && !a.ownerChanged(ctx, cmd) {
			return err
		}
	}
	return nil
}

// ownerChanged reports whether the cluster has got another owner, or is gone, since cmd was
// planned. The leader, too, assigns an owner as soon as a cluster is being removed.
func (a *Actors) ownerChanged(ctx context.Context, cmd state.AssignOwner) bool {
	if a.cfg.Store.CatchUp(ctx) != nil {
		return false
	}

	row, exists := a.cfg.Store.View().Cluster(cmd.Cluster)
	return !exists || row.Status.OwnerEpoch != cmd.Epoch
}

// planGiveUp returns new owners for all clusters of a node, or none.
func planGiveUp(in owners, name wire.NodeName) ([]state.AssignOwner, error) {
	onNode := func(i item) bool { return cmp.Or(i.owner, i.node) == name }
	waits := func(i item) bool { return onNode(i) && i.Cluster != "" && (i.waits || in.stillServes(&i)) }
	if !slices.ContainsFunc(in.items, waits) {
		return nil, nil
	}
	if in.alive[name] {
		return nil, wire.Errorf(wire.CodeConflict, "node %q is alive: stop its agent first", name)
	}
	p := newOwnersPlanner(in)
	for _, i := range in.items {
		if i.node == name {
			i.phase = wire.PhaseRemoving
		}

		switch {
		case !onNode(i):
		case i.Storage != "":
			return nil, wire.Errorf(wire.CodeConflict, "node %q owns the instance %q: wait until another node owns it", name, i.Storage)
		case !p.place(&i):
			return nil, wire.Errorf(wire.CodeConflict, "no live node that is not draining carries %s, so none can take over cluster %q: give a node that tag, or remove the cluster if nobody needs its frames", i.tag, i.Cluster)
		}
	}
	return p.plan.assign, nil
}
