package memory

import (
	"context"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/internal/cameras/groups"
)

// newKeeper returns the actor that maintains a cluster's consumer groups. sources outlives
// its restarts, because it remembers when each source got its groups or moved away.
func newKeeper(cfg Config, sources *groups.SourceTracker) *service {
	return &service{cfg: cfg, work: func(ctx context.Context, cluster *frames.Cluster) error {
		keeper := groups.Keeper{
			Cluster: cluster, Sources: func() groups.Sources { return sources.Read(cfg.Store.View(), cfg.Cluster) },
			Store: cfg.Store, SumMetrics: cfg.Counts.SumGroupMetrics, Logger: cfg.Logger, Registerer: cfg.Counts.Registerer,
		}
		keeper.Run(ctx)
		return nil
	}}
}
