// Package httpapi serves FrameDB's REST API on TCP and on the agent's unix socket. The API
// consists of the v1 resources, events, metrics, the OpenAPI document, and endpoints that
// are compatible with the first version of FrameDB.
//
// This package and those below it are not an API, and change freely. Programs import package client.
package httpapi

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/gin-gonic/gin"
	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/configapi"
	"github.com/framedb/framedb/httpapi/control"
	"github.com/framedb/framedb/httpapi/frameapi"
	"github.com/framedb/framedb/httpapi/ingestapi"
	"github.com/framedb/framedb/httpapi/objectapi"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/lib/deadpeer"
	"github.com/framedb/framedb/internal/lib/peerauth"
	"github.com/framedb/framedb/internal/memory/sentinel"
	"github.com/framedb/framedb/internal/persistent/buckets"
	"github.com/framedb/framedb/internal/persistent/copies"
	"github.com/framedb/framedb/internal/routing/placement"
)

// Connection limits. Bodies, large responses and event stream chunks have their own, much
// shorter deadlines.
const (
	readHeaderTimeout = 10 * time.Second
	idleTimeout       = 2 * time.Minute
	maxHeaderBytes    = 64 << 10
)

// Config configures a Server. Fields are required unless noted otherwise.
type Config struct {
	Node      wire.NodeName
	Version   string
	Driver    string // name of the deploy driver
	Namespace string
	Socket    string // the agent's own unix socket path, for /v1/status
	SocketDir string
	StartedAt time.Time

	// CheckStorage refuses a spec of a persistent instance that the driver cannot deploy. old is
	// nil for a new instance. A nil function accepts every valid spec.
	CheckStorage func(old, spec *wire.StorageSpec) error

	Store     control.Store
	Raft      configapi.Raft
	Sync      control.Synchronizer
	Specs     control.Specs // nil accepts every valid spec
	Sentinels *sentinel.Client
	Objects   objectapi.Objects
	Backups   control.Backups   // nil where there are no backup targets
	Ingest    ingestapi.Ingest  // nil disables ingestion
	Counters  frameapi.Counters // nil for none
	Nodes     control.Nodes     // nil outside Kubernetes
	Password  string            // the Redis password, for /v1/credentials and the frames routes
	Tokens    *web.Tokens       // nil makes each caller without a token an admin
	// S3URL is where the listener of ServeS3 is reached; empty for none.
	S3URL string
	// S3Domains are host names of the S3 endpoint. In BUCKET.DOMAIN, the first label is the bucket. Optional.
	S3Domains []string
	// S3Origins are the web origins whose pages may use the S3 endpoint, or "*". Optional.
	S3Origins []string
	// PageHosts are further host names under which browsers may use the agent. Optional.
	PageHosts []string
	// Members returns the agents currently known to gossip and Raft.
	Members func() []wire.Member
	// AuditFile is the path of the audit log; empty for none.
	AuditFile string
	// OtherPasswords returns the passwords that Redis also accepts during a rotation. It may be nil.
	OtherPasswords func() []string
	// Findings returns the problems that only this agent can see; it may be nil.
	Findings func() []wire.Finding
	// Unstored returns the segments of recordings that wait on this node's disk, and DiscardUnstored
	// gives up those of one recording. They may be nil.
	Unstored        func() []wire.WaitingSegments
	DiscardUnstored func(wire.RecordingOf) []wire.WaitingSegments
	// GiveUpNode moves the clusters that wait for a lost node, before that is removed. It calls
	// clearing before it changes anything. It may be nil.
	GiveUpNode func(ctx context.Context, name wire.NodeName, clearing placement.Clearing) error
	// Ready returns why the agent cannot serve requests, or nil. Until its first success, all
	// routes except /healthz, /readyz, /metrics and /openapi.json return its error.
	Ready func() error
	// ReadLocal returns the data of a local source's key from the node that keeps it under a
	// descriptor's ID. Nil means that there are no local sources.
	ReadLocal func(ctx context.Context, holder wire.NodeName, id, key string) (data []byte, release func(), err error)
	// Offer shows shared memory a frame that is written through this agent. The caller stores the
	// returned pairs, and commits with the write's mark, or with 0 if it failed. Nil shares nothing.
	Offer func(cluster wire.ClusterName, frame []frames.Pair, format string) (store []frames.Pair, commit func(mark int64))
	// Dial connects to another agent's API, with TLS if configured. Nil means plain TCP.
	Dial func(ctx context.Context, addr string) (net.Conn, error)

	Logger *slog.Logger
	// MaxConnections limits the open connections of each listener; 0 means 8,192. In any case
	// a listener uses at most a quarter of RLIMIT_NOFILE, and event streams at most half of
	// its connections.
	MaxConnections int

	Gatherer   prometheus.Gatherer   // served at /metrics
	Registerer prometheus.Registerer // the handlers' own metrics

	CamerasConfig
	JobsConfig

	// The remaining fields are optional.

	// Prover identifies the agents to each other. Without it, nobody counts as an agent.
	Prover  *peerauth.Prover
	Buckets *buckets.Service
	// CheckPodDatabase is set on Kubernetes. It refuses another database in the pod of a node's
	// agent, which has that many already.
	CheckPodDatabase func(node wire.NodeName, existing int) error
	// CopyNodes returns the nodes for the members of instances with three copies.
	CopyNodes func() copies.Nodes
	// ActivityTimeout limits the query for the activity of a cluster. 0 means the default. Tests set it.
	ActivityTimeout time.Duration
	// IsPersonal is true for a user's own agent, which shows other users not even its metrics.
	IsPersonal bool
	// Connected is called for each new connection to the API, and its result when that is closed.
	Connected func() (closed func())
}

// Server serves the REST API on any number of listeners.
type Server struct {
	cfg  Config
	http *http.Server
	s3   *http.Server
	sharedDeps
	areas
}

// New builds the routes; it starts nothing. It fails when the metrics are
// registered already, or when AuditFile cannot be written.
func New(cfg Config) (*Server, error) {
	s := &Server{cfg: cfg}
	var err error
	if cfg.Tokens == nil {
		if s.cfg.Tokens, err = web.OpenTokens(web.Policy{Anonymous: web.Admin}, cfg.Logger); err != nil {
			return nil, err
		}
	}
	if s.sharedDeps, err = newSharedDeps(&s.cfg); err != nil {
		return nil, err
	}
	s.areas = newAreas(&s.cfg, &s.sharedDeps)
	if err := s.ingest.RegisterMetrics(cfg.Registerer); err != nil {
		return nil, err
	}
	if err := s.jobs.RegisterMetrics(cfg.Registerer); err != nil {
		return nil, err
	}
	if err := s.status.RegisterMetrics(cfg.Registerer); err != nil {
		return nil, err
	}
	if err := cfg.Registerer.Register(s.traffic); err != nil {
		return nil, err
	}
	s.http = cfg.newHTTPServer(cfg.Prover.Admit(s.engine()))
	s.s3 = cfg.newHTTPServer(s.buckets)
	return s, nil
}

func (cfg *Config) newHTTPServer(h http.Handler) *http.Server {
	server := &http.Server{
		Handler:           h,
		ReadHeaderTimeout: readHeaderTimeout,
		WriteTimeout:      web.WriteTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    maxHeaderBytes,
		ConnContext:       web.WithConn,
		ErrorLog:          slog.NewLogLogger(cfg.Logger.Handler(), slog.LevelDebug),
	}
	closeUnusedConnsOnShutdown(server)
	return server
}

// vanishedAfter is how long the machine of another agent may answer nothing. With the interval of
// the check, a request to it ends within 20 s.
const vanishedAfter = 18 * time.Second

func (cfg *Config) dialOther(ctx context.Context, network, addr string) (conn net.Conn, err error) {
	ctx, cancel := context.WithTimeout(ctx, vanishedAfter)
	defer cancel()

	if cfg.Dial != nil {
		conn, err = cfg.Dial(ctx, addr)
	} else {
		conn, err = new(net.Dialer).DialContext(ctx, network, addr)
	}
	if err == nil {
		deadpeer.Watch(conn, vanishedAfter)
	}
	return conn, err
}

// engine returns a gin router with the API's routes and no default middleware.
func (s *Server) engine() *gin.Engine {
	gin.SetMode(gin.ReleaseMode)
	e := gin.New()
	e.RedirectTrailingSlash = false
	e.HandleMethodNotAllowed = true
	e.UseRawPath = true // a name with %2F is rejected instead of being routed elsewhere
	if err := e.SetTrustedProxies(nil); err != nil {
		panic(err) // nil is always allowed
	}
	if s.cfg.IsPersonal {
		e.Use(web.NoteCaller)
	}
	for _, r := range s.routes() {
		e.Handle(r.Method, r.Path, s.web.Audited(r, s.web.Serve(r)))
	}
	e.NoRoute(s.web.Serve(web.Route{Role: web.Anyone, Path: "unknown", Early: true, Handle: s.noRoute}))
	e.NoMethod(s.web.Serve(web.Route{Role: web.Anyone, Path: "unknown", Early: true, Handle: noMethod}))
	return e
}

// Handler returns the API's handler, so that tests need no listener.
func (s *Server) Handler() http.Handler { return s.http.Handler }

// Serve serves requests on l. It returns nil after Shutdown.
func (s *Server) Serve(l net.Listener) error {
	limited := limitConnections(l, s.cfg.connections())
	limited.connected = s.cfg.Connected
	return serve(s.http, limited)
}

// ServeS3 serves the S3 API on l, with half the connections of another listener. It returns
// nil after Shutdown.
func (s *Server) ServeS3(l net.Listener) error {
	return serve(s.s3, limitConnections(l, max(s.cfg.connections()/2, 1)))
}

func serve(server *http.Server, l net.Listener) error {
	if err := server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// Shutdown ends event streams and blocking queries, then waits until the other requests
// finish or ctx ends.
func (s *Server) Shutdown(ctx context.Context) error {
	s.stop()
	var servers errgroup.Group
	for _, server := range []*http.Server{s.http, s.s3} {
		servers.Go(func() error {
			defer server.Close() // ends the requests that outlast ctx
			return server.Shutdown(ctx)
		})
	}
	servers.Go(func() error { return s.objects.Shutdown(ctx) })
	err := servers.Wait()
	s.jobs.Close()
	s.clusters.Close()
	s.peerClient.CloseIdleConnections()
	return err
}

// Limits on the work in progress for all clients together. Higher limits serve more
// clients at once, but take memory and processor time from the node's Redis.
const (
	// maxFrameBytes limits the frames being uploaded or downloaded.
	maxFrameBytes = 4 * wire.MaxFrame
	// maxListings limits concurrent frame listings. Each scans all keys of a cluster, on the
	// Redis thread that also serves readers and writers.
	maxListings = 2
	// maxStreams bounds the event streams.
	maxStreams = 4096
)
