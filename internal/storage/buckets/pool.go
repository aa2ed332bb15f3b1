package buckets

import (
	"context"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/storage/bodies"
	"github.com/framedb/framedb/internal/storage/pool"
)

// The pool of object stores and the REST API are public packages, and have no fields for buckets.
// They find the Service among the methods of values that they get anyway.

// Locator lets a pool open buckets. Give it to one pool only.
type Locator struct {
	pool.Locator
	Service *Service
}

// BucketOf returns nil for an instance that is no bucket.
func (l Locator) BucketOf(id wire.FrameDBID) (*bodies.Bucket, error) {
	p, found := l.Service.cfg.View().Persistent(id)
	if !found {
		return nil, transient("instance %q has just been removed", id)
	}
	return l.Service.Bucket(p)
}

// UseCatalogs gives the Service access to the pool's databases.
func (l Locator) UseCatalogs(catalogs bodies.Catalogs) { l.Service.catalogs = catalogs }

// Catalog calls f while the database of a bucket is open.
//
// Errors: those of bodies.Catalogs.
func (s *Service) Catalog(ctx context.Context, id wire.FrameDBID, f func(bodies.Catalog) error) error {
	return s.catalogs(ctx, id, f)
}

// Pool is what the REST API of an agent gets as its objects.
type Pool struct {
	*pool.Pool
	Service *Service
}

// ServiceOf returns the Service of a Pool, and nil for any other value.
func ServiceOf(objects any) *Service {
	p, _ := objects.(Pool)
	return p.Service
}
