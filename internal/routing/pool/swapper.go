package pool

import (
	"context"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
)

// Swapper is like Store, for batches of objects. A cluster refuses them with ErrPrecondition.
func (p *Pool) Swapper(id wire.FrameDBID) bodies.Swapper { return &backend{pool: p, id: id} }

func (b *backend) SwapAll(ctx context.Context, swaps []bodies.SmallSwap) (err error) {
	o, err := b.enter(ctx)
	if err != nil {
		return err
	}
	defer func() { b.leave(o, err) }()

	switch {
	case o.catalog != nil: // it protects the bucket's links
		err = o.catalog.SwapAll(ctx, swaps)
	case o.sql != nil:
		err = sqlstore.SwapAll(ctx, o.sql, swaps)
	default:
		err = wire.Errorf(wire.CodePrecondition, "the cluster %s stores its objects one by one", b.id)
	}
	if err != nil {
		return b.explain(b.pool.causeOf(o, err))
	}

	for _, swap := range swaps {
		b.observe(swap.Key, nil)
	}
	return nil
}
