package actors_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
)

// faultyDriver is a driver that shows faults which a real one cannot be made to
// show. Nothing of it listens anywhere, so no cluster becomes ready.
type faultyDriver struct {
	mu            sync.Mutex
	found         map[wire.ClusterName]wire.ClusterSpec
	observe       map[wire.ClusterName]func() error // may panic
	apply         map[wire.ClusterName]func(context.Context) error
	remove        error                    // what Remove fails with, if anything
	busy          map[wire.ClusterName]int // Applies under way
	worst         int                      // most Applies of one cluster at once
	calls         map[wire.ClusterName]int
	awaitObserved map[wire.ClusterName][]time.Time
	served        map[wire.NodeTag]wire.FrameDBID
	data          deploy.StorageData // of each persistent instance
}

var _ deploy.Driver = (*faultyDriver)(nil)

func newFaultyDriver() *faultyDriver {
	return &faultyDriver{
		found: map[wire.ClusterName]wire.ClusterSpec{}, observe: map[wire.ClusterName]func() error{},
		apply: map[wire.ClusterName]func(context.Context) error{}, busy: map[wire.ClusterName]int{},
		calls: map[wire.ClusterName]int{}, awaitObserved: map[wire.ClusterName][]time.Time{}, served: map[wire.NodeTag]wire.FrameDBID{},
	}
}

func (f *faultyDriver) onObserve(name wire.ClusterName, do func() error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.observe[name] = do
}

func (f *faultyDriver) onApply(name wire.ClusterName, do func(context.Context) error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.apply[name] = do
}

func (f *faultyDriver) removesWith(err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.remove = err
}

// observed returns the number of Observe calls for a cluster.
func (f *faultyDriver) observed(name wire.ClusterName) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.calls[name]
}

// span returns the times of the first and last Observe call, or zero.
func (f *faultyDriver) span(name wire.ClusterName) (first, last time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if all := f.awaitObserved[name]; len(all) > 0 {
		first, last = all[0], all[len(all)-1]
	}
	return first, last
}

// deployedNames returns the deployed names as text.
func (f *faultyDriver) deployedNames() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return fmt.Sprint(slices.Sorted(maps.Keys(f.found)))
}

func (f *faultyDriver) maxConcurrent() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.worst
}

func (f *faultyDriver) Name() string      { return "faulty" }
func (f *faultyDriver) NodeBound() bool   { return true }
func (f *faultyDriver) Password() string  { return password }
func (f *faultyDriver) SocketDir() string { return "" }

func (f *faultyDriver) Observe(_ context.Context, name wire.ClusterName) (deploy.Deployment, error) {
	f.mu.Lock()
	f.calls[name]++
	f.awaitObserved[name] = append(f.awaitObserved[name], time.Now())
	do := f.observe[name]
	_, exists := f.found[name]
	f.mu.Unlock()
	if do != nil {
		if err := do(); err != nil {
			return deploy.Deployment{}, err
		}
	}
	return deploy.Deployment{Exists: exists}, nil
}

func (f *faultyDriver) Apply(ctx context.Context, name wire.ClusterName, spec wire.ClusterSpec) error {
	f.mu.Lock()
	f.busy[name]++
	f.worst = max(f.worst, f.busy[name])
	f.found[name] = spec
	do := f.apply[name]
	f.mu.Unlock()
	defer func() {
		f.mu.Lock()
		f.busy[name]--
		f.mu.Unlock()
	}()
	if do != nil {
		return do(ctx)
	}
	return nil
}

func (f *faultyDriver) Restart(context.Context, wire.FrameDBID) error { return nil }

func (f *faultyDriver) Remove(_ context.Context, name wire.ClusterName) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.remove == nil {
		delete(f.found, name)
	}
	return f.remove
}

func (f *faultyDriver) List(context.Context) ([]deploy.Found, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	var found []deploy.Found
	for name, spec := range f.found {
		found = append(found, deploy.Found{Name: name, Spec: spec})
	}
	return found, nil
}

func (f *faultyDriver) ServeTag(_ context.Context, tag wire.NodeTag, member wire.FrameDBID) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.served[tag] = member
	return nil
}

func (f *faultyDriver) ServeMaster(context.Context, wire.FrameDBID) (wire.Endpoint, error) {
	return wire.Endpoint{}, nil
}

var _ deploy.StorageDriver = (*faultyDriver)(nil)

// disk is the key under which a persistent instance is kept among the clusters.
func disk(id wire.FrameDBID) wire.ClusterName { return wire.ClusterName("disk/" + id) }

func (f *faultyDriver) StorageNodeBound() bool { return true }

func (f *faultyDriver) ObserveStorage(ctx context.Context, id wire.FrameDBID) (deploy.Storage, error) {
	d, err := f.Observe(ctx, disk(id))
	seen := deploy.Storage{Exists: d.Exists, Running: d.Exists}
	if d.Exists {
		seen.Host, seen.Port, seen.Ready.TiDB = "192.0.2.1", 4000, 1
		f.mu.Lock()
		seen.Data = f.data
		f.mu.Unlock()
	}
	return seen, err
}

func (f *faultyDriver) ApplyStorage(ctx context.Context, id wire.FrameDBID, _ wire.StorageSpec, _ deploy.StoragePassword) error {
	return f.Apply(ctx, disk(id), wire.ClusterSpec{})
}

func (f *faultyDriver) RemoveStorage(ctx context.Context, id wire.FrameDBID) error {
	return f.Remove(ctx, disk(id))
}

func (f *faultyDriver) SetAsideStorage(ctx context.Context, id wire.FrameDBID) (string, error) {
	kept := "aside/" + wire.ClusterName(id)
	return string(kept), errors.Join(f.Apply(ctx, kept, wire.ClusterSpec{}), f.RemoveStorage(ctx, id))
}

func (f *faultyDriver) setData(data deploy.StorageData) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.data = data
}
