package persistent

import (
	"cmp"
	"context"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/raftstore/state"
)

// isBucket reports whether the instance has bodies that this actor must prepare, probe and remove.
func (w *worker) isBucket(row *wire.PersistentInstance) bool {
	return row.Layout().IsBucket() && w.cfg.Buckets != nil
}

// isIdle reports whether a round may be left out, because it would only open the database.
func (w *worker) isIdle() bool {
	row, _, isOwned := w.owned(w.cfg.Store.View())
	return isOwned && w.cfg.Record.past.Prepared == row.Generation && w.cfg.Buckets.IsIdle(row)
}

func (w *worker) prepare(ctx context.Context, in *Input, at sqlstore.Server) error {
	row := &in.Row
	if row.Status.Adoption == wire.AdoptionRebuilding {
		if err := w.rebuild(ctx, row, at); err != nil {
			return err
		}
	}
	if w.isBucket(row) {
		if err := w.cfg.Buckets.PrepareBucket(ctx, row, at); err != nil {
			return err
		}
	}
	if in.Folder.HasDatabase {
		return w.cfg.Buckets.LimitDatabase(ctx, row, at)
	}
	return w.cfg.Database.Prepare(ctx, at)
}

func (w *worker) removeBucket(ctx context.Context, in *Input, secret state.Secret) error {
	if !w.isBucket(&in.Row) {
		return nil
	}

	return w.cfg.Buckets.RemoveBucket(ctx, &in.Row, func(ctx context.Context) (sqlstore.Server, error) {
		return w.runningDatabase(ctx, in, secret)
	})
}

// runningDatabase returns the login of a bucket that is being removed. It starts a server that has
// stopped, because only the database knows the bodies in a store.
//
// Errors: ErrNotFound if nothing is left of a server of FrameDB's own.
func (w *worker) runningDatabase(ctx context.Context, in *Input, secret state.Secret) (sqlstore.Server, error) {
	row := &in.Row
	seen := w.observe(ctx, row, secret)
	if seen.Err == nil && row.External == nil && (!seen.Exists || isForeign(row, seen.Data)) {
		return sqlstore.Server{}, wire.Errorf(wire.CodeNotFound, "nothing is left of its database")
	}

	if seen.Err == nil && !seen.responds() && (&planner{Input: *in}).applyIsDue() {
		if err := w.apply(ctx, in, secret); err != nil {
			return sqlstore.Server{}, unreachable(err.Error())
		}
		seen = w.observe(ctx, row, secret)
	}

	switch {
	case seen.Err != nil:
		return sqlstore.Server{}, unreachable(seen.Err.Error())
	case !seen.Running:
		return sqlstore.Server{}, unreachable(cmp.Or(seen.Reason, "its server is not running"))
	}
	return w.login(row, secret, &seen.Storage), nil
}

func unreachable(reason string) error {
	return wire.Errorf(wire.CodeUnavailable, "its database does not answer: %s", reason)
}
