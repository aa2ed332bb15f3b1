package actors

import (
	"context"

	"github.com/framedb/framedb/actors/memory"
	"github.com/framedb/framedb/client/wire"
)

// Failover changes the master of a cluster that this node owns. The argument to names the
// new master; if it is empty, Failover picks any member that is in sync. Failover returns
// once the new master is stored, and does nothing if that member is already the master. If
// ctx ends, the request is withdrawn, but a failover in progress continues.
//
// Errors: ErrNotFound (no such cluster), ErrInvalidArgument (no such member), ErrConflict
// (the cluster has only one member, the member is not in sync, or the master is already
// being changed), ErrUnavailable (the Sentinels do not agree on a master, or another node,
// named in the error, owns the cluster), ctx.Err().
func (a *Actors) Failover(ctx context.Context, name wire.ClusterName, to wire.FrameDBID) error {
	return a.changeMaster(ctx, name, func(r *memory.Record) (<-chan error, func()) { return r.HandOver(to) })
}

// ForceMaster is like Failover, but also ends a wait for missing members, whose newer data is then
// lost.
func (a *Actors) ForceMaster(ctx context.Context, name wire.ClusterName, to wire.FrameDBID) error {
	return a.changeMaster(ctx, name, func(r *memory.Record) (<-chan error, func()) { return r.ForceMaster(to) })
}

func (a *Actors) changeMaster(ctx context.Context, name wire.ClusterName, request func(*memory.Record) (<-chan error, func())) error {
	if err := a.awaitOwner(ctx, name); err != nil {
		return err
	}
	if err := a.reconcile(ctx); err != nil {
		return err
	}
	record, ok := a.records.get(name)
	if !ok {
		return a.notManagedError(name)
	}
	answer, withdraw := request(record)
	defer withdraw()
	select {
	case err := <-answer:
		return err
	case <-a.stopped:
		return wire.Errorf(wire.CodeUnavailable, "the agent is stopping")
	case <-ctx.Done():
		return ctx.Err()
	}
}
