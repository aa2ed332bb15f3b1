package httpapi

import (
	"context"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// storageUseFresh is how long the usage of a persistent instance is cached.
const storageUseFresh = 8 * time.Second

// storageUse is the space that a persistent instance uses.
type storageUse struct {
	ID   wire.FrameDBID `json:"framedb_id"`
	Used int64          `json:"used_bytes"`
	// Unreachable is why the query failed; Used is 0 then.
	Unreachable string `json:"unreachable,omitempty"`

	at time.Time
}

// storageUses caches the usage of persistent instances, so that all viewers share one query.
type storageUses struct {
	mu   sync.Mutex                    // held during the queries
	last map[wire.FrameDBID]storageUse // guarded by mu
}

// of returns the usage of each instance, within lookTimeout for all of them.
func (u *storageUses) of(ctx context.Context, objects Objects, instances []*wire.PersistentInstance) []storageUse {
	u.mu.Lock()
	defer u.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	uses := make([]storageUse, len(instances))
	var queries sync.WaitGroup
	turns := make(chan struct{}, lookAtOnce)
	for i, p := range instances {
		if uses[i] = u.last[p.ID]; time.Since(uses[i].at) < storageUseFresh {
			continue
		}
		turns <- struct{}{}
		queries.Go(func() {
			defer func() { <-turns }()
			used, err := objects.Usage(ctx, p.ID)
			uses[i] = storageUse{ID: p.ID, Used: used, at: time.Now()}
			if err != nil {
				uses[i].Unreachable = wire.AsError(err).Message
			}
		})
	}
	queries.Wait()
	u.last = map[wire.FrameDBID]storageUse{}
	for _, use := range uses {
		u.last[use.ID] = use
	}
	return uses
}
