// Package objectapi serves the v1 routes for objects and their backups.
package objectapi

import (
	"context"
	"log/slog"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/control"
	"github.com/framedb/framedb/httpapi/objectguard"
	"github.com/framedb/framedb/httpapi/thumbnail"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/lib/buffers"
	"github.com/framedb/framedb/internal/persistent/buckets"
	"github.com/framedb/framedb/raftstore/state"
)

// Config configures a Service. Fields that httpapi.Config has too are described there.
type Config struct {
	Objects Objects
	Backups control.Backups
	Logger  *slog.Logger

	Node    wire.NodeName
	View    func() *state.View
	Control *control.Service
	// Buckets gives programs on the node their files, and checks them. It may be nil.
	Buckets *buckets.Service

	FFmpeg thumbnail.FFmpeg
	Scaler thumbnail.Scaler

	Web *web.Server
	// Memory counts the bytes that transfers of objects hold.
	Memory   *web.Budget
	Guard    *objectguard.Guard
	Stopping context.Context
}

// Service has the handlers, which the table of routes in package httpapi names.
type Service struct {
	cfg            Config
	objectListings *web.Budget
	backupWork     *web.Budget // backups, restores and verifications
	checks         *web.Budget // of buckets
	scans          *web.Budget // of links
	warmings       *web.Budget
	watches        *web.Budget
	buffers        buffers.Pool
	connections    connections
	// Thumbnails has a unit for each object that may be read for a thumbnail.
	Thumbnails *web.Budget
	// ProgressEvery is the interval between the progress lines of a backup.
	ProgressEvery time.Duration
}

// New returns a Service; it starts nothing.
func New(cfg Config) *Service {
	return &Service{cfg: cfg, objectListings: web.NewBudget(maxObjectListings), backupWork: web.NewBudget(maxBackupWork), checks: web.NewBudget(maxChecks),
		Thumbnails: web.NewBudget(maxThumbnails), scans: web.NewBudget(maxScans), warmings: web.NewBudget(maxWarmings), ProgressEvery: progressInterval,
		watches: web.NewBudget(maxWatches)}
}
