package actors

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/framedb/framedb/actors/round"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/internal/lib/naming"
	"github.com/framedb/framedb/raftstore/state"
)

// Synchronize lists the clusters that the driver finds. With adopt, it also imports those
// that the store does not know, and stores a fresh report for each cluster of this node.
// This node becomes the owner of node-bound clusters. It does not import leftovers, or
// node-bound clusters whose tag it lacks.
//
// Errors: ErrConflict (the node lacks the tag), ErrUnavailable (an
// observation failed), or an error of the store or of ctx. The names are valid even if a
// step after the listing fails.
func (a *Actors) Synchronize(ctx context.Context, adopt bool) ([]wire.ClusterName, error) {
	found, err := a.cfg.Driver.List(ctx)
	if err != nil {
		return nil, fmt.Errorf("%w: list the deployed clusters: %w", wire.ErrUnavailable, err)
	}
	names := make([]wire.ClusterName, len(found))
	for i, f := range found {
		names[i] = f.Name
	}
	if !adopt {
		return names, nil
	}
	var problems []error
	for _, f := range found {
		problems = append(problems, a.adopt(ctx, f))
	}
	if err := a.reconcile(ctx); err != nil {
		return names, err
	}
	problems = append(problems, a.rounds(ctx, ""))
	return names, errors.Join(problems...)
}

// SynchronizeCluster is like Synchronize with adopt set, but handles only one cluster. It
// waits up to ownerWait for an owner. Errors: ErrNotFound (neither stored nor deployed),
// ErrUnavailable (the observation failed, or another node, which the error names, owns the
// cluster), or an error of the store or of ctx.
func (a *Actors) SynchronizeCluster(ctx context.Context, name wire.ClusterName) error {
	if _, known := a.cfg.Store.View().Cluster(name); !known {
		found, err := a.cfg.Driver.List(ctx)
		if err != nil {
			return fmt.Errorf("%w: list the deployed clusters: %w", wire.ErrUnavailable, err)
		}
		i := slices.IndexFunc(found, func(f deploy.Found) bool { return f.Name == name })
		if i < 0 {
			return wire.Errorf(wire.CodeNotFound, "cluster %q is neither stored nor deployed", name)
		}
		if err := a.adopt(ctx, found[i]); err != nil {
			return err
		}
	}
	if err := a.awaitOwner(ctx, name); err != nil {
		return err
	}
	if err := a.reconcile(ctx); err != nil {
		return err
	}
	if _, ok := a.records.get(name); !ok {
		return a.notManagedError(name)
	}
	err := a.rounds(ctx, name)
	if errors.Is(err, wire.ErrNotFound) { // it was removed or reassigned in the meantime
		return a.notManagedError(name)
	}
	return err
}

// ownerWait is how long to wait for a new cluster's owner. Assignment normally takes
// milliseconds.
const ownerWait = 2 * time.Second

func (a *Actors) awaitOwner(ctx context.Context, name wire.ClusterName) error {
	limited, cancel := context.WithTimeout(ctx, ownerWait)
	defer cancel()
	for {
		view := a.cfg.Store.View()
		row, known := view.Cluster(name)
		if !known || row.Status.Owner != "" {
			return nil
		}
		if view.Changed(limited) != nil {
			return ctx.Err() // nil if only ownerWait has passed
		}
	}
}

// notManagedError returns the error for a cluster that this node does not manage.
func (a *Actors) notManagedError(name wire.ClusterName) error {
	row, known := a.cfg.Store.View().Cluster(name)
	switch {
	case !known:
		return wire.Errorf(wire.CodeNotFound, "cluster %q is unknown", name)
	case row.Status.Owner == "":
		return wire.Errorf(wire.CodeUnavailable, "cluster %q has no owner yet: %s", name, row.Status.Reason)
	case row.Status.Owner == a.cfg.Node:
		return wire.Errorf(wire.CodeUnavailable, "this node owns cluster %q but is not managing it: it does not carry %s, or is still cleaning up", name, row.NodeTag)
	}
	return wire.Errorf(wire.CodeUnavailable, "cluster %q is owned by node %q: ask the agent there", name, row.Status.Owner)
}

// adopt imports an unknown cluster if it still exists, and waits until the local state
// includes it.
func (a *Actors) adopt(ctx context.Context, f deploy.Found) error {
	view := a.cfg.Store.View()
	if _, known := view.Cluster(f.Name); known {
		return nil
	}
	// The cluster may have been removed since it was listed. Removal deletes the row last, so
	// the driver would no longer find such a cluster.
	if now, err := a.cfg.Driver.Observe(ctx, f.Name); err != nil {
		return fmt.Errorf("%w: observe cluster %s: %w", wire.ErrUnavailable, f.Name, err)
	} else if !now.Exists {
		return nil
	}
	cmd := state.ImportCluster{Name: f.Name, Spec: f.Spec}
	if a.cfg.Driver.NodeBound() {
		if left := view.LeftoversOn(a.cfg.Node); slices.ContainsFunc(left, func(l *state.Leftover) bool { return l.Item == state.Item{Cluster: f.Name} }) {
			return nil
		}
		cmd.Owner = a.cfg.Node // only this node has the cluster's data
		if cmd.Spec.Node != "" {
			cmd.Spec.Node = a.cfg.Node // the node may have a new name
		}
	}
	_, err := a.cfg.Store.Propose(ctx, "", cmd)
	if err != nil && !errors.Is(err, wire.ErrAlreadyExists) {
		return fmt.Errorf("adopt cluster %s: %w", f.Name, err)
	}
	for {
		view = a.cfg.Store.View()
		if _, known := view.Cluster(f.Name); known {
			return nil
		}
		if err := view.Changed(ctx); err != nil {
			return err
		}
	}
}

// reconcile makes the node actor reconcile with the store, and waits for it.
func (a *Actors) reconcile(ctx context.Context) error {
	request := reconcile{done: make(chan struct{})}
	select {
	case a.reconciles <- request:
	case <-a.stopped:
		return wire.Errorf(wire.CodeUnavailable, "the agent is stopping")
	case <-ctx.Done():
		return ctx.Err()
	}
	select {
	case <-request.done:
		return nil
	case <-a.stopped:
		return wire.Errorf(wire.CodeUnavailable, "the agent is stopping")
	case <-ctx.Done():
		return ctx.Err()
	}
}

// rounds runs a new round for the named cluster, or for all if name is empty, and waits
// for the results.
func (a *Actors) rounds(ctx context.Context, name wire.ClusterName) error {
	var waiting []<-chan error
	for cluster, record := range a.records.all() {
		if name == "" || cluster == name {
			waiting = append(waiting, record.Round())
		}
	}
	var problems []error
	for _, round := range waiting {
		select {
		case err := <-round:
			if name != "" || !errors.Is(err, wire.ErrNotFound) { // when running all, ignore clusters that are gone
				problems = append(problems, err)
			}
		case <-a.stopped:
			return wire.Errorf(wire.CodeUnavailable, "the agent is stopping")
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return errors.Join(problems...)
}

// Degraded returns the problems of this node's items as sorted sentences. It includes
// problems that could not be stored.
func (a *Actors) Degraded() []string {
	wrong := []string{}
	add := func(name string, item state.Item, phase wire.Phase, reported string, rec *round.Record) {
		reasons := a.crashes.reasons(item)
		if len(reasons) == 0 && phase == wire.PhaseDegraded {
			reasons = []string{reported}
		}
		if rec != nil && phase == wire.PhaseRemoving && rec.IsRemovalStuck() {
			reasons = append(reasons, "its removal stands still: "+reported)
		}
		if rec != nil {
			if unreported := rec.Untold(); unreported != nil {
				reasons = append(reasons, fmt.Sprintf("its state cannot be stored, so the status may be stale: %v", unreported))
			}
		}
		for _, reason := range reasons {
			wrong = append(wrong, name+": "+reason)
		}
	}
	view := a.cfg.Store.View()
	for _, row := range view.ClustersOwnedBy(a.cfg.Node) {
		var rounds *round.Record
		if rec, ok := a.records.get(row.Name); ok {
			rounds = rec.Record
		}
		add(fmt.Sprintf("cluster %s", row.Name), state.Item{Cluster: row.Name}, row.Status.Phase, row.Status.Reason, rounds)
	}
	for _, row := range view.StorageOwnedBy(a.cfg.Node) {
		var rounds *round.Record
		if rec, ok := a.records.getStorage(row.ID); ok {
			rounds = rec.Record
		}
		add(naming.Instance(row), state.Item{Storage: row.ID}, row.Status.Phase, row.Status.Reason, rounds)
	}
	slices.Sort(wrong)
	return wrong
}
