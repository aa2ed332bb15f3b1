package agent

import (
	"context"
	"errors"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/memory/framecache"
	"github.com/framedb/framedb/internal/memory/metadata"
	"github.com/framedb/framedb/raftstore/state"
)

// localSources implements framecache.LocalSources.
type localSources struct {
	agent *agent
	pool  *clusterpool.Pool
}

func (l localSources) Node() wire.NodeName { return l.agent.node }

func (l localSources) Keeps(name wire.ClusterName, source wire.SourceID) bool {
	return isLocalOn(l.agent.store.View(), l.agent.node, name, source)
}

// isLocalOn reports whether a source that writes to a cluster is local on a node. It also checks
// the cluster, because a concurrent change can get past the API's checks.
func isLocalOn(view *state.View, on wire.NodeName, name wire.ClusterName, source wire.SourceID) bool {
	c, found := view.Cluster(name)
	if !found {
		return false
	}
	m, mapped := view.Mapping(source, c.NodeTag)
	if !mapped || m.Cluster != name || !metadata.IsLocal(m.Metadata) {
		return false
	}
	node, registered := view.Node(on)
	return registered && node.Carries(c.NodeTag) && metadata.CheckLocal(source, name, &c.ClusterSpec) == nil
}

func (l localSources) Cluster(name wire.ClusterName) (*frames.Cluster, error) {
	return l.pool.Get(l.agent.store.View(), name)
}

// Spilled counts a frame that found no room in shared memory.
func (l localSources) Spilled(source wire.SourceID, bytes int64) {
	l.agent.pixels.Spilled.Add(source, bytes, time.Now())
}

// offerFrame is httpapi.Config.Offer.
func (a *agent) offerFrame(name wire.ClusterName, frame []frames.Pair, format string) ([]frames.Pair, func(mark int64)) {
	offered := a.frames.Offer(name, frame, format)
	return offered.Pairs, offered.Commit
}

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
		Limit: limit, Masters: masters, Password: a.password, Dialer: a.redisTLS.Dialer, Logger: a.log, Registerer: a.metrics, Crashes: a.crashes,
		Local: localSources{a, pool},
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
