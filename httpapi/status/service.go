// Package status serves the routes that report how the deployment is doing: health, metrics,
// status, findings, activity and the caller's session.
package status

import (
	"context"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/activity"
	"github.com/framedb/framedb/httpapi/control"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/httpapi/web/traffic"
	"github.com/framedb/framedb/internal/memory/redisdial"
)

// Config configures a Service. Fields that httpapi.Config has too are described there.
type Config struct {
	Node           wire.NodeName
	Version        string
	Driver         string
	Socket         string
	SocketDir      string
	S3URL          string
	Stores         []string
	StartedAt      time.Time
	Password       string
	Authority      *redisdial.Authority
	OtherPasswords func() []string
	Store          control.Store
	Sync           control.Synchronizer
	Tokens         *web.Tokens
	Members        func() []wire.Member
	Findings       func() []wire.Finding
	Ready          func() error
	Gatherer       prometheus.Gatherer

	// IsPersonal says that commands reach this agent only with a flag.
	IsPersonal bool
	// Jobs returns the findings about the jobs that this agent coordinates. It may be nil.
	Jobs func() []wire.Finding
	// Senders returns the findings about refused senders, and Ingest the state of ingestion.
	Senders func() []wire.Finding
	Ingest  func(wire.SourceID) wire.IngestStatus
	// Uploads returns findings about the unfinished S3 uploads of a cluster with this memory limit.
	Uploads func(context.Context, wire.ClusterName, int64) []wire.Finding
	// Kubernetes is true if the agent runs there.
	Kubernetes bool
	Objects    Usage
	Control    *control.Service
	Activity   *activity.Cache
	Traffic    *traffic.Meter
	// Others sends requests to other agents.
	Others   *http.Client
	Stopping context.Context
}

// Service has the handlers, which the table of routes in package httpapi names.
type Service struct {
	cfg     Config
	rates   activity.Rates
	storage activity.StorageUses
	members activity.Members
}

// New returns a Service; it starts nothing.
func New(cfg Config) *Service {
	return &Service{cfg: cfg, members: activity.Members{Password: cfg.Password, Authority: cfg.Authority}}
}

// Usage estimates the bytes that a persistent instance uses.
type Usage interface {
	Usage(context.Context, wire.FrameDBID) (int64, error)
}
