package client

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
)

// formerLifetime is how long a source's former cluster is still searched for frames. It
// equals the lifetime of idempotency tokens and far exceeds the lifetime of most frames.
const formerLifetime = 10 * time.Minute

// suspendDuration is how long a former cluster is skipped after a failure.
const suspendDuration = 30 * time.Second

// target is a mapping and the client of its cluster.
type target struct {
	wire.Mapping
	cluster *frames.Cluster
}

// targets lists a source's mappings in the agent's order.
type targets []target

// best returns the target for the first matching tag, or else the first target.
func (ts targets) best(tags []wire.NodeTag) target {
	for _, tag := range tags {
		for _, t := range ts {
			if t.NodeTag == tag {
				return t
			}
		}
	}
	return ts[0]
}

func (ts targets) forTag(tag wire.NodeTag) (target, bool) {
	i := slices.IndexFunc(ts, func(t target) bool { return t.NodeTag == tag })
	if i < 0 {
		return target{}, false
	}
	return ts[i], true
}

// sourceRoute is the cached route of one source.
type sourceRoute struct {
	lock chan struct{} // semaphore; its holder may resolve

	mu      sync.Mutex
	targets targets // nil when it was never resolved
	fresh   bool
	version uint64                  // incremented by invalidate
	changes map[wire.NodeTag]change // latest event for each tag
	former  []formerCluster
}

// change records an event for a mapping.
type change struct {
	index   uint64
	deleted bool
}

// formerCluster is a cluster that the source was moved away from.
type formerCluster struct {
	tag     wire.NodeTag
	cluster *frames.Cluster
	until   time.Time
	from    time.Time // skipped until this time after a failure
}

// route returns the source's targets from the cache, or from the agent if the cache is
// stale.
func (db *FrameDB) route(ctx context.Context, source wire.SourceID) (targets, error) {
	if err := source.Validate(); err != nil {
		return nil, wire.InField("source", err)
	}
	r := db.routeOf(source)
	if ts := r.current(); ts != nil {
		return ts, nil
	}
	select {
	case <-r.lock:
		defer func() { r.lock <- struct{}{} }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if ts := r.current(); ts != nil {
		return ts, nil
	}
	return db.resolve(ctx, source, r)
}

// routeOf returns the source's cache entry, creating it if necessary.
func (db *FrameDB) routeOf(source wire.SourceID) *sourceRoute {
	db.mu.Lock()
	defer db.mu.Unlock()
	r := db.routes[source]
	if r == nil {
		r = &sourceRoute{lock: make(chan struct{}, 1), changes: map[wire.NodeTag]change{}}
		r.lock <- struct{}{}
		db.routes[source] = r
	}
	return r
}

func (r *sourceRoute) current() targets {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.fresh {
		return nil
	}
	return r.targets
}

// resolve fetches the route from an agent. If that fails, it returns the stale route and
// the next call tries again.
func (db *FrameDB) resolve(ctx context.Context, source wire.SourceID, r *sourceRoute) (targets, error) {
	version := r.currentVersion()
	routes, err := db.client.Source(ctx, source)
	if err == nil && len(routes.Routes) == 0 {
		err = wire.Errorf(wire.CodeNotFound, "source %q has no mapping", source)
	}
	if errors.Is(err, wire.ErrNotFound) {
		r.set(nil, version)
		return nil, err
	}
	if err != nil {
		if old := r.known(); old != nil && ctx.Err() == nil {
			db.log.Warn("cannot resolve the source; using its last known route", "source", source, "err", err)
			return old, nil
		}
		return nil, err
	}
	ts := make(targets, len(routes.Routes))
	for i, route := range routes.Routes {
		cluster, err := db.clusterOf(route)
		if err != nil {
			return nil, err
		}
		ts[i] = target{Mapping: route.Mapping, cluster: cluster}
	}
	r.set(ts, version)
	return ts, nil
}

func (db *FrameDB) clusterOf(route wire.Route) (*frames.Cluster, error) {
	db.mu.Lock()
	defer db.mu.Unlock()
	if db.clusters == nil {
		return nil, errDBClosed()
	}
	c := db.clusters[route.Cluster]
	if c == nil {
		c = frames.New(frames.Config{
			Password: db.password, Sentinels: db.sentinels, Directory: probingDirectory{directory{db.client}}, RetryFor: db.cfg.RetryFor, Logger: db.log,
		}, route.Cluster, route.Members)
		db.clusters[route.Cluster] = c
	} else {
		c.SetMembers(route.Members)
	}
	return c, nil
}

func (r *sourceRoute) known() targets {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.targets
}

// set caches targets that were requested at the given version. They stay stale if the
// route was invalidated meanwhile, or if they predate a known event because the agent
// lags.
func (r *sourceRoute) set(ts targets, version uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	r.former = slices.DeleteFunc(r.former, func(f formerCluster) bool { return now.After(f.until) })
	for _, old := range r.targets {
		if next, ok := ts.forTag(old.NodeTag); !ok || next.cluster != old.cluster {
			r.former = append([]formerCluster{{tag: old.NodeTag, cluster: old.cluster, until: now.Add(formerLifetime)}}, r.former...)
		}
	}
	r.targets, r.fresh = ts, ts != nil && version == r.version
	for tag, c := range r.changes {
		if t, ok := ts.forTag(tag); ok && t.ModifyIndex < c.index || !ok && !c.deleted {
			r.fresh = false
		}
	}
	if r.fresh {
		clear(r.changes)
	}
}

// formerClusters returns the former clusters on the target's node tag that may still hold frames,
// newest first.
func (r *sourceRoute) formerClusters(now target) []*frames.Cluster {
	r.mu.Lock()
	defer r.mu.Unlock()
	var cs []*frames.Cluster
	at := time.Now()
	for _, f := range r.former {
		if f.tag == now.NodeTag && f.cluster != now.cluster && !slices.Contains(cs, f.cluster) && at.Before(f.until) && !at.Before(f.from) {
			cs = append(cs, f.cluster)
		}
	}
	return cs
}

// suspend skips a former cluster for a while, so that a dead one does not delay every read
// of a missing frame.
func (r *sourceRoute) suspend(c *frames.Cluster) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := range r.former {
		if r.former[i].cluster == c {
			r.former[i].from = time.Now().Add(suspendDuration)
		}
	}
}

// forgetFormer forgets a former cluster.
func (r *sourceRoute) forgetFormer(c *frames.Cluster) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.former = slices.DeleteFunc(r.former, func(f formerCluster) bool { return f.cluster == c })
}

func (r *sourceRoute) currentVersion() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.version
}

// invalidate makes the next call resolve the source again.
func (r *sourceRoute) invalidate() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.version++
	r.fresh = false
}

// invalidateSource invalidates the source's route, if it is cached.
func (db *FrameDB) invalidateSource(source wire.SourceID) {
	db.mu.Lock()
	defer db.mu.Unlock()
	if r := db.routes[source]; r != nil {
		r.invalidate()
	}
}
