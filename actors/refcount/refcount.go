// Package refcount maintains the reference counts of one cluster on its owner's node. It
// processes the decrement queues in Redis, releases the frames of expired leases, deletes
// leaked keys and enforces retention. See DESIGN.md.
package refcount

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/framedb/framedb/actors/task"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
)

// Frames is the part of a cluster's data path that the service uses. Each call goes to the
// current, verified master.
type Frames interface {
	DeleteWaiting(ctx context.Context, limit int) (frames.Deletes, error)
	Waiting(ctx context.Context, q frames.Queue, limit int) ([]frames.Entry, error)
	Settle(ctx context.Context, q frames.Queue, e frames.Entry, sizes []string) (frames.Settled, error)
	SetAside(ctx context.Context, q frames.Queue, e frames.Entry, reason error) (bool, error)
	LapseLease(ctx context.Context) (frames.GivenBack, error)
	Learn(ctx context.Context, sizes map[wire.SourceID][]string) error
}

// Sweeper finds leaked keys; see frames.Sweeper.
type Sweeper interface {
	Round(ctx context.Context, rules map[wire.SourceID]frames.SourceRule) (frames.Swept, error)
}

var (
	_ Frames  = (*frames.Cluster)(nil)
	_ Sweeper = (*frames.Sweeper)(nil)
)

// The queues of decrement batches, in database 0 of the cluster's Redis; see
// frames.ParseBatch for what an entry is.
const (
	ListKey   = "framedb:decr"        // LPUSH
	StreamKey = "framedb:decr:stream" // XADD … * batch <JSON> [token <token>]
	Group     = "framedb"
)

// Config configures a Service. Its functions must not block.
type Config struct {
	Cluster wire.ClusterName
	Frames  Frames
	Sweeper Sweeper
	// Sources returns the sizes and retention of the sources mapped to the cluster. The
	// returned map must not change afterwards. Sources may be nil.
	Sources func() map[wire.SourceID]frames.SourceRule
	Timing  Timing // zero is DefaultTiming
	// Logger is silent when nil.
	Logger *slog.Logger
	// Registerer holds the metrics until Run returns. It may be nil.
	Registerer prometheus.Registerer
	// Counters are the agent's shared counters, or nil. Run deletes this service's series when
	// it returns.
	Counters *Counters
}

// Timing holds the polling intervals.
type Timing struct {
	// Queues is the interval for polling idle queues, and thus the longest wait of a new
	// entry. Each poll costs the master about 50 µs.
	Queues time.Duration
	// Leases is the interval for checking for expired leases.
	Leases time.Duration
	// Sizes is the interval for checking the sources' metadata.
	Sizes time.Duration
	// Sweep is the minimum pause between sweeps. The pause is also at least four times the
	// duration of the last sweep. A million keys cost the master about 2 s of CPU time, in
	// steps below a millisecond. A leak is found after two sweeps plus the grace period, and
	// retention lags by one sweep.
	Sweep time.Duration
	// MaxBackoff is the longest pause after failures.
	MaxBackoff time.Duration
}

// DefaultTiming suits clusters with up to a few million keys.
func DefaultTiming() Timing {
	return Timing{Queues: 500 * time.Millisecond, Leases: time.Second, Sizes: 5 * time.Second, Sweep: time.Minute, MaxBackoff: 30 * time.Second}
}

// Service maintains the reference counts of one cluster.
type Service struct {
	cfg     Config
	log     *slog.Logger
	metrics *metrics
	known   map[wire.SourceID][]string // the sizes already stored in Redis; used only by the sizes loop
}

// New makes the service; Run starts it.
func New(cfg Config) *Service {
	if cfg.Timing == (Timing{}) {
		cfg.Timing = DefaultTiming()
	}
	if cfg.Sources == nil {
		cfg.Sources = func() map[wire.SourceID]frames.SourceRule { return nil }
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	return &Service{
		cfg:     cfg,
		log:     cfg.Logger.With("cluster", cfg.Cluster),
		metrics: newMetrics(),
		known:   map[wire.SourceID][]string{},
	}
}

// Run works until ctx ends and all loops have stopped. Redis may still finish a command
// that was in flight. Every step is safe if two agents run it concurrently, so the service
// needs no lease: cancel ctx when ownership ends, and a short delay is harmless. Call Run
// only once. A panic in one loop stops the others and is raised again in Run.
//
// It returns ctx's error, or an error from registering the metrics.
func (s *Service) Run(ctx context.Context) error {
	unregister, err := s.metrics.register(s.cfg.Registerer, s.cfg.Cluster)
	if err != nil {
		return fmt.Errorf("register the metrics of cluster %q: %w", s.cfg.Cluster, err)
	}
	defer unregister()
	defer s.cfg.Counters.Forget(s.cfg.Cluster, byQueue, byDelQueue, byLease, bySweep)
	var loops []func(context.Context)
	for _, l := range s.loops() {
		loops = append(loops, func(ctx context.Context) { s.repeat(ctx, l) })
	}
	task.Run(ctx, loops...)
	return ctx.Err()
}

// loop is a periodic task. step reports whether more work is waiting.
type loop struct {
	name        string
	pause       time.Duration
	pauseFactor int // the minimum pause, as a multiple of the step's duration
	step        func(context.Context) (more bool, err error)
}

func (s *Service) loops() []loop {
	t := s.cfg.Timing
	return []loop{
		{name: "deletes", pause: t.Queues, step: s.deletes},
		{name: "list", pause: t.Queues, step: func(ctx context.Context) (bool, error) { return s.batches(ctx, frames.Queue{Key: ListKey}) }},
		{name: "stream", pause: t.Queues, step: func(ctx context.Context) (bool, error) {
			return s.batches(ctx, frames.Queue{Key: StreamKey, Group: Group})
		}},
		{name: "leases", pause: t.Leases, step: s.leases},
		{name: "sizes", pause: t.Sizes, step: s.sizes},
		{name: "sweep", pause: t.Sweep, pauseFactor: 4, step: s.sweep},
	}
}

// repeat runs a loop until ctx ends. It pauses when idle and backs off after failures.
func (s *Service) repeat(ctx context.Context, l loop) {
	failures := retry.NewBackoff(l.pause, s.cfg.Timing.MaxBackoff)
	failed := false
	for ctx.Err() == nil {
		start := time.Now()
		more, err := l.step(ctx)
		pause := max(l.pause, time.Duration(l.pauseFactor)*time.Since(start))
		switch {
		case ctx.Err() != nil:
			return
		case err != nil:
			s.metrics.failures.WithLabelValues(l.name).Inc()
			pause = failures.NextBackOff()
			if !failed {
				s.log.Warn("reference count maintenance failed, will retry", "step", l.name, "err", err)
			}
			failed = true
		default:
			if failed {
				s.log.Info("reference count maintenance recovered", "step", l.name)
			}
			failed = false
			failures.Reset()
			if more {
				continue
			}
			if l.pauseFactor == 0 {
				pause = retry.NextTick(l.pause)
			}
		}
		retry.Sleep(ctx, pause)
	}
}

// sizes stores new or changed sizes from the mappings' metadata in Redis.
func (s *Service) sizes(ctx context.Context) (more bool, err error) {
	rules := s.cfg.Sources()
	maps.DeleteFunc(s.known, func(source wire.SourceID, _ []string) bool {
		_, mapped := rules[source]
		return !mapped
	})
	news := map[wire.SourceID][]string{}
	for source, rule := range rules {
		if len(rule.Sizes) > 0 && !slices.Equal(s.known[source], rule.Sizes) {
			news[source] = rule.Sizes
		}
	}
	if err := s.cfg.Frames.Learn(ctx, news); err != nil {
		return false, err
	}
	maps.Copy(s.known, news)
	return false, nil
}
