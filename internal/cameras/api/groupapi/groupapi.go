// Package groupapi serves the v1 routes for consumers and their groups.
package groupapi

import (
	"context"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/control"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/cameras/runs"
	"github.com/framedb/framedb/internal/memory/clusterpool"
)

// Config configures a Service. Fields that httpapi.Config has too are described there.
type Config struct {
	Node      wire.NodeName
	Store     control.Store
	Consumers Consumers
	Groups    Groups

	Web      *web.Server
	Control  *control.Service
	Clusters *clusterpool.Pool
	JPEGs    func() web.JPEGEncoder
	Stopping context.Context
}

// Service has the handlers, which the table of routes in package httpapi names.
type Service struct {
	cfg  Config
	runs *runs.Service
}

// New returns a Service; it starts nothing.
func New(cfg Config) *Service {
	return &Service{
		cfg:  cfg,
		runs: runs.New(runs.Config{Node: cfg.Node, Store: cfg.Store, Control: cfg.Control, Clusters: cfg.Clusters, Stopping: cfg.Stopping}),
	}
}
