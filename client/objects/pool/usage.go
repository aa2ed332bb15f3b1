package pool

import (
	"context"

	"github.com/framedb/framedb/client/objects/sqlstore"
	"github.com/framedb/framedb/client/wire"
)

// Usage estimates the bytes that a persistent instance uses; see sqlstore.Backend.Usage.
//
// Errors: those of Store's methods; ErrInvalidArgument if the instance is not a database.
func (p *Pool) Usage(ctx context.Context, id wire.FrameDBID) (bytes int64, err error) {
	b := backend{pool: p, id: id}
	o, err := b.enter(ctx)
	if err != nil {
		return 0, err
	}
	defer func() { b.leave(o, err) }()
	database, ok := o.backend.(*sqlstore.Backend)
	if !ok {
		return 0, wire.Errorf(wire.CodeInvalidArgument, "%q is not a persistent instance", id)
	}
	return database.Usage(ctx)
}
