package buckets

import (
	"context"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets/stall"
)

// RemoveOneBatch is a round of RemoveBucket whose time is over after the first batch.
func (s *Service) RemoveOneBatch(ctx context.Context, p *wire.PersistentInstance, database Database) error {
	return s.remove(ctx, p, database, 0)
}

// StoreWithin returns the store of a bucket with another limit for stalls.
func (s *Service) StoreWithin(p *wire.PersistentInstance, limit time.Duration) (bodies.Store, error) {
	folder, err := s.stores.FolderOf(p)
	return stall.Store{Next: folder, What: "the store", Limit: limit}, err
}
