// Package cameraapi serves the v1 routes that add, change and remove cameras, and that start and stop
// recordings. Both are edits of a source's ingestion settings, and have no table of their own.
package cameraapi

import (
	"context"
	"log/slog"
	"sync"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/control"
	"github.com/framedb/framedb/internal/routing/placement"
)

// Config configures a Service. Fields that httpapi.Config has too are described there.
type Config struct {
	Node   wire.NodeName
	Store  control.Store
	Logger *slog.Logger

	Control *control.Service
	Planner *placement.Planner
	// IngestStatus returns the state of ingestion on this agent. An empty source selects all sources.
	IngestStatus func(wire.SourceID) wire.IngestStatus
	Stopping     context.Context
}

// Service has the handlers, which the table of routes in package httpapi names.
type Service struct {
	cfg Config
	// choosing lets one new camera at a time claim memory for raw pixels.
	choosing sync.Mutex
}

// New returns a Service; it starts nothing.
func New(cfg Config) *Service { return &Service{cfg: cfg} }
