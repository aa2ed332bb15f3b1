// Package configapi serves the config service: clusters, storage, buckets, nodes, Raft, tokens,
// credentials and events. Service has the v1 routes, and Compat those of the first FrameDB.
package configapi

import (
	"context"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/control"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/routing/placement"
)

// Config configures a Service. Fields that httpapi.Config has too are described there.
type Config struct {
	Node      wire.NodeName
	Driver    string
	Namespace string
	Nodes     control.Nodes
	Password  string
	Store     control.Store
	Raft      Raft
	Web       *web.Server
	Tokens    *web.Tokens
	Control   *control.Service
	Planner   *placement.Planner
	Stopping  context.Context
	// Usage returns the bytes of a persistent instance.
	Usage func(context.Context, wire.FrameDBID) (int64, error)

	// Ingest returns the state of ingestion on this agent.
	Ingest     func(wire.SourceID) wire.IngestStatus
	GiveUpNode func(context.Context, wire.NodeName, placement.Clearing) error
}

// Service has the handlers, which the table of routes in package httpapi names.
type Service struct {
	cfg    Config
	Compat *Compat
}

// New returns a Service; it starts nothing.
func New(cfg Config) *Service {
	return &Service{cfg: cfg, Compat: &Compat{cfg: cfg}}
}
