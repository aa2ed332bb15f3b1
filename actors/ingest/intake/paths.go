package intake

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/framedb/framedb/actors/ingest"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/clusterpool"
	"github.com/framedb/framedb/raftstore/state"
)

// paths keeps one destination for each cluster that is a target or holds a queue.
type paths struct {
	mu    sync.Mutex
	pool  *clusterpool.Pool          // used under mu
	known map[wire.ClusterName]*path // guarded by mu

	index   uint64                            // guarded by mu: the state that targets was resolved from
	targets map[wire.SourceID][]ingest.Target // guarded by mu
}

// path is the client of one cluster. As an ingest.Destination, it also records the sizes
// of each source's frames. A decrement of a reference count needs these sizes if its
// caller names none.
type path struct {
	*ingest.Memory
	cluster *frames.Cluster

	mu      sync.Mutex
	learned map[wire.SourceID]map[string]time.Time // guarded by mu: when each size was recorded
}

var (
	_ ingest.Destination = (*path)(nil)
	_ ingest.Messenger   = (*path)(nil)
)

func newPaths(cfg Config) *paths {
	ps := &paths{known: map[wire.ClusterName]*path{}}
	ps.pool = clusterpool.New(frames.Config{Password: cfg.Password, Sentinels: cfg.Sentinels, Logger: cfg.Logger}, ps.forgetLocked)
	return ps
}

// to returns the client of a cluster, updated with the members in v.
//
// Errors: those of [clusterpool.Pool.Get].
func (ps *paths) to(v *state.View, name wire.ClusterName) (*path, error) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	return ps.toLocked(v, name)
}

func (ps *paths) toLocked(v *state.View, name wire.ClusterName) (*path, error) {
	c, err := ps.pool.Get(v, name)
	if err != nil {
		return nil, err
	}
	p := ps.known[name]
	if p == nil {
		p = &path{Memory: ingest.NewMemory(c), cluster: c, learned: map[wire.SourceID]map[string]time.Time{}}
		ps.known[name] = p
	}
	return p, nil
}

// forgetLocked drops the destination of a removed cluster. A writer that still uses it
// gets an error and resolves its route again.
func (ps *paths) forgetLocked(name wire.ClusterName) {
	delete(ps.known, name)
	clear(ps.targets)
}

func (ps *paths) close() {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	ps.pool.Close()
	clear(ps.known)
	clear(ps.targets)
}

// Store implements ingest.Destination. It records the sizes before it stores the
// frames, so that a decrement finds all data of a frame.
func (p *path) Store(ctx context.Context, partition frames.Lane, opts frames.PutOptions) ([]frames.Stored, error) {
	if err := p.learn(ctx, partition); err != nil {
		return make([]frames.Stored, len(partition.Frames)), err
	}
	return p.Memory.Store(ctx, partition, opts)
}

func (p *path) learn(ctx context.Context, partition frames.Lane) error {
	for source, all := range p.unknown(partition, time.Now()) {
		for sizes := range slices.Chunk(all, wire.MaxIngestSizes) {
			switch err := p.cluster.Learn(ctx, map[wire.SourceID][]string{source: sizes}); wire.CodeOf(err) {
			case "", wire.CodeInvalidArgument, wire.CodeTooLarge: // the sweep records the valid sizes
				p.note(source, sizes, time.Now())
			default:
				return err
			}
		}
	}
	if p.hasManySizes(partition) {
		return p.cluster.LearnFrames(ctx, partition)
	}
	return nil
}

// hasManySizes reports whether the partition's source has more than frames.FewSizes sizes,
// the number that a decrement tries for every frame.
func (p *path) hasManySizes(partition frames.Lane) bool {
	if len(partition.Frames) == 0 {
		return false
	}
	frame, _ := wire.ParseFrame(partition.Frames[0].Frame)
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.learned[frame.Source()]) > frames.FewSizes
}

// unknown returns the sizes in a batch that were not recorded recently.
func (p *path) unknown(partition frames.Lane, now time.Time) map[wire.SourceID][]string {
	p.mu.Lock()
	defer p.mu.Unlock()
	var found map[wire.SourceID][]string
	for _, f := range partition.Frames {
		for _, pair := range f.Pairs {
			key, size, isData := wire.ParseDataKey(pair.Key)
			if !isData || now.Sub(p.learned[key.Source()][size]) < learnAgain || slices.Contains(found[key.Source()], size) {
				continue
			}
			if found == nil {
				found = map[wire.SourceID][]string{}
			}
			found[key.Source()] = append(found[key.Source()], size)
		}
	}
	return found
}

// maxLearned bounds the sources that are remembered.
const maxLearned = 100_000

func (p *path) note(source wire.SourceID, sizes []string, at time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.learned) >= maxLearned {
		clear(p.learned) // the sizes will be recorded again
	}
	of := p.learned[source]
	if of == nil {
		of = map[string]time.Time{}
		p.learned[source] = of
	}
	maps.DeleteFunc(of, func(_ string, told time.Time) bool { return at.Sub(told) >= learnAgain })
	for _, size := range sizes {
		of[size] = at
	}
}

// Cluster returns the shared client of a cluster. It is closed with the Intake, or when
// the cluster is deleted.
//
// Errors: ErrNotFound if v has no such cluster, ErrUnavailable when the Intake was closed.
func (i *Intake) Cluster(v *state.View, name wire.ClusterName) (*frames.Cluster, error) {
	p, err := i.paths.to(v, name)
	if err != nil {
		return nil, err
	}
	return p.cluster, nil
}
