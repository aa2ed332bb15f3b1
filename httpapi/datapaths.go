package httpapi

import (
	"slices"
	"sync"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

// dataPaths caches a frames.Cluster for each cluster whose frames were requested.
type dataPaths struct {
	cfg Config

	mu     sync.Mutex
	known  map[wire.ClusterName]*dataPath // guarded by mu
	closed bool                           // guarded by mu
}

type dataPath struct {
	*frames.Cluster
	members []wire.Instance // as last passed to the Cluster
}

func newDataPaths(cfg Config) *dataPaths {
	return &dataPaths{cfg: cfg, known: map[wire.ClusterName]*dataPath{}}
}

// to returns the data path to a cluster, updated with the members in v.
func (d *dataPaths) to(v *state.View, name wire.ClusterName) (*frames.Cluster, error) {
	members := rowsOf(v.InstancesOf(name))
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		return nil, later(wire.CodeUnavailable, "the agent is stopping")
	}
	p, found := d.known[name]
	if !found {
		d.sweepLocked(v)
		p = &dataPath{
			Cluster: frames.New(frames.Config{Password: d.cfg.Password, Sentinels: d.cfg.Sentinels, Logger: d.cfg.Logger}, name, members),
			members: members,
		}
		d.known[name] = p
	}
	if !slices.Equal(p.members, members) {
		p.SetMembers(members)
		p.members = members
	}
	return p.Cluster, nil
}

// sweepLocked drops removed clusters. It runs whenever a cluster is added, which bounds
// the cache.
func (d *dataPaths) sweepLocked(v *state.View) {
	for name, p := range d.known {
		if _, exists := v.Cluster(name); !exists {
			p.Close()
			delete(d.known, name)
			d.cfg.Counters.Forget(name)
		}
	}
}

func (d *dataPaths) close() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.closed = true
	for name, p := range d.known {
		p.Close()
		delete(d.known, name)
	}
}
