// Package recordingapi serves the v1 routes for recordings.
package recordingapi

import (
	"context"
	"log/slog"
	"net/url"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/activity"
	"github.com/framedb/framedb/httpapi/control"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/cameras/recording"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// Objects opens the objects of an instance.
type Objects interface {
	Store(wire.FrameDBID) *objects.Store
}

// Config configures a Service. Fields that httpapi.Config has too are described there.
type Config struct {
	Node    wire.NodeName
	FFmpeg  string
	Store   control.Store
	Objects Objects
	Logger  *slog.Logger

	Control  *control.Service
	Activity *activity.Cache
	Stopping context.Context
}

const (
	// maxSearches limits the listings that run at once, maxVideos the ffmpeg processes, and
	// maxCopies the answers with results, or with frames that need none.
	maxSearches = 8
	maxVideos   = 4
	maxCopies   = 16
	// One page of a listing may take patience, or less for an instance that is known to be down.
	waitLimit   = 5 * time.Second
	downTimeout = time.Second
)

// Service has the handlers, which the table of routes in package httpapi names.
type Service struct {
	cfg                               Config
	searches, videos, copies, waiting *web.Budget
	cuts                              cutList
}

// New returns a Service; it starts nothing.
func New(cfg Config) *Service {
	return &Service{cfg: cfg, searches: web.NewBudget(maxSearches), videos: web.NewBudget(maxVideos), copies: web.NewBudget(maxCopies), waiting: web.NewBudget(maxWaiting)}
}

// request is the source and the period that a caller asks for.
type request struct {
	source wire.SourceID
	period wire.Period
	query  url.Values
	wait   bool
	// partial says that the caller checks the coverage itself.
	partial bool
	// results says that it asks for results instead of pictures.
	results bool
}

func requestOf(c *gin.Context) (r request, err error) {
	if r.source, err = web.PathName[wire.SourceID](c, "source"); err != nil {
		return r, err
	}
	if r.query, err = web.QueryOf(c); err != nil {
		return r, err
	}
	if r.period, err = recording.ParsePeriod(r.query.Get("from"), r.query.Get("to"), time.Now().UTC()); err != nil {
		return r, err
	}
	if r.partial, err = web.ParseFlag(r.query, "partial"); err != nil {
		return r, err
	}
	r.wait, err = web.ParseFlag(r.query, "wait")
	return r, err
}

// checkWhole refuses an answer that may lack the part of a silent instance.
func (r request) checkWhole(covers *wire.Coverage) error {
	if r.partial {
		return nil
	}
	return covers.CheckWhole(r.period)
}

func (s *Service) find(ctx context.Context, r request) (wire.Recording, error) {
	reserved, err := s.searches.Wait(ctx, 1)
	if err != nil {
		return wire.Recording{}, err
	}
	defer reserved.Release()

	found, err := recording.Find(ctx, s.instances(), r.source, r.period, time.Now())
	degrees := 0
	if row, isSet := s.cfg.Store.View().Ingestion(r.source); isSet {
		degrees = row.Rotate
	}
	recording.AssumeRotation(found.Segments, degrees)
	return found, err
}

func (s *Service) instances() (instances []recording.Instance) {
	for _, p := range s.cfg.Store.View().PersistentInstances() {
		in := recording.Instance{ID: p.ID, Store: s.cfg.Objects.Store(p.ID), Patience: waitLimit}
		if s.seemsDown(p) {
			in.Patience = downTimeout
			if p.Layout().IsBucket() {
				in.ProbeAbove = bodies.MaxInline // its database may answer without its files
			}
		}
		instances = append(instances, in)
	}
	return instances
}

// seemsDown also asks gossip, because the phase of an instance stays as it was when its node dies.
func (s *Service) seemsDown(p *wire.PersistentInstance) bool {
	node := p.Status.Node
	if p.Layout().Kind == wire.FilesOnNode {
		node = p.Bodies.Node
	}
	return p.Status.Phase != wire.PhaseReady || (node != "" && !s.cfg.Control.Alive(node))
}

// contextOf returns a context that ends with the request, its token or the server.
func (s *Service) contextOf(c *gin.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(c.Request.Context())
	stopping, revoked := context.AfterFunc(s.cfg.Stopping, cancel), context.AfterFunc(web.Revoked(c), cancel)
	return ctx, func() {
		stopping()
		revoked()
		cancel()
	}
}

// Ranges lists what is recorded of a source.
func (s *Service) Ranges(c *gin.Context) (web.Reply, error) {
	r, err := requestOf(c)
	segments, flagErr := web.ParseFlag(r.query, "segments")
	if err := web.FirstError(err, flagErr); err != nil {
		return web.Reply{}, err
	}
	ctx, cancel := s.contextOf(c)
	defer cancel()
	found, err := s.findAfterWait(ctx, c, r)
	if !segments {
		found.Segments = nil
	}
	return web.Reply{Body: found}, err
}
