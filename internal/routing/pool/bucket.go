package pool

import (
	"context"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// locate asks the Locator for everything that is needed to open an instance.
func (p *Pool) locate(ctx context.Context, id wire.FrameDBID) (Place, error) {
	place, err := p.cfg.Locator.Locate(ctx, id)
	if p.cfg.BucketOf != nil && err == nil && place.Kind == wire.KindStorage {
		place.bucket, err = p.cfg.BucketOf(id)
	}
	return place, err
}

// WithCatalog implements bodies.Catalogs.
func (p *Pool) WithCatalog(ctx context.Context, id wire.FrameDBID, f func(bodies.Catalog) error) (err error) {
	b := &backend{pool: p, id: id}
	o, err := b.enter(ctx)
	if err != nil {
		return err
	}
	defer func() { b.leave(o, err) }()

	if o.catalog == nil {
		return wire.InField("framedb_id", wire.Errorf(wire.CodeInvalidArgument, "%q is not a bucket: framedb bucket list shows the buckets", id))
	}
	return f(o.catalog)
}
