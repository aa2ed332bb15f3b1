package activity

import (
	"context"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// storageUseTTL is how long the usage of a persistent instance is cached.
const storageUseTTL = 8 * time.Second

// StorageUse is the space that a persistent instance uses.
type StorageUse struct {
	ID   wire.FrameDBID `json:"framedb_id"`
	Used int64          `json:"used_bytes"`
	// Unreachable is why the query failed; Used is 0 then.
	Unreachable string `json:"unreachable,omitempty"`

	at time.Time
}

// StorageUses caches the usage of persistent instances, so that all viewers share one query.
type StorageUses struct {
	mu   sync.Mutex                    // held during the queries
	last map[wire.FrameDBID]StorageUse // guarded by mu
}

// Of returns the usage of each instance, within Timeout for all of them. It asks all at once,
// because those that do not answer would use up the time of any that wait behind them.
func (u *StorageUses) Of(ctx context.Context, usage func(context.Context, wire.FrameDBID) (int64, error), instances []*wire.PersistentInstance) []StorageUse {
	u.mu.Lock()
	defer u.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	uses := make([]StorageUse, len(instances))
	var queries sync.WaitGroup
	for i, p := range instances {
		if uses[i] = u.last[p.ID]; time.Since(uses[i].at) < storageUseTTL {
			continue
		}
		queries.Go(func() {
			used, err := usage(ctx, p.ID)
			uses[i] = StorageUse{ID: p.ID, Used: used, at: time.Now()}
			if err != nil {
				uses[i].Unreachable = wire.AsError(err).Message
			}
		})
	}
	queries.Wait()
	u.last = map[wire.FrameDBID]StorageUse{}
	for _, use := range uses {
		u.last[use.ID] = use
	}
	return uses
}
