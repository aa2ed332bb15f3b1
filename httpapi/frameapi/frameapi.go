// Package frameapi serves the v1 routes for frames in memory: reading, writing, pictures,
// reference counts, leases and sweeps.
package frameapi

import (
	"context"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/activity"
	"github.com/framedb/framedb/httpapi/control"
	"github.com/framedb/framedb/httpapi/thumbnail"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/memory/clusterpool"
)

// Config configures a Service. Fields that httpapi.Config has too are described there.
type Config struct {
	Store    control.Store
	Counters Counters

	Control  *control.Service
	Clusters *clusterpool.Pool
	JPEGs    func() web.JPEGEncoder // may be nil
	Scaler   thumbnail.Scaler
	Activity *activity.Cache
	Node     wire.NodeName
	// ReadLocal and Offer are as in httpapi.Config.
	ReadLocal func(ctx context.Context, holder wire.NodeName, id, key string) (data []byte, release func(), err error)
	Offer     func(cluster wire.ClusterName, frame []frames.Pair, format string) (store []frames.Pair, commit func(mark int64))
	// Memory counts the bytes of frames in transit.
	Memory *web.Budget
	// Listings counts the scans of all keys of a cluster.
	Listings *web.Budget
	Stopping context.Context
}

// Service has the handlers, which the table of routes in package httpapi names.
type Service struct {
	cfg    Config
	sweeps *web.Budget
}

// New returns a Service; it starts nothing.
func New(cfg Config) *Service {
	if cfg.Counters == nil {
		cfg.Counters = noCounters{}
	}
	return &Service{cfg: cfg, sweeps: web.NewBudget(maxSweeps)}
}
