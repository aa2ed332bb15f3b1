package groups

import (
	"context"
	"iter"
	"log/slog"
	"maps"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/groups/keeper"
)

// Events are the letters that notify-keyspace-events needs on a cluster whose sources
// have groups.
const Events = keeper.Events

// Keeper maintains the groups of one cluster and runs on the cluster's owner. It subscribes
// recorded groups, announces frames that their writers did not announce, and removes expired
// consumers and what nobody asks for. Several Keepers may safely run for the same cluster.
type Keeper struct {
	Cluster *frames.Cluster
	// Sources returns the sources with groups that are mapped to the cluster.
	Sources func() Sources
	// Store holds the records of named groups; nil for none.
	Store  Store
	Logger *slog.Logger
	// SumMetrics exports each group's metrics once, instead of once for each source.
	SumMetrics bool
	// Registerer gets the metrics while Run runs; nil for none.
	Registerer prometheus.Registerer
}

// Run maintains the groups until ctx ends. A panic in one of its goroutines is raised again
// in Run.
func (k *Keeper) Run(ctx context.Context) {
	inner := keeper.Keeper{
		Cluster:    k.Cluster,
		Sources:    func() keeper.Sources { return keeperSources(k.Sources()) },
		Store:      k.Store,
		Logger:     k.Logger,
		SumMetrics: k.SumMetrics,
		Registerer: k.Registerer,
	}
	inner.Run(ctx)
}

// keeperSources implements keeper.Sources. It is a type of its own so that its methods do not
// become part of the public API.
type keeperSources Sources

func (s keeperSources) Len() int                         { return len(s) }
func (s keeperSources) All() iter.Seq[wire.SourceID]     { return maps.Keys(s) }
func (s keeperSources) Has(id wire.SourceID) bool        { return Sources(s).has(id) }
func (s keeperSources) History(id wire.SourceID) int     { return s[id].history }
func (s keeperSources) MinRefCount(id wire.SourceID) int { return Sources(s).minRefCount(id) }
