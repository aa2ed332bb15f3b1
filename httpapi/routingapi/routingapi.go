// Package routingapi serves routing and discovery: sources and their mappings, back pressure, and the
// addresses behind an ID. Service has the v1 routes, and Compat those of the first FrameDB.
package routingapi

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
	Control   *control.Service
	Clusters  *clusterpool.Pool
	Planner   *placement.Planner
}

// Service has the handlers, which the table of routes in package httpapi names.
type Service struct {
	cfg    Config
	Compat *Compat
}

// Compat has the handlers of the first FrameDB's routes under /discovery, /routing and /backpressure.
type Compat struct {
	cfg Config
}

// New returns a Service; it starts nothing.
func New(cfg Config) *Service {
	return &Service{cfg: cfg, Compat: &Compat{cfg: cfg}}
}
