package storage

import (
	"cmp"
	"context"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/storage/sqlstore"
	"github.com/framedb/framedb/raftstore/state"
)

// buckets is an optional part of a Database, which the agent's has. Each method may be repeated.
type buckets interface {
	// PrepareBucket replaces Prepare for a bucket.
	PrepareBucket(ctx context.Context, p *wire.PersistentInstance, at sqlstore.Server) error
	// ProbeBucket returns why the bodies cannot be reached, or nil.
	ProbeBucket(ctx context.Context, p *wire.PersistentInstance) error
	// RemoveBucket deletes the bodies. It is called before the database is removed, until it succeeds.
	RemoveBucket(ctx context.Context, p *wire.PersistentInstance, database func(context.Context) (sqlstore.Server, error)) error
}

// bucketsFor returns nil unless the instance is a bucket.
func (w *worker) bucketsFor(row *wire.PersistentInstance) buckets {
	if row.Bodies == nil {
		return nil
	}

	b, _ := w.cfg.Database.(buckets)
	return b
}

func (w *worker) prepare(ctx context.Context, row *wire.PersistentInstance, at sqlstore.Server) error {
	if buckets := w.bucketsFor(row); buckets != nil {
		return buckets.PrepareBucket(ctx, row, at)
	}
	return w.cfg.Database.Prepare(ctx, at)
}

func (w *worker) removeBucket(ctx context.Context, in *Input, secret state.Secret) error {
	buckets := w.bucketsFor(&in.Row)
	if buckets == nil {
		return nil
	}

	return buckets.RemoveBucket(ctx, &in.Row, func(ctx context.Context) (sqlstore.Server, error) {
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
	if seen.Err == nil && !seen.Exists && row.External == nil {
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
