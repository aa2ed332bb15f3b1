package health

import (
	"context"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/persistent/buckets"
	"github.com/framedb/framedb/raftstore/state"
)

// SizesInterval is the pause between two calls of Sizes.Measure.
const SizesInterval = 10 * time.Second

// parallelSizes leaves most of the agent's pool to requests. The pool refuses them while 64 instances are in use.
const parallelSizes = 16

// Sizes exports the used bytes and the limits of the instances that this node owns. A scrape needs no
// token, so it only reads what Measure has found.
//
// A cluster's used bytes include its replication backlog, and large objects that were just deleted.
// The limit of an instance on TiKV is the size of a volume, so puts may be refused well below it.
type Sizes struct {
	Node wire.NodeName
	View func() *state.View
	// Usage queries the database of a persistent instance.
	Usage func(context.Context, wire.FrameDBID) (int64, error)
	// IsIdle reports whether an instance has not changed for longer than SizesInterval.
	IsIdle func(*wire.PersistentInstance) bool
	// UsedMemory returns the last known memory of each cluster's master, without a request.
	UsedMemory func() map[wire.ClusterName]int64

	mu   sync.Mutex
	used map[incarnation]int64 // guarded by mu; replaced, never changed
}

var _ prometheus.Collector = (*Sizes)(nil)

// incarnation tells a persistent instance from an earlier one with its ID.
type incarnation struct {
	id          wire.FrameDBID
	createIndex uint64
}

func incarnationOf(p *wire.PersistentInstance) incarnation { return incarnation{p.ID, p.CreateIndex} }

// Measure asks the persistent instances for their sizes. One that does not answer has no size afterwards.
func (s *Sizes) Measure(ctx context.Context) {
	var queries errgroup.Group
	queries.SetLimit(parallelSizes)
	next := map[incarnation]int64{}
	for _, p := range s.owned() {
		queries.Go(func() error {
			if used, known := s.measureOne(ctx, p); known {
				s.mu.Lock()
				defer s.mu.Unlock()
				next[incarnationOf(p)] = used
			}
			return nil
		})
	}
	queries.Wait()

	s.mu.Lock()
	defer s.mu.Unlock()
	s.used = next
}

func (s *Sizes) measureOne(ctx context.Context, p *wire.PersistentInstance) (used int64, known bool) {
	if !findings.Answers(p) {
		return 0, false
	}
	if used, known := s.lastSize(p); known && s.IsIdle(p) {
		return used, true
	}

	ctx, cancel := context.WithTimeout(ctx, spaceTimeout)
	defer cancel()
	used, err := s.Usage(ctx, p.ID)
	return used, err == nil
}

func (s *Sizes) lastSize(p *wire.PersistentInstance) (used int64, known bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	used, known = s.used[incarnationOf(p)]
	return used, known
}

func (s *Sizes) owned() (list []*wire.PersistentInstance) {
	for _, p := range s.View().PersistentInstances() {
		if p.Status.Owner == s.Node {
			list = append(list, p)
		}
	}
	return list
}

// Describe sends nothing, because the set of gauges varies.
func (*Sizes) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (s *Sizes) Collect(ch chan<- prometheus.Metric) {
	labels := []string{"framedb_id", "kind"}
	usedBytes := prometheus.NewDesc("framedb_instance_used_bytes",
		"Memory of a cluster's master, bytes of a bucket's objects, or a database's estimate of its size. Only the owner exports it.", labels, nil)
	limitBytes := prometheus.NewDesc("framedb_instance_limit_bytes",
		"A cluster's max_memory, or the size of a persistent instance. Absent without a limit. Only the owner exports it.", labels, nil)
	send := func(desc *prometheus.Desc, bytes int64, id wire.FrameDBID, kind wire.Kind) {
		ch <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, float64(bytes), string(id), string(kind))
	}

	for _, p := range s.owned() {
		if used, known := s.lastSize(p); known {
			send(usedBytes, used, p.ID, wire.KindStorage)
		}
		if limit := sizeLimit(p); limit > 0 {
			send(limitBytes, limit, p.ID, wire.KindStorage)
		}
	}

	memory := s.UsedMemory()
	for _, c := range s.View().ClustersOwnedBy(s.Node) {
		if used, known := memory[c.Name]; known {
			send(usedBytes, used, wire.FrameDBID(c.Name), wire.KindMemory)
		}
		if c.MaxMemory > 0 {
			send(limitBytes, c.MaxMemory, wire.FrameDBID(c.Name), wire.KindMemory)
		}
	}
}

// sizeLimit returns 0 for a bucket without a size, and for an external database.
func sizeLimit(p *wire.PersistentInstance) int64 {
	if p.Layout().IsBucket() || p.External != nil {
		return buckets.Limit(p)
	}
	return int64(bytesOf(p.StorageSize))
}
