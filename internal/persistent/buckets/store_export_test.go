package buckets

import (
	"context"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// RemoveOneBatch is a round of RemoveBucket whose time is over after the first batch.
func (s *Service) RemoveOneBatch(ctx context.Context, p *wire.PersistentInstance, database Database) error {
	return s.remove(ctx, p, database, 0)
}

// StoreWithin returns the store of a bucket with another limit for stalls.
func (s *Service) StoreWithin(p *wire.PersistentInstance, limit time.Duration) (bodies.Store, error) {
	folder, err := s.storeFolder(p)
	return watched{store: folder, what: "the store", limit: limit}, err
}

// HoldSyncs lets the folder's later records wait until something asks for their sync.
func (d *Dir) HoldSyncs() { d.unsynced.delay = time.Hour }

// Unsynced returns the number of records that wait for their sync.
func (d *Dir) Unsynced() int {
	d.unsynced.mu.Lock()
	defer d.unsynced.mu.Unlock()
	return len(d.unsynced.names)
}

// MaxUnsynced is how many records may wait.
const MaxUnsynced = maxUnsynced
