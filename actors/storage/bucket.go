package storage

import (
	"context"

	"github.com/framedb/framedb/client/objects/sqlstore"
	"github.com/framedb/framedb/client/wire"
)

// buckets is an optional part of a Database, which the agent's has. Each method may be repeated.
type buckets interface {
	// PrepareBucket replaces Prepare for a bucket.
	PrepareBucket(ctx context.Context, p *wire.PersistentInstance, at sqlstore.Server) error
	// ProbeBucket returns why the bodies cannot be reached, or nil.
	ProbeBucket(ctx context.Context, p *wire.PersistentInstance) error
	// RemoveBucket deletes the bodies. It is called before the database is removed.
	RemoveBucket(ctx context.Context, p *wire.PersistentInstance) error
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
