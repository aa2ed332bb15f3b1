// Package web holds what every handler of the API uses: routes and replies, errors,
// parameters, JSON bodies, budgets and deadlines, tokens, the audit log and metrics.
package web

import (
	"context"
	"log/slog"
	"net/http"
	"sync/atomic"

	"github.com/gin-gonic/gin"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web/traffic"
	"github.com/framedb/framedb/internal/lib/personal"
)

// Config configures a Server. Fields that httpapi.Config has too are described there.
type Config struct {
	Node       wire.NodeName
	Tokens     *Tokens
	PageHosts  []string
	AuditFile  string
	Advice     personal.Advice
	Members    func() []wire.Member
	Ready      func() error
	Logger     *slog.Logger
	Registerer prometheus.Registerer

	// Deployment returns the ID of the agent's deployment, or "" if it is not known yet.
	Deployment func() string
	// Freshen runs before each handler that is not early. It may wait for the store.
	Freshen func(*gin.Context, Route) error
	// Traffic counts the requests for objects.
	Traffic *traffic.Meter
	// Answers holds MaxAnswerBytes.
	Answers *Budget
	// MaxStreams bounds the responses that have no end.
	MaxStreams int64
	// Stopping is canceled when the shutdown begins.
	Stopping context.Context
}

// Server does for each request what is the same for all routes.
type Server struct {
	cfg     Config
	metrics *metrics
	streams *Budget
	origin  *http.CrossOriginProtection
	// wasReady is true once Ready returned nil.
	wasReady atomic.Bool
}

// New fails when the metrics are registered already, or when AuditFile cannot be written.
func New(cfg Config) (*Server, error) {
	if cfg.AuditFile != "" {
		if err := appendAudit(cfg.AuditFile, nil); err != nil {
			return nil, wire.InField("audit_file", wire.Errorf(wire.CodeInvalidArgument, "%v: give a file that the agent may write to", err))
		}
	}
	m, err := newMetrics(cfg.Registerer)
	if err != nil {
		return nil, err
	}
	return &Server{cfg: cfg, metrics: m, streams: NewBudget(cfg.MaxStreams), origin: http.NewCrossOriginProtection()}, nil
}
