package agent

import (
	"context"
	"time"

	"github.com/framedb/framedb/agent/internal/config"
	"github.com/framedb/framedb/agent/internal/datadir"
	"github.com/framedb/framedb/internal/retry"
	"github.com/framedb/framedb/internal/storage/objectcache"
)

// cacheInterval is the pause between two looks at the cache's disk. The cache's headroom covers
// what others write in that time.
const cacheInterval = time.Second

// loadCache returns nil if the cache's folder cannot be used, because the agent works without it.
func loadCache(a *agent) (*objectcache.Cache, error) {
	cache, err := objectcache.Load(objectcache.Config{
		Dir: a.dir.Join(datadir.CacheDir), Limit: a.cfg.ObjectCache,
		MinFree: max(config.StorageMinFreeOn(&a.cfg, a.cfg.DataDir), config.SpoolMinFree(&a.cfg)),
	})
	if err != nil {
		a.log.Warn("objects are not cached", "err", err)
		return nil, nil
	}

	return cache, cache.Register(a.metrics)
}

// watchCache makes the cache give way to the other users of its disk, and to removed instances.
func watchCache(_ context.Context, a *agent) error {
	a.runLoop("object cache", func(ctx context.Context) {
		for retry.Sleep(ctx, retry.NextTick(cacheInterval)) {
			a.buckets.Cache().Yield(0)
			if a.ready() == nil {
				a.buckets.PruneCache()
			}
		}
	})
	return nil
}
