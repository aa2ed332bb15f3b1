// Package ingest accepts frames on one agent. It admits them within a memory limit, writes
// them to their source's targets in batches, and spools them to disk while a target is
// down or slow. Each frame is acknowledged at the level that its producer asked for. See
// DESIGN.md.
package ingest

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/framedb/framedb/actors/ingest/spool"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
)

// Defaults of Config.
const (
	DefaultMemoryBytes = 96 << 20
	DefaultSpoolBytes  = 8 << 30
	DefaultSpoolAge    = 24 * time.Hour
	DefaultSpillAfter  = time.Second
	DefaultFlushFor    = 5 * time.Second
)

// Config configures a Service.
type Config struct {
	Router Router
	// Agent identifies this agent in back-pressure messages. Default "agent".
	Agent wire.NodeName
	// MemoryBytes bounds the memory for frames; see budget. A higher value absorbs longer
	// stalls of a target without using the disk. Default 96 MiB.
	MemoryBytes int64
	// SpoolDir holds the spools and must not be shared. If it is empty, nothing is spooled:
	// unwritable frames fail after RetryFor, and durable frames for in-memory targets fail at
	// once.
	SpoolDir string
	// Keeps reports whether a directory holds the agent's own files and so must not be
	// watched. It may be nil.
	Keeps func(dir string) bool
	// SpoolBytes bounds all spools together, and each of them. Default 8 GiB.
	SpoolBytes int64
	// SpoolAge limits the age of a source's oldest spooled frame; beyond it, new frames are
	// refused. Default 24 h; at most 29 days, because Redis keeps a partition's position for
	// 30 days.
	SpoolAge time.Duration
	// SpoolMinFree is how much of the spools' disk stays free; see spool.Config.
	SpoolMinFree int64
	// SpoolDiskLimit, if not nil, takes its place; see spool.Config.
	SpoolDiskLimit func() (minFree int64, whyFull string)
	// SyncEvery trades the durability of spooled frames for speed; see spool.Config. With the
	// default of 0, frames are synced before they are acknowledged.
	SyncEvery time.Duration
	// SpillAfter is how long a frame waits for a slow destination before it goes
	// to disk. Default 1 s.
	SpillAfter time.Duration
	// RetryFor is how long a write is retried if there is no spool. Default 10 s.
	RetryFor time.Duration
	// FlushFor is how long shutdown keeps writing before it spools the remaining frames.
	// Default 5 s.
	FlushFor time.Duration
	// ReplicaTimeout bounds one wait for replicas. Default 1 s.
	ReplicaTimeout time.Duration

	Logger     *slog.Logger          // nil disables logging
	Registerer prometheus.Registerer // nil disables metrics

	// PostFindings replaces the findings of a part, such as what a queue has left in its cluster. It may be nil.
	PostFindings func(part any, list []wire.Finding)

	open func(path string) (spool.File, error) // see spool.Config
}

func (c *Config) applyDefaults() {
	set := func(d *time.Duration, v time.Duration) {
		if *d <= 0 {
			*d = v
		}
	}
	if c.MemoryBytes <= 0 {
		c.MemoryBytes = DefaultMemoryBytes
	}
	if c.SpoolBytes <= 0 {
		c.SpoolBytes = DefaultSpoolBytes
	}
	set(&c.SpoolAge, DefaultSpoolAge)
	c.SpoolAge = min(c.SpoolAge, 29*24*time.Hour)
	set(&c.SpillAfter, DefaultSpillAfter)
	set(&c.RetryFor, 10*time.Second)
	set(&c.FlushFor, DefaultFlushFor)
	set(&c.ReplicaTimeout, time.Second)
	if c.Agent == "" {
		c.Agent = "agent"
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
}

// Service ingests frames. It is safe for concurrent use.
type Service struct {
	cfg     Config
	log     *slog.Logger
	memory  *budget
	quota   *spool.Quota
	metrics *metrics
	id      identity
	seq     atomic.Uint64

	// writing is canceled to stop the writers; work waits for writers and spillers.
	writing context.Context
	stop    context.CancelFunc
	work    sync.WaitGroup

	mu         sync.Mutex
	partitions map[partitionKey]*partition // guarded by mu
	numbers    map[wire.SourceID]*numbers  // guarded by mu
	state      state                       // guarded by mu

	pressure *pressure
}

// state is the lifecycle phase of the service.
type state int

// The states, in their order.
const (
	created state = iota
	running
	stopping
)

type partitionKey struct {
	source wire.SourceID
	target TargetName
}

// New makes the service; it opens nothing.
//
// Errors: those of Registerer.
func New(cfg Config) (*Service, error) {
	cfg.applyDefaults()
	s := &Service{
		cfg: cfg, log: cfg.Logger,
		memory:     newBudget(cfg.MemoryBytes),
		quota:      spool.NewQuota(cfg.SpoolBytes),
		partitions: map[partitionKey]*partition{},
		numbers:    map[wire.SourceID]*numbers{},
	}
	s.writing, s.stop = context.WithCancel(context.Background())
	s.pressure = newPressure(s)
	var err error
	s.metrics, err = newMetrics(cfg.Registerer, s)
	return s, err
}

// maintenanceInterval is the interval at which spools are synced and unused spools are closed.
// Back-pressure is checked four times per maintenanceInterval.
const maintenanceInterval = time.Second

// Run serves until ctx ends. It then refuses new frames, writes or spools the rest, and
// waits for its goroutines. Call it once. Frames that an earlier run left in the spools
// are written first.
//
// Errors: those of the spool directory.
func (s *Service) Run(ctx context.Context) error {
	defer s.metrics.unregister()
	defer s.memory.pool.close()
	defer s.stop()
	if err := s.start(); err != nil {
		return err
	}
	var messages sync.WaitGroup
	listening, stopListening := context.WithCancel(context.WithoutCancel(ctx))
	defer messages.Wait()
	defer stopListening()
	messages.Go(func() { s.pressure.run(listening) })
	for retry.Sleep(ctx, retry.NextTick(maintenanceInterval)) {
		s.maintain()
	}
	s.shutDown()
	return nil
}

// start loads the identity and opens the existing spools.
func (s *Service) start() error {
	var err error
	if s.id, err = openIdentity(s.cfg.SpoolDir); err != nil {
		return err
	}
	left, err := spooledPartitions(s.cfg.SpoolDir)
	if err != nil {
		return err
	}
	// Spooled frames must be written before new ones.
	for _, key := range left {
		p := s.partition(key)
		if _, err := p.openSpool(); err != nil {
			p.log.Error("cannot open the spool; retrying", "err", err)
		}
		p.resume()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.state = running
	return nil
}

// partition returns the partition for a key, and creates it if needed. A partition created during
// shutdown is already retired, because nothing would close it.
func (s *Service) partition(key partitionKey) *partition {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.partitions[key]
	if p == nil {
		p = newPartition(s, key)
		if s.state == stopping {
			p.retired = true
			return p
		}
		s.partitions[key] = p
	}
	return p
}

func (s *Service) allPartitions() []*partition {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := make([]*partition, 0, len(s.partitions))
	for _, p := range s.partitions {
		all = append(all, p)
	}
	return all
}

// maintain syncs the spools, removes idle partitions and frees unused buffers.
func (s *Service) maintain() {
	s.memory.pool.trim(time.Now().Add(-idleTimeout))
	for _, p := range s.allPartitions() {
		if p.maintain() && p.retire() {
			s.mu.Lock()
			delete(s.partitions, p.key)
			s.mu.Unlock()
		}
	}
}

// shutDown refuses new frames, keeps writing for FlushFor, spools the rest and closes the
// partitions.
func (s *Service) shutDown() {
	s.mu.Lock()
	s.state = stopping
	s.mu.Unlock()
	partitions := s.allPartitions()
	deadline := time.Now().Add(s.cfg.FlushFor)
	for _, p := range partitions {
		p.flush(deadline)
	}
	for _, p := range partitions {
		p.spillAll()
	}
	s.stop()
	s.work.Wait()
	for _, p := range partitions {
		p.close()
	}
}

// checkRunning returns an error unless the service is running.
func (s *Service) checkRunning() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state == running {
		return nil
	}
	e := wire.Errorf(wire.CodeUnavailable, "ingestion is unavailable while the agent starts or stops")
	e.RetryAfter = time.Second
	return e
}

// hasSpool reports whether frames can go to disk.
func (s *Service) hasSpool() bool { return s.cfg.SpoolDir != "" }
