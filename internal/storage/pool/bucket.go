package pool

import (
	"context"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/storage/bodies"
)

// bucketLocator is an optional part of a Locator. Only the agent's has it, because only agents
// open the database of a bucket.
type bucketLocator interface {
	// BucketOf returns nil for an instance that is no bucket. It is asked on every call.
	BucketOf(wire.FrameDBID) (*bodies.Bucket, error)
	// UseCatalogs is called once, by New.
	UseCatalogs(bodies.Catalogs)
}

// locate asks the Locator for everything that is needed to open an instance.
func (p *Pool) locate(ctx context.Context, id wire.FrameDBID) (Place, error) {
	place, err := p.cfg.Locator.Locate(ctx, id)
	if buckets, ok := p.cfg.Locator.(bucketLocator); ok && err == nil && place.Kind == wire.KindStorage {
		place.bucket, err = buckets.BucketOf(id)
	}
	return place, err
}

// attachment returns nil unless the place is that of a bucket.
func (p *Place) attachment() *bodies.Attachment {
	if p.bucket == nil {
		return nil
	}
	return &bodies.Attachment{Bucket: *p.bucket}
}

// withCatalog implements bodies.Catalogs.
func (p *Pool) withCatalog(ctx context.Context, id wire.FrameDBID, f func(bodies.Catalog) error) (err error) {
	b := &backend{pool: p, id: id}
	o, err := b.enter(ctx)
	if err != nil {
		return err
	}
	defer func() { b.leave(o, err) }()

	if o.attachment == nil {
		return wire.InField("framedb_id", wire.Errorf(wire.CodeInvalidArgument, "%q is not a bucket: framedb bucket list shows the buckets", id))
	}
	return f(o.attachment.Catalog)
}
