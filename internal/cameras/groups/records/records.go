// Package records changes the records of named groups in Raft, and takes their settings to Redis.
// The Hub and the Keeper both do that.
package records

import (
	"context"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/groups/plan"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/raftstore/state"
)

// ReportBatch bounds the reports of one command, which must fit into a Raft entry.
const ReportBatch = 500

// Store is the part of raftstore.Store that the groups use.
type Store interface {
	View() *state.View
	Propose(ctx context.Context, id wire.RequestID, cmd state.Command) (state.Result, error)
}

// ReadOnly stands in for a Store that is not configured.
type ReadOnly func() *state.View

// View implements Store.
func (r ReadOnly) View() *state.View { return r() }

// Propose implements Store. It always returns ErrNoLeader.
func (ReadOnly) Propose(context.Context, wire.RequestID, state.Command) (state.Result, error) {
	return state.Result{}, wire.Errorf(wire.CodeNoLeader, "there is no store for the records of groups")
}

// Propose applies a command and waits until the view shows its result.
func Propose(ctx context.Context, store Store, cmd state.Command) error {
	res, err := store.Propose(ctx, "", cmd)
	if err != nil {
		return err
	}
	return AwaitIndex(ctx, store, res.Index)
}

// AwaitIndex waits until the view has reached an index, or ctx ends.
func AwaitIndex(ctx context.Context, store Store, index uint64) error {
	for v := store.View(); v.Index() < index; v = store.View() {
		v.WatchIndex()
		if err := v.Changed(ctx); err != nil {
			return err
		}
	}
	return nil
}

// Impose takes the settings of a permanent group to a cluster.
func Impose(ctx context.Context, v *state.View, g *state.Group, to *frames.Cluster) error {
	return clusterpool.Groups(to).Impose(ctx, g.Name, v.Index(), plan.Group(g, to.Name()))
}
