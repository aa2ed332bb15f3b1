package intake

import (
	"maps"
	"sync"

	"github.com/framedb/framedb/actors/ingest"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/memory/framecache"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/raftstore/state"
)

// destinations holds one destination for each cluster and persistent instance in use.
type destinations struct {
	view    func() *state.View
	objects func(wire.FrameDBID) *objects.Store
	swapper func(wire.FrameDBID) bodies.Swapper // may be nil
	groups  Groups
	memory  *framecache.Server
	changed chan struct{} // signals that a destination was added or removed

	mu       sync.Mutex
	pool     *clusterpool.Pool                        // used under mu
	clusters map[wire.ClusterName]*clusterDestination // guarded by mu
	storage  map[wire.FrameDBID]*destination          // guarded by mu

	index   uint64                            // guarded by mu: the state that targets was resolved from
	targets map[wire.SourceID][]ingest.Target // guarded by mu
}

func newDestinations(cfg Config) *destinations {
	ds := &destinations{
		view: cfg.View, objects: cfg.Objects, swapper: cfg.Swapper, groups: cfg.Groups, memory: cfg.Memory, changed: make(chan struct{}, 1),
		clusters: map[wire.ClusterName]*clusterDestination{}, storage: map[wire.FrameDBID]*destination{},
	}
	ds.pool = clusterpool.New(frames.Config{Password: cfg.Password, Sentinels: cfg.Sentinels, Logger: cfg.Logger}, ds.forgetLocked)
	return ds
}

// Cluster returns ingestion's client of a cluster. It is closed with the Intake, or when
// the cluster is deleted.
//
// Errors: ErrNotFound if v has no such cluster, ErrUnavailable when the Intake was closed.
func (i *Intake) Cluster(v *state.View, name wire.ClusterName) (*frames.Cluster, error) {
	i.destinations.mu.Lock()
	defer i.destinations.mu.Unlock()
	return i.destinations.pool.Get(v, name)
}

// clusterLocked returns the destination of a cluster, updated with the members in v.
func (ds *destinations) clusterLocked(v *state.View, name wire.ClusterName) (*clusterDestination, error) {
	c, err := ds.pool.Get(v, name)
	if err != nil {
		return nil, err
	}
	d := ds.clusters[name]
	if d == nil {
		d = &clusterDestination{newDestination(func() ingest.Destination { return newClusterWriter(c, ds.groups) }), ingest.NewMemory(c), c, ds.memory, ds.newPace()}
		ds.clusters[name] = d
		ds.signal()
	}
	return d, nil
}

// forgetLocked drops the destination of a removed cluster. A partition that still uses it
// gets an error and resolves its route again.
func (ds *destinations) forgetLocked(name wire.ClusterName) {
	delete(ds.clusters, name)
	clear(ds.targets)
	ds.signal()
}

// persistent returns the destination of a persistent instance. Adding one drops those of
// removed instances.
func (ds *destinations) persistent(v *state.View, id wire.FrameDBID) *destination {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	d := ds.storage[id]
	if d == nil {
		maps.DeleteFunc(ds.storage, func(other wire.FrameDBID, _ *destination) bool {
			_, exists := v.Persistent(other)
			return !exists
		})
		d = newDestination(func() ingest.Destination { return ds.newStorage(id) })
		ds.storage[id] = d
		ds.signal()
	}
	return d
}

func (ds *destinations) newStorage(id wire.FrameDBID) *ingest.Storage {
	if ds.swapper == nil {
		return ingest.NewStorage(ds.objects(id))
	}
	return ingest.NewBatchingStorage(ds.objects(id), ds.swapper(id))
}

func (ds *destinations) signal() {
	select {
	case ds.changed <- struct{}{}:
	default:
	}
}

// list returns all destinations, each with what it writes to.
func (ds *destinations) list() map[*destination]state.Item {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	all := map[*destination]state.Item{}
	for name, d := range ds.clusters {
		all[d.destination] = state.Item{Cluster: name}
	}
	for id, d := range ds.storage {
		all[d] = state.Item{Storage: id}
	}
	return all
}

func (ds *destinations) close() {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	ds.pool.Close()
	clear(ds.clusters)
	clear(ds.targets)
}
