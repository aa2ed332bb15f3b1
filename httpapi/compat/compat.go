// Package compat serves the routes of the first FrameDB, with its field names and envelopes.
package compat

import (
	"github.com/framedb/framedb/httpapi/control"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/routing/placement"
)

// Config configures a Service. Fields that httpapi.Config has too are described there.
type Config struct {
	Driver    string
	Namespace string
	Store     control.Store
	Nodes     control.Nodes
	Control   *control.Service
	Clusters  *clusterpool.Pool
	Planner   *placement.Planner
}

// Service has the handlers, which the table of routes in package httpapi names.
type Service struct {
	cfg Config
}

// New returns a Service; it starts nothing.
func New(cfg Config) *Service {
	return &Service{cfg: cfg}
}
