package api

import (
	"context"
	"io"
	"log/slog"
	"net/http"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/objectguard"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/jobs"
	"github.com/framedb/framedb/internal/jobs/keyloan"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets"
	"github.com/framedb/framedb/internal/persistent/buckets/cache"
	"github.com/framedb/framedb/raftstore/state"
)

// maxScans limits the requests that go through all objects of a job at the same time.
const maxScans = 64

// Config configures a Service. Fields that httpapi.Config has too are described there.
type Config struct {
	Node    wire.NodeName
	View    func() *state.View
	Alive   func(wire.NodeName) bool
	Store   func(wire.FrameDBID) *objects.Store
	Buckets *buckets.Service // nil where there are no buckets
	Loans   *keyloan.Loans   // nil unless the agent takes the credentials of programs
	Logger  *slog.Logger
	Warning string // httpapi.Config.JobWarning
	// IsPersonal is that of httpapi.Config.
	IsPersonal bool
	// Forward is control.Service.ForwardGet.
	Forward func(caller *http.Request, to wire.NodeName, path string, answer any) error

	Web      *web.Server
	Guard    *objectguard.Guard
	Stopping context.Context
}

// Service has the handlers, which the table of routes in package httpapi names.
type Service struct {
	cfg       Config
	jobs      *jobs.Service
	scans     *web.Budget
	searches  *web.Budget
	downloads *web.Budget
}

// New returns a Service; it starts nothing.
func New(cfg Config) *Service {
	s := &Service{cfg: cfg, scans: web.NewBudget(maxScans), searches: web.NewBudget(maxSearches), downloads: web.NewBudget(maxDownloads)}
	s.jobs = jobs.New(jobs.Config{
		Node: cfg.Node, View: cfg.View, Alive: cfg.Alive, Store: cfg.Store, Logger: cfg.Logger,
		Catalogs: s.catalog, Dial: s.dial, Prefetch: s.prefetch, Links: cfg.Buckets.Links(),
		Spool: cfg.Buckets.Folders().Spool, Hold: cfg.Buckets.Cache().Hold, CacheSize: s.cacheSize, IsPersonal: cfg.IsPersonal,
		PassedContent: cfg.Buckets.Cache().PassedContent,
	})
	return s
}

// RegisterMetrics fails if they are registered already.
func (s *Service) RegisterMetrics(r prometheus.Registerer) error { return r.Register(s.jobs.Metrics()) }

// Findings returns the notices about the jobs that this agent coordinates.
func (s *Service) Findings() []wire.Finding { return s.jobs.Findings() }

// Close disconnects all workers, whose connections the HTTP server no longer knows.
func (s *Service) Close() { s.jobs.Close() }

func (s *Service) catalog(ctx context.Context, id wire.FrameDBID, f func(bodies.Catalog) error) error {
	if s.cfg.Buckets == nil {
		return wire.Errorf(wire.CodeUnavailable, "this agent does not open buckets")
	}
	return s.cfg.Buckets.Catalog(ctx, id, f)
}

func (s *Service) dial(ctx context.Context, node wire.NodeName, bucket wire.FrameDBID) (io.ReadWriteCloser, error) {
	return s.cfg.Buckets.Peers().Upgrade(ctx, node, "/v1/framedbs/"+string(bucket)+"/job-link", linkProtocol)
}

func (s *Service) cacheSize() int64 { return s.cfg.Buckets.Cache().Objects().Limit() }

// prefetch ignores errors, which the worker gets when it asks for the object.
func (s *Service) prefetch(ctx context.Context, bucket wire.FrameDBID, key objects.Key, sum objects.Sum) {
	s.cfg.Buckets.Cache().Prefetch(ctx, cache.LocalRequest{ID: bucket, Store: s.cfg.Store(bucket), Key: key, IfMatch: []objects.Sum{sum}})
}
