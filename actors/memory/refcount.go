package memory

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/framedb/framedb/actors/refcount"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
)

// Counts configures the reference count service of owned clusters.
type Counts struct {
	// Timing is refcount.DefaultTiming when zero.
	Timing refcount.Timing
	Sweep  frames.SweepConfig
	// Registerer receives each cluster's metrics, labeled with the cluster's name. It may be
	// nil.
	Registerer prometheus.Registerer
	Counters   *refcount.Counters // see refcount.Config
}

// newCounter returns the actor that maintains a cluster's reference counts.
func newCounter(cfg Config) *serviceActor {
	return &serviceActor{cfg: cfg, work: func(ctx context.Context, cluster *frames.Cluster) error {
		rules := sweepRules{cluster: cfg.Cluster}
		return refcount.New(refcount.Config{
			Cluster: cfg.Cluster, Frames: cluster, Sweeper: frames.NewSweeper(cluster, cfg.Counts.Sweep),
			Sources: func() map[wire.SourceID]frames.SourceRule { return rules.read(cfg.Store.View()) },
			Timing:  cfg.Counts.Timing, Logger: cfg.Logger, Registerer: cfg.Counts.Registerer, Counters: cfg.Counts.Counters,
		}).Run(ctx)
	}}
}
