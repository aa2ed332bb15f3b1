package actors

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/raftstore/state"
)

const (
	// storeTimeout limits one attempt at a proposal.
	storeTimeout = 10 * time.Second
	// cleanupRetryDelay is the delay before a failed cleanup is retried.
	cleanupRetryDelay = 5 * time.Second
)

// cleanUp removes this node's leftovers of items that were taken over or removed while it
// was down. Otherwise one cluster could have two masters. It runs until ctx ends.
func (a *Actors) cleanUp(ctx context.Context) {
	for ctx.Err() == nil {
		view := a.cfg.Store.View()
		var problems []error
		for _, l := range view.LeftoversOn(a.cfg.Node) {
			problems = append(problems, a.cleanUpOne(ctx, *l))
		}
		if err := errors.Join(problems...); err != nil && ctx.Err() == nil {
			a.log.Warn("could not clean up, will retry", "err", err)
			retry.Sleep(ctx, cleanupRetryDelay)
			continue
		}
		_ = view.Changed(ctx)
	}
}

// cleanUpOne waits for the item's last local job and removes the leftover. A node never
// resumes an item before it has cleaned up. So if the leftover is still stored and the
// lease is valid, no part of the item is in use on this node.
func (a *Actors) cleanUpOne(ctx context.Context, l state.Leftover) error {
	release, err := a.records.lockOf(l.Item).Take(ctx)
	if err != nil {
		return err
	}
	defer release()
	if a.bindings().leavesLeftovers(l.Item) {
		if err := a.remove(ctx, l); err != nil {
			return fmt.Errorf("clean up %v, which this node no longer owns: %w", l.Item, err)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	_, err = a.cfg.Store.Propose(ctx, "", state.ForgetLeftover{Leftover: l})
	return err
}

func (a *Actors) remove(ctx context.Context, l state.Leftover) error {
	held, release, err := a.lease.Hold(ctx)
	if err != nil {
		return err
	}
	defer release()
	for _, now := range a.cfg.Store.View().LeftoversOn(a.cfg.Node) {
		if *now == l {
			a.log.Info("cleaning up an item that this node no longer owns", "item", l.Item.String(), "epoch", l.Epoch)
			if l.Storage != "" {
				return a.removeStorage(held, l.Storage)
			}
			return a.removeCluster(held, l.Cluster)
		}
	}
	return nil // already cleaned up, or the node was removed
}

// removeStorage deletes the local data of a removed instance. It sets the database of a bucket aside
// instead, because a leftover has no identity that could show whose database this is. One in a
// bucket's folder is only stopped.
func (a *Actors) removeStorage(ctx context.Context, id wire.FrameDBID) error {
	// An instance that is getting further copies may still have its only one here.
	if row, found := a.cfg.Store.View().Persistent(id); found && row.Layout().HasCopies && row.Status.Phase != wire.PhaseRemoving {
		return nil
	}

	driver := a.cfg.nodeStorageDriver()
	if folders, keepsFolders := driver.(deploy.FolderDriver); keepsFolders {
		if err := folders.StopFolders(ctx, id); err != nil {
			return err
		}
	}

	seen, err := driver.ObserveStorage(ctx, id)
	if err != nil {
		return err
	}

	keeper, isKeeper := driver.(deploy.StorageKeeper)
	if seen.Data.Bucket == "" || !isKeeper {
		return driver.RemoveStorage(ctx, id)
	}

	dir, err := keeper.SetAsideStorage(ctx, id)
	if err == nil && dir != "" {
		a.log.Warn("a bucket was removed while this node was down; its database stays until you delete the directory", "framedb_id", id, "dir", dir)
	}
	return err
}

// removeCluster deletes the local data of a removed cluster. After a takeover it saves the
// data to disk instead: this node was considered dead or lost the tag, and no user asked
// to delete its frames.
func (a *Actors) removeCluster(ctx context.Context, name wire.ClusterName) error {
	keeper, isKeeper := a.cfg.Driver.(deploy.Keeper)
	if row, exists := a.cfg.Store.View().Cluster(name); !exists || row.Status.Phase == wire.PhaseRemoving || !isKeeper {
		return a.cfg.Driver.Remove(ctx, name)
	}
	dir, err := keeper.SetAside(ctx, name)
	if err == nil && dir != "" {
		a.log.Warn("another node took over this cluster; the frames on this node were saved to disk. Read them with a separate Redis server, or delete the directory", "cluster", name, "dir", dir)
	}
	return err
}
