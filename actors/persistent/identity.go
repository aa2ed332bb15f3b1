package persistent

import (
	"context"
	"fmt"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/raftstore/state"
)

// A driver finds data by name. After the Raft log was lost or restored, that data may belong to
// another bucket than the row, and is then the only way to that bucket's objects.

// isForeign reports whether the driver knows that the data is another bucket's.
func isForeign(row *wire.PersistentInstance, data deploy.StorageData) bool {
	switch {
	case data.Bucket == "":
		return false
	case data.Bucket == deploy.UnknownBucket:
		// A bucket asks the stamp. An instance that an earlier version has started on this data goes on.
		return !row.Layout().IsBucket() && row.Status.ObservedGeneration == 0
	}
	return row.Bodies == nil || data.Bucket != row.Bodies.Identity
}

// foreignStatus names no server, so that callers get the reason and do not reach the other database.
func (p *planner) foreignStatus() wire.StorageStatus {
	return p.serverlessStatus(whyForeign(&p.Row, p.Seen.Data))
}

// whyForeign returns the reason with its remedy.
func whyForeign(row *wire.PersistentInstance, data deploy.StorageData) string {
	remedy := "Remove this one, which deletes none of that data, and choose another name"
	if row.Layout().IsBucket() && row.Status.ObservedGeneration > 0 {
		remedy = bodies.RemedyForReplacedDatabase
	}
	return fmt.Sprintf("%s has the database of another bucket with this name, as after the Raft log was lost or restored. %s",
		data.Place, remedy)
}

// removeData deletes the servers and the data of a row, unless they may be another bucket's.
func (w *worker) removeData(ctx context.Context, row *wire.PersistentInstance, secret state.Secret) (isKept bool, err error) {
	if row.External != nil {
		return false, w.driver.RemoveStorage(ctx, w.cfg.ID) // its driver deletes nothing
	}

	seen, err := w.driver.ObserveStorage(ctx, w.cfg.ID)
	if err != nil {
		return false, err
	}
	fate := w.fateOf(ctx, row, secret, &seen)
	if err := ctx.Err(); err != nil {
		return false, err
	}

	kept := seen.Data.Place
	keeper, isKeeper := w.driver.(deploy.StorageKeeper)
	switch {
	case fate == buckets.SetAside && isKeeper:
		if kept, err = keeper.SetAsideStorage(ctx, w.cfg.ID); err != nil {
			return false, err
		}
	case fate != buckets.Keep:
		return false, w.driver.RemoveStorage(ctx, w.cfg.ID)
	}

	w.cfg.Logger.Warn("the removal leaves a database that is not known to be its own", "framedb_id", w.cfg.ID, "place", kept)
	return fate == buckets.Keep, nil
}

func (w *worker) fateOf(ctx context.Context, row *wire.PersistentInstance, secret state.Secret, seen *deploy.Storage) buckets.Fate {
	var running *sqlstore.Server
	if seen.Running {
		running = new(w.login(row, secret, seen))
	}

	switch {
	case seen.Data.Place == "":
		return buckets.Delete
	case isForeign(row, seen.Data), !row.Layout().IsBucket() && seen.Data.Bucket != "":
		return buckets.Keep
	case w.cfg.Buckets == nil:
		return buckets.Delete
	case row.Bodies == nil:
		return buckets.FateOfPlainDatabase(ctx, row.ID, running)
	}
	return w.cfg.Buckets.FateOfDatabase(ctx, row, seen.Data.Bucket == row.Bodies.Identity, running)
}
