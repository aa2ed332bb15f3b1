package agent

import (
	"cmp"
	"context"
	"errors"
	"math"
	"time"

	"github.com/framedb/framedb/actors/sweep"
	"github.com/framedb/framedb/agent/config"
	"github.com/framedb/framedb/agent/datadir"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/httpapi"
	"github.com/framedb/framedb/internal/lib/personal"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets"
	"github.com/framedb/framedb/internal/persistent/buckets/s3store"
	"github.com/framedb/framedb/internal/persistent/links"
	"github.com/framedb/framedb/internal/persistent/objectcache"
	"github.com/framedb/framedb/internal/routing/outage"
	"github.com/framedb/framedb/internal/routing/pool"
)

func openBuckets(_ context.Context, a *agent) error {
	stores, err := s3store.NewClients(a.cfg.Stores)
	if err != nil {
		return err
	}

	originsConfig := config.OriginsOf(&a.cfg)
	addJobsToOrigins(a, &originsConfig)
	origins, err := links.NewOrigins(originsConfig)
	if err != nil {
		return err
	}

	cache, err := loadCache(a)
	if err != nil {
		return err
	}

	network := a.network()
	a.buckets = buckets.New(buckets.Config{
		Node: a.node, Dir: a.cfg.BodiesDir, DiskLimit: a.storageLimit(a.cfg.BodiesDir), View: a.store.View, Dial: network.Dial,
		Prover: a.prover, Cache: cache, Stores: stores, Origins: origins, Logger: a.log,
		HasDatabase: a.hasDatabase, Embedded: a.sqliteFiles.At, Alive: a.aliveOnceRegistered, Raft: a.store,
		Deployment: a.store.Deployment, ReceiptsDir: a.dir.Join(datadir.ReceiptsDir), AddrFlag: personal.AddrFlag(a.cfg.Personal),
		IsIdle: watchIdleDirectories(a).IsIdle, Members: memberHost(a), HasMariaDB: a.processes.HasMariaDB,
		Catalogs: func(ctx context.Context, id wire.FrameDBID, f func(bodies.Catalog) error) error {
			return a.objects.WithCatalog(ctx, id, f) // a.objects is set before the first call
		},
		Drain: func(ctx context.Context, id wire.FrameDBID) error { return a.objects.Drain(ctx, id) },
	})

	a.lifecycle.started("buckets", func(context.Context) error {
		a.buckets.Close()
		return nil
	})
	return nil
}

// aliveOnceRegistered is like alive, for a part that starts before gossip. It returns nil until then.
func (a *agent) aliveOnceRegistered() map[wire.NodeName]bool {
	if !a.registered.Load() {
		return nil
	}
	return a.alive()
}

// releaseFolders is the stop of a part that starts before the driver. So no other agent can adopt a folder
// while its database is still ending.
func (a *agent) releaseFolders(context.Context) error {
	if a.buckets != nil {
		a.buckets.Folders().ReleaseFolders()
	}
	return nil
}

// hasDatabase implements buckets.Config.HasDatabase. Only its stamp can show that a database of data
// format 6 is another bucket's.
func (a *agent) hasDatabase(ctx context.Context, id wire.FrameDBID, identity string, inFolder bool) (bool, error) {
	folders, keepsFolders := cmp.Or(a.inPod.storageDriver(), a.storage).(deploy.FolderDriver)
	if !keepsFolders {
		return false, nil
	}

	var driver deploy.StorageDriver = folders
	if inFolder {
		driver = folders.InFolder(identity)
	}

	seen, err := driver.ObserveStorage(ctx, id)
	return seen.Data.Bucket == identity || seen.Data.Bucket == deploy.UnknownBucket, err
}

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
			a.buckets.Cache().Objects().Yield(0)
			if a.ready() == nil {
				a.buckets.Cache().Prune()
			}
		}
	})
	return nil
}

func (a *agent) locator() pool.Locator {
	return httpapi.Locator{Node: a.node, Password: a.password, View: a.store.View}
}

func (a *agent) outageOf(id wire.FrameDBID) string {
	if a.peers.known() == nil { // the pool opens before gossip
		return ""
	}
	return outage.Of(a.store.View(), a.members(), a.driver.Name()).Explain(id)
}

// openObjects creates the pool, which opens each instance on first use.
func openObjects(_ context.Context, a *agent) error {
	a.objects = pool.New(pool.Config{
		Locator: a.locator(), BucketOf: a.buckets.BucketOf, Embedded: a.sqliteFiles.At, ObserveObject: a.damaged.ObserveObject,
		Sentinels: a.sentinels, Logger: a.log, Outage: a.outageOf,
		// Only instances that exist are opened, and a list of the buckets asks all at once.
		MaxOpen: math.MaxInt,
		// Keep stores open between sweeps, so that each sweep resumes where the last one ended.
		IdleFor: 2 * sweep.DefaultEvery,
	})

	stopFollowing := a.startLoop("damaged objects", func(ctx context.Context) error {
		a.damaged.Follow(ctx, a.objects.Store)
		return nil
	})
	a.lifecycle.started("objects", func(stop context.Context) error {
		return errors.Join(stopFollowing(stop), a.objects.Close())
	})
	return nil
}
