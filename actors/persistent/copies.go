package persistent

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"strconv"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	members "github.com/framedb/framedb/internal/persistent/copies"
	"github.com/framedb/framedb/raftstore/state"
)

// copiesDriver stands for the members of an instance with three copies, which internal/persistent/copies runs.
// The owner only prepares the database, reports on it and backs it up, as for an external one.
type copiesDriver struct {
	store Store
	node  wire.NodeName
	// single runs the instances with one copy on this node.
	single deploy.StorageDriver
}

var _ deploy.StorageDriver = copiesDriver{}

func (copiesDriver) StorageNodeBound() bool { return false }

func (d copiesDriver) ObserveStorage(_ context.Context, id wire.FrameDBID) (deploy.Storage, error) {
	view := d.store.View()
	row, found := view.Persistent(id)
	if !found {
		return deploy.Storage{}, nil
	}

	seen := deploy.Storage{Exists: true, Reason: row.Status.AddressReason, Ready: wire.StorageReplicas{TiDB: members.Synced(row)}}

	// The request for three copies is fulfilled only when all are complete.
	asked := uint64(1)
	if copies, found := view.Copies(id); found {
		asked = max(asked, copies.Generation)
	}
	if row.Status.ObservedGeneration < asked && row.Status.CompleteCopies < row.Copies {
		seen.Reason = cmp.Or(seen.Reason, fmt.Sprintf("%d of its %d copies are complete", row.Status.CompleteCopies, row.Copies))
	}

	if active, err := url.Parse(row.Status.URL); err == nil && active.Host != "" {
		seen.Running, seen.Host = true, active.Hostname()
		seen.Port, _ = strconv.Atoi(active.Port())
	}
	return seen, nil
}

// ApplyStorage does nothing, because each member's agent follows the spec and the password.
func (copiesDriver) ApplyStorage(context.Context, wire.FrameDBID, wire.StorageSpec, deploy.StoragePassword) error {
	return nil
}

// hasMembers is false for the removal of a bucket that was about to get its copies.
func hasMembers(row *wire.PersistentInstance) bool {
	isSingle := row.Status.Phase == wire.PhaseRemoving && row.Layout().Kind == wire.FilesOnNode
	return row.Layout().HasCopies && !isSingle
}

// disposeOfMembers is dispose for three copies. The members delete their own files, but only after the
// owner has emptied a bucket's store.
func (w *worker) disposeOfMembers(ctx context.Context, in *Input, secret state.Secret, report *wire.StorageStatus) error {
	if members.IsEnding(&in.Row) {
		return w.driver.RemoveStorage(ctx, w.cfg.ID)
	}
	if err := w.removeBucket(ctx, in, secret); err != nil {
		return err
	}

	report.StoreEmptied = true
	return wire.Errorf(wire.CodeUnavailable, "its members have yet to delete their databases")
}

// RemoveStorage fails until the members on all live nodes have deleted their files.
func (d copiesDriver) RemoveStorage(ctx context.Context, id wire.FrameDBID) error {
	if row, found := d.store.View().Persistent(id); found && len(row.Members) > 0 {
		return wire.Errorf(wire.CodeUnavailable, "node %s has yet to delete its copy", row.Members[0].Node)
	}

	// The removal may have come before a member took over the single copy.
	if copies, found := d.store.View().Copies(id); found && copies.Origin == d.node {
		return d.single.RemoveStorage(ctx, id)
	}
	return nil
}
