// Package activity samples what happens in a cluster: its memory, its groups, the newest
// frames of its sources, and rates. It has the only Redis commands of the API.
package activity

import (
	"context"
	"encoding/json"
	"errors"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/httpapi/web/traffic"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/raftstore/state"
)

const (
	// Timeout limits one activity query to a cluster.
	Timeout = 3 * time.Second
	// minFresh is the minimum time for which a result is cached.
	minFresh = 800 * time.Millisecond
	// loadShare limits the load on a master: a result is cached for loadShare times as long as
	// the queries take.
	loadShare = 20
	// parallelQueries bounds the clusters that are asked at the same time.
	parallelQueries = 16
)

// Cache caches the latest activity of each cluster. Redis is queried on demand, once
// for all concurrent callers. There is no timer.
type Cache struct {
	timeout  time.Duration
	clusters *clusterpool.Pool
	listings *web.Budget

	mu      sync.Mutex
	entries map[wire.ClusterName]*entry // guarded by mu
}

// entry is the cache entry of one cluster.
type entry struct {
	mu       sync.Mutex // guards the fields below, and is held while Redis is asked
	last     Sample
	validFor time.Duration // how long last is cached
	cost     time.Duration // how long the latest successful query took
}

// store caches the result of a query that has just ended.
func (e *entry) store(next Sample, err error, took time.Duration) {
	if err != nil {
		// Callers then wait for an unreachable cluster at most half of the time.
		e.last.Err, e.validFor = err, took
	} else {
		// Only two slow queries in a row indicate load. A single one may have waited for a failover.
		e.validFor = max(minFresh, loadShare*min(took, e.cost))
		e.last, e.cost = next, took
	}
	e.last.at = time.Now()
}

// Sample is an immutable sample of one cluster.
type Sample struct {
	Runs    groupstore.RunEnds
	at      time.Time
	Sources map[wire.SourceID]Frame
	scanned scan
	groups  map[wire.GroupName]groupstore.GroupState
	ends    []groupstore.GroupEnd
	// Used and limit are the master's memory in bytes. A limit of 0 means unlimited.
	Used, Limit int64
	Traffic     traffic.Totals
	// Err is why the query failed. The other fields then keep their previous values.
	Err error
}

// Frame is the frame that a source wrote last.
type Frame struct {
	Frame wire.FrameKey
	// At is the capture time, or the time at which a key scan first found the frame. It is
	// zero for frames that the first scan found.
	At     time.Time
	Stored time.Time        // like At, but when the frame was announced, whatever time its writer gave
	Sizes  map[string]int64 // the length in bytes of each size
	Format string           // the format that the writer announced
	Meta   json.RawMessage
	// Total counts the source's frames up to this one, from an arbitrary start.
	Total int64
}

func (f *Frame) bytes() (all int64) {
	for _, size := range f.Sizes {
		all += size
	}
	return all
}

// NewCache returns an empty cache. Each scan of all keys takes one unit of listings, and each
// query at most timeout.
func NewCache(clusters *clusterpool.Pool, listings *web.Budget, timeout time.Duration) *Cache {
	return &Cache{timeout: timeout, clusters: clusters, listings: listings, entries: map[wire.ClusterName]*entry{}}
}

// Of returns a cluster's activity, and queries the cluster if the cache is stale.
func (cache *Cache) Of(ctx context.Context, v *state.View, name wire.ClusterName) Sample {
	w := cache.entry(v, name)
	w.mu.Lock()
	defer w.mu.Unlock()
	if time.Since(w.last.at) < w.validFor {
		return w.last
	}
	ctx, cancel := context.WithTimeout(ctx, cache.timeout)
	defer cancel()
	start := time.Now()
	next, err := cache.query(ctx, v, name, w.last)
	if errors.Is(err, context.Canceled) {
		return w.last // the caller has gone; the next one asks again
	}
	w.store(next, err, time.Since(start))
	return w.last
}

// entry returns the cluster's cache entry and drops the entries of removed clusters.
func (cache *Cache) entry(v *state.View, name wire.ClusterName) *entry {
	cache.mu.Lock()
	defer cache.mu.Unlock()
	w := cache.entries[name]
	if w != nil {
		return w
	}
	for other := range cache.entries {
		if _, exists := v.Cluster(other); !exists {
			delete(cache.entries, other)
		}
	}
	w = &entry{}
	cache.entries[name] = w
	return w
}

// All returns the activity of all clusters, querying several at a time.
func (cache *Cache) All(ctx context.Context, v *state.View) map[wire.ClusterName]Sample {
	var (
		queries errgroup.Group
		mu      sync.Mutex
		samples = map[wire.ClusterName]Sample{}
	)
	queries.SetLimit(parallelQueries)
	for _, c := range v.Clusters() {
		queries.Go(func() error {
			sample := cache.Of(ctx, v, c.Name)
			mu.Lock()
			defer mu.Unlock()
			samples[c.Name] = sample
			return nil
		})
	}
	queries.Wait() // each sample has its own error
	return samples
}
