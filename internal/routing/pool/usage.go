package pool

import (
	"context"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
)

// Usage estimates the bytes that a persistent instance uses; see sqlstore.Backend.Usage.
//
// Errors: those of Store's methods; ErrInvalidArgument if the instance is not a database.
func (p *Pool) Usage(ctx context.Context, id wire.FrameDBID) (bytes int64, err error) {
	return callSQL(ctx, p, id, func(b *sqlstore.Backend) (int64, error) { return b.Usage(ctx) })
}

// SetRoom limits what puts may add to a persistent instance; see sqlstore.Backend.SetRoom.
//
// Errors: those of Usage.
func (p *Pool) SetRoom(ctx context.Context, id wire.FrameDBID, disk sqlstore.Disk) (room int64, err error) {
	return callSQL(ctx, p, id, func(b *sqlstore.Backend) (int64, error) { return b.SetRoom(ctx, disk) })
}

func callSQL(ctx context.Context, p *Pool, id wire.FrameDBID, f func(*sqlstore.Backend) (int64, error)) (n int64, err error) {
	b := &backend{pool: p, id: id}
	o, err := b.enter(ctx)
	if err != nil {
		return 0, err
	}
	defer func() { b.leave(o, err) }()

	if o.sql == nil {
		return 0, wire.Errorf(wire.CodeInvalidArgument, "%q is not a persistent instance", id)
	}
	n, err = f(o.sql)
	return n, b.explain(err)
}
