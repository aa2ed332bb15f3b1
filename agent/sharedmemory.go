package agent

import (
	"context"
	"errors"

	"github.com/framedb/framedb/actors/framecache"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/internal/frames/clusterpool"
)

// openFrameCache lets local programs read frames from shared memory. If shared memory is
// unavailable, the agent still starts and programs read from Redis.
func openFrameCache(_ context.Context, a *agent) error {
	limit := sharedMemoryLimit(a.cfg.SharedMemoryBytes, memoryLimits())
	if limit == 0 {
		a.log.Info("no shared memory for frames: programs read them from Redis", "shared_memory_bytes", a.cfg.SharedMemoryBytes)
		return nil
	}
	masters := framecache.NewClusters(a.store.View, a.sentinels, a.password, a.log)
	pool := clusterpool.New(frames.Config{Password: a.password, Sentinels: a.sentinels, Logger: a.log}, nil)
	store, err := framecache.New(framecache.Config{
		Limit: limit, Masters: masters, Password: a.password, TLS: a.redisTLS, Logger: a.log, Registerer: a.metrics, Crashes: a.crashes,
		Local: localSources{a, pool, new(olderAgents)},
	})
	if err != nil {
		return err
	}
	server, err := framecache.Listen(a.cfg.Socket, store, a.tokens.Admit)
	if err != nil {
		a.log.Warn("no shared memory for frames: programs read them from Redis", "err", err)
		return nil
	}
	a.frames = server
	a.ingest.localLimit = limit - limit/4 // the store leaves a quarter to other sources
	done := a.background("shared memory", server.Serve)
	a.lifecycle.started("shared memory", func(stop context.Context) error {
		store.Close()
		err := server.Close()
		masters.Close()
		pool.Close()
		return errors.Join(err, wait(stop, done))
	})
	return nil
}
