// Package ingestapi serves the v1 routes that ingest frames, and the ingestion settings of sources.
package ingestapi

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/control"
	"github.com/framedb/framedb/httpapi/web"
)

// Config configures a Service. Fields that httpapi.Config has too are described there.
type Config struct {
	Node   wire.NodeName
	Store  control.Store
	Ingest Ingest
	Logger *slog.Logger

	Web     *web.Server
	Control *control.Service
	// Connections is the limit of a listener. Streams use at most half of it.
	Connections int
	Stopping    context.Context
}

// Service has the handlers, which the table of routes in package httpapi names.
type Service struct {
	cfg           Config
	ingestStreams *web.Budget
	refusals      refusals
	// refusalLogged is when refused frames were last logged.
	refusalLogged atomic.Pointer[time.Time]
}

// New returns a Service; it starts nothing.
func New(cfg Config) *Service {
	return &Service{cfg: cfg, ingestStreams: web.NewBudget(min(maxIngestStreams, int64(cfg.Connections)/2)), refusals: refusals{streaks: map[sender]streak{}}}
}
