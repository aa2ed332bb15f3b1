// Package httpapi serves FrameDB's REST API on TCP and on the agent's unix socket. The API
// consists of the v1 resources, events, metrics, the OpenAPI document, and endpoints that
// are compatible with the first version of FrameDB.
package httpapi

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/gin-gonic/gin"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/framedb/framedb/client/sentinel"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

// Connection limits. Bodies, large responses and event stream chunks have their own, much
// shorter deadlines.
const (
	readHeaderTimeout = 10 * time.Second
	// writeTimeout limits a whole request, in case the client does not read a small response.
	// It covers the longest wait, a proposal and a margin.
	writeTimeout   = maxWait + 5*time.Minute
	idleTimeout    = 2 * time.Minute
	maxHeaderBytes = 64 << 10
)

// Store is the part of raftstore.Store that the handlers use.
type Store interface {
	Propose(ctx context.Context, id wire.RequestID, cmd state.Command) (state.Result, error)
	View() *state.View
	Deployment() string
	Subscribe(index uint64, tables ...wire.Table) *state.Subscription
	// CatchUp waits until View contains all changes that any agent acknowledged before the
	// call.
	CatchUp(ctx context.Context) error
	// Staleness returns the time since the last contact with the leader.
	Staleness() time.Duration
}

// Raft provides the operator's Raft actions.
type Raft interface {
	RaftStatus() wire.RaftStatus
	// TransferLeadership makes a voter the leader. If to is empty, it picks the most
	// up-to-date one.
	TransferLeadership(ctx context.Context, to wire.NodeName) error
	// Forget removes a permanently lost agent from Raft.
	Forget(ctx context.Context, name wire.NodeName) error
}

// Synchronizer is the part of actors.Actors that the handlers use.
type Synchronizer interface {
	Synchronize(ctx context.Context, adopt bool) ([]wire.ClusterName, error)
	SynchronizeCluster(ctx context.Context, name wire.ClusterName) error
	// Failover promotes a member to master. If to is empty, any replica may be chosen.
	Failover(ctx context.Context, name wire.ClusterName, to wire.FrameDBID) error
	Degraded() []string
}

// Nodes gives access to the nodes, labels and pods that Kubernetes keeps outside the
// store.
type Nodes interface {
	// Nodes lists all nodes by name, also those without an agent.
	Nodes(ctx context.Context) ([]KubeNode, error)
	// LabelNode sets a node's tag, or removes it if tag is empty. The node's agent copies the
	// change into the store.
	LabelNode(ctx context.Context, name wire.NodeName, tag wire.NodeTag) (KubeNode, error)
	// PodsOn lists the members on a node by name, with their addresses.
	PodsOn(ctx context.Context, name wire.NodeName) ([]KubePod, error)
}

// KubeNode is a Kubernetes node. Tag is derived from Labels.
type KubeNode struct {
	Name              wire.NodeName
	Tag               wire.NodeTag
	Labels, Info      map[string]string
	Address, Hostname string
}

// KubePod is a member's pod.
type KubePod struct {
	Name wire.FrameDBID
	IP   string
}

// Config configures a Server. Fields are required unless noted otherwise.
type Config struct {
	Node      wire.NodeName
	Version   string
	Driver    string // name of the deploy driver
	Namespace string
	Socket    string // the agent's own unix socket path, for /v1/status
	SocketDir string
	StartedAt time.Time

	Store     Store
	Raft      Raft
	Sync      Synchronizer
	Specs     Specs // nil accepts every valid spec
	Sentinels *sentinel.Client
	Objects   Objects
	Backups   Backups // nil where there are no backup targets
	Ingest    Ingest  // nil disables ingestion
	Consumers Consumers
	Counters  Counters // nil for none
	Nodes     Nodes    // nil outside Kubernetes
	Password  string   // the Redis password, for /v1/credentials and the frames routes
	Tokens    *Tokens  // nil disables authentication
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
	// Ready returns why the agent cannot serve requests, or nil. Until its first success, all
	// routes except /healthz, /readyz, /metrics and /openapi.json return its error.
	Ready func() error
	// Dial connects to another agent's API, with TLS if configured. Nil means plain TCP.
	Dial func(ctx context.Context, addr string) (net.Conn, error)

	Logger *slog.Logger
	// MaxConnections limits the open connections of each listener; 0 means 8,192. In any case
	// a listener uses at most a quarter of RLIMIT_NOFILE, and event streams at most half of
	// its connections.
	MaxConnections int

	Gatherer   prometheus.Gatherer   // served at /metrics
	Registerer prometheus.Registerer // the handlers' own metrics
}

// Server serves the REST API on any number of listeners.
type Server struct {
	cfg     Config
	http    *http.Server
	metrics *metrics
	// wasReady is true once Ready returned nil.
	wasReady atomic.Bool
	// refusalLogged is when refused frames were last logged.
	refusalLogged atomic.Pointer[time.Time]
	paths         *dataPaths
	budget        *budget // bytes of frames in transit
	answers       *budget // bytes of large answers
	listings      *budget // lists of frames
	sweeps        *budget // sweeps of clusters
	streams       *budget // event streams

	transfers      *budget // bytes of memory for object transfers
	objectListings *budget // lists of objects
	backupWork     *budget // backups, restores and verifications
	ingestStreams  *budget // streams of frames

	progressEvery time.Duration // tests change it

	activities *activities // cached cluster activity
	rates      rates
	storage    storageUses
	pictures   pictures

	others *http.Client                // sends requests to other agents
	origin *http.CrossOriginProtection // used by checkBrowser
	// stopping is canceled when Shutdown begins, which ends streams and blocking requests.
	stopping context.Context
	stop     context.CancelFunc
}

// New builds the routes; it starts nothing. It fails when the metrics are
// registered already, or when AuditFile cannot be written.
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
	if cfg.Counters == nil {
		cfg.Counters = noCounters{}
	}
	s := &Server{
		cfg: cfg, metrics: m, paths: newDataPaths(cfg),
		budget: newBudget(maxFrameBytes), answers: newBudget(maxAnswerBytes), listings: newBudget(maxListings), sweeps: newBudget(maxSweeps),
		streams:   newBudget(min(maxStreams, int64(cfg.connections())/2)),
		transfers: newBudget(maxTransferMemory), objectListings: newBudget(maxObjectListings), backupWork: newBudget(maxBackupWork),
		progressEvery: progressEvery,
		ingestStreams: newBudget(min(maxIngestStreams, int64(cfg.connections())/2)),
		others: &http.Client{
			Transport:     &http.Transport{IdleConnTimeout: idleTimeout, DialContext: cfg.dialOther},
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }, // agents never redirect, and the token must not leak
		},
		origin: http.NewCrossOriginProtection(),
	}
	s.activities, s.pictures = newActivities(s), newPictures()
	s.stopping, s.stop = context.WithCancel(context.Background())
	s.http = &http.Server{
		Handler:           s.engine(),
		ReadHeaderTimeout: readHeaderTimeout,
		WriteTimeout:      writeTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    maxHeaderBytes,
		ConnContext:       withPeer,
		ErrorLog:          slog.NewLogLogger(cfg.Logger.Handler(), slog.LevelDebug),
	}
	return s, nil
}

func (cfg *Config) dialOther(ctx context.Context, network, addr string) (net.Conn, error) {
	if cfg.Dial != nil {
		return cfg.Dial(ctx, addr)
	}
	return new(net.Dialer).DialContext(ctx, network, addr)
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
	for _, r := range s.routes() {
		e.Handle(r.method, r.path, s.audited(r, s.serve(r)))
	}
	e.NoRoute(s.serve(route{role: anyone, path: "unknown", early: true, handle: s.noRoute}))
	e.NoMethod(s.serve(route{role: anyone, path: "unknown", early: true, handle: noMethod}))
	return e
}

// Handler returns the API's handler, so that tests need no listener.
func (s *Server) Handler() http.Handler { return s.http.Handler }

// Serve serves requests on l. It returns nil after Shutdown.
func (s *Server) Serve(l net.Listener) error {
	if err := s.http.Serve(bound(l, s.cfg.connections())); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// Shutdown ends event streams and blocking queries, then waits until the other requests
// finish or ctx ends.
func (s *Server) Shutdown(ctx context.Context) error {
	s.stop()
	err := s.http.Shutdown(ctx)
	if err != nil {
		s.http.Close()
	}
	s.paths.close()
	s.others.CloseIdleConnections()
	return err
}
