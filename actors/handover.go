package actors

import (
	"context"

	"github.com/framedb/framedb/client/wire"
)

// Failover makes the member to the master of a cluster that this node owns. If to is
// empty, it picks any member that is in sync. It returns once the new master is stored,
// and does nothing if to is already the master. If ctx ends, the request is withdrawn, but
// a failover in progress continues.
//
// Errors: ErrNotFound (no such cluster), ErrInvalidArgument (no such member),
// ErrConflict (there is one member, the member is not in sync, or the master is
// being changed already), ErrUnavailable (the Sentinels do not agree on a master,
// or the cluster is another node's, which is named), ctx.Err().
func (a *Actors) Failover(ctx context.Context, name wire.ClusterName, to wire.FrameDBID) error {
	if err := a.awaitOwner(ctx, name); err != nil {
		return err
	}
	if err := a.look(ctx); err != nil {
		return err
	}
	record, ok := a.records.get(name)
	if !ok {
		return a.notOurs(name)
	}
	answer, withdraw := record.HandOver(to)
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
