package httpapi

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

const (
	// lookTimeout limits one activity query to a cluster.
	lookTimeout = 3 * time.Second
	// lookAgain is the minimum time for which a result is cached.
	lookAgain = 800 * time.Millisecond
	// lookShare limits the load on a master: a result is cached for lookShare times as long as
	// its query took.
	lookShare = 20
	// lookAtOnce bounds the clusters that are asked at the same time.
	lookAtOnce = 16
)

// activities caches the latest activity of each cluster. Redis is queried on demand, once
// for all concurrent callers. There is no timer.
type activities struct {
	server *Server

	mu       sync.Mutex
	clusters map[wire.ClusterName]*activityEntry // guarded by mu
}

// activityEntry is the cache entry of one cluster.
type activityEntry struct {
	mu   sync.Mutex // held while Redis is asked
	last activity   // guarded by mu
}

// activity is an immutable sample of one cluster.
type activity struct {
	at      time.Time
	took    time.Duration
	sources map[wire.SourceID]newestFrame
	scanned scan
	groups  map[wire.GroupName]frames.GroupState
	ends    []frames.GroupEnd
	// used and limit are the master's memory in bytes. A limit of 0 means unlimited.
	used, limit int64
	// err is why the query failed. The other fields then keep their previous values.
	err error
}

// validFor returns how long the sample is cached. A failure is cached for as long as the
// failed query took, so callers wait for an unreachable cluster at most half of the time.
func (a *activity) validFor() time.Duration {
	if a.err != nil {
		return a.took
	}
	return max(lookAgain, lookShare*a.took)
}

// newestFrame is the frame that a source wrote last.
type newestFrame struct {
	frame wire.FrameKey
	// at is the capture time, or the time at which a key scan first found the frame. It is
	// zero for frames that the first scan found.
	at     time.Time
	sizes  map[string]int64 // the length in bytes of each size
	format string           // the format that the writer announced
}

func (n *newestFrame) bytes() (all int64) {
	for _, size := range n.sizes {
		all += size
	}
	return all
}

func newActivities(s *Server) *activities {
	return &activities{server: s, clusters: map[wire.ClusterName]*activityEntry{}}
}

// of returns a cluster's activity, and queries the cluster if the cache is stale.
func (a *activities) of(ctx context.Context, v *state.View, name wire.ClusterName) activity {
	w := a.watch(v, name)
	w.mu.Lock()
	defer w.mu.Unlock()
	if time.Since(w.last.at) < w.last.validFor() {
		return w.last
	}
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	begin := time.Now()
	next, err := a.server.look(ctx, v, name, w.last)
	if errors.Is(err, context.Canceled) {
		return w.last // the caller has gone; the next one asks again
	}
	if err != nil {
		next = w.last
		next.err = err
	}
	next.at = time.Now()
	next.took = next.at.Sub(begin)
	w.last = next
	return next
}

// watch returns the cluster's cache entry and drops the entries of removed clusters.
func (a *activities) watch(v *state.View, name wire.ClusterName) *activityEntry {
	a.mu.Lock()
	defer a.mu.Unlock()
	w := a.clusters[name]
	if w != nil {
		return w
	}
	for other := range a.clusters {
		if _, exists := v.Cluster(other); !exists {
			delete(a.clusters, other)
		}
	}
	w = &activityEntry{}
	a.clusters[name] = w
	return w
}

// all returns the activity of all clusters, querying several at a time.
func (a *activities) all(ctx context.Context, v *state.View) map[wire.ClusterName]activity {
	var (
		asking  sync.WaitGroup
		mu      sync.Mutex
		samples = map[wire.ClusterName]activity{}
		turns   = make(chan struct{}, lookAtOnce)
	)
	for _, c := range v.Clusters() {
		turns <- struct{}{}
		asking.Go(func() {
			defer func() { <-turns }()
			one := a.of(ctx, v, c.Name)
			mu.Lock()
			defer mu.Unlock()
			samples[c.Name] = one
		})
	}
	asking.Wait()
	return samples
}
