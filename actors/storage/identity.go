package storage

import (
	"context"
	"fmt"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/internal/storage/sqlstore"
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
		return row.Bodies == nil && row.Status.ObservedGeneration == 0
	}
	return row.Bodies == nil || data.Bucket != row.Bodies.Identity
}

// whyForeign returns the reason with its remedy.
func whyForeign(data deploy.StorageData) string {
	return fmt.Sprintf("%s has the database of another bucket with this name, as after the Raft log was lost or restored. "+
		"Remove this one, which deletes none of that data, and choose another name", data.Place)
}

// keptData returns the place of data that the removal of this row must leave as it is, or "".
func (w *worker) keptData(ctx context.Context, row *wire.PersistentInstance, secret state.Secret) (string, error) {
	if row.External != nil {
		return "", nil // its driver deletes nothing
	}

	seen, err := w.cfg.Driver.ObserveStorage(ctx, w.cfg.ID)
	if err != nil || seen.Data.Place == "" {
		return "", err
	}

	isOwn := !isForeign(row, seen.Data)
	if row.Bodies == nil {
		isOwn = seen.Data.Bucket == ""
	} else if isOwn && w.isBucket(row) {
		var running *sqlstore.Server
		if seen.Running {
			running = new(w.login(row, secret, &seen))
		}
		isOwn = w.cfg.Buckets.OwnsDatabase(ctx, row, seen.Data.Bucket == row.Bodies.Identity, running)
	}

	if isOwn {
		return "", ctx.Err()
	}
	return seen.Data.Place, ctx.Err()
}
