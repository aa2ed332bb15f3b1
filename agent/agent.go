// Package agent composes one FrameDB agent: configuration, and the order in
// which its parts start and stop.
package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/framedb/framedb/actors"
	"github.com/framedb/framedb/actors/framecache"
	"github.com/framedb/framedb/actors/groups"
	"github.com/framedb/framedb/actors/instance"
	"github.com/framedb/framedb/actors/recorder"
	"github.com/framedb/framedb/actors/refcount"
	"github.com/framedb/framedb/agent/internal/config"
	"github.com/framedb/framedb/agent/internal/damage"
	"github.com/framedb/framedb/agent/internal/datadir"
	"github.com/framedb/framedb/client/certs"
	"github.com/framedb/framedb/client/objects/pool"
	"github.com/framedb/framedb/client/redisdial"
	"github.com/framedb/framedb/client/sentinel"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/cluster"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/deploy/external"
	"github.com/framedb/framedb/deploy/kubernetes"
	"github.com/framedb/framedb/deploy/process"
	"github.com/framedb/framedb/httpapi"
	"github.com/framedb/framedb/internal/buckets"
	"github.com/framedb/framedb/internal/clocks"
	"github.com/framedb/framedb/internal/crashlog"
	"github.com/framedb/framedb/internal/demand"
	"github.com/framedb/framedb/internal/feature"
	"github.com/framedb/framedb/internal/placement"
	"github.com/framedb/framedb/raftstore"
)

// version is set by the linker. Otherwise it is the module version from go install.
var version string

func init() {
	if info, ok := debug.ReadBuildInfo(); ok && strings.HasPrefix(info.Main.Version, "v") {
		version = cmp.Or(version, info.Main.Version)
	}
	version = cmp.Or(version, "dev")
}

// Version returns the version of this build.
func Version() string { return version }

// agent is a running agent. Its parts start in the order listed in the start method and
// stop in reverse order. DESIGN.md gives the reasons.
type agent struct {
	cfg       Config
	log       *slog.Logger
	metrics   *prometheus.Registry
	counters  *refcount.Counters
	crashes   *crashlog.Log
	outages   placement.Outages
	clocks    *clocks.Watch
	started   time.Time
	lifecycle lifecycle
	demand    demand.Consumers // tells cameras what the consumers are doing

	dir       *datadir.Dir
	node      wire.NodeName
	password  string
	passwords passwordFiles
	certs     *certs.Certs         // nil without TLS
	authority *redisdial.Authority // nil without TLS
	redisTLS  *deploy.TLS          // nil without TLS
	tokens    *httpapi.Tokens      // nil without authentication
	listeners []net.Listener
	s3        net.Listener // nil without s3_listen
	store     *raftstore.Store
	gossip    *cluster.Cluster
	peers     *peers
	driver    deploy.Driver
	kube      *kubernetes.Driver // nil unless driver is the Kubernetes driver
	storage   deploy.StorageDriver
	sentinels *sentinel.Client
	buckets   *buckets.Service
	objects   *pool.Pool
	damaged   damage.Objects

	bucketMonitor *buckets.Monitor

	space     *spaceMonitor
	backups   *backups
	ingest    ingestAdapter
	frames    *framecache.Server // nil without shared memory
	local     localReader
	consumers *groups.Hub
	recorder  *recorder.Recorder
	actors    *actors.Actors
	mappings  mappingCheck
	mover     *placement.Mover
	host      placement.Host
	// registered is true once the log is replayed and this node is in the store with its tags.
	// Until then the store is stale.
	registered atomic.Bool
	waiting    atomic.Pointer[string] // why the agent has not joined yet; nil if unknown
	failed     chan error             // receives the error of a part that stopped unexpectedly

	// The pixels of local sources that came from other nodes, and that found no room here.
	fetched, spilled sourceMeter
}

// Run runs an agent until ctx ends or one of its parts fails, and returns when all parts
// have stopped. Once the agent serves requests, it calls onReady, if not nil, with the
// effective configuration.
//
// A startup error is a *wire.Error that names the configuration key and the remedy. The
// end of ctx is not an error.
func Run(ctx context.Context, cfg Config, log *slog.Logger, onReady func(Config)) error {
	if err := config.MakeTemporary(&cfg); err != nil {
		return err
	}
	a := &agent{
		cfg: cfg, log: log, started: time.Now(),
		metrics:   prometheus.NewRegistry(),
		peers:     newPeers(),
		lifecycle: lifecycle{log: log},
		failed:    make(chan error, 8),
	}
	a.metrics.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	var err error
	if a.counters, err = refcount.NewCounters(a.metrics); err == nil {
		a.crashes, err = crashlog.New(a.metrics)
	}
	if err == nil {
		err = a.start(ctx)
	}
	if err == nil {
		log.Info("ready", "node", a.node, "version", version, "listen", a.cfg.Listen, "socket", a.cfg.Socket, "took", time.Since(a.started).Round(time.Millisecond))
		if onReady != nil {
			onReady(a.cfg)
		}
		select {
		case <-ctx.Done():
			log.Info("stopping", "node", a.node)
		case err = <-a.failed:
		}
	}
	if ctx.Err() != nil && errors.Is(err, ctx.Err()) {
		err = nil // stopped during startup
	}
	return errors.Join(err, a.lifecycle.stop())
}

// start starts the agent's parts in order. Each part may use the parts started before it.
func (a *agent) start(ctx context.Context) error {
	steps := []func(context.Context) error{
		a.openDataDir,
		a.openClocks,
		a.openCerts,
		a.openRedisTLS,
		a.openTokens,
		a.listen,
		a.listenS3,
		a.logUnsafeSettings,
		a.openDriver,
		a.openStore,
		a.openBuckets,
		a.openObjects,
		a.openRecorder,
		a.watchSpace,
		a.watchCache,
		a.monitorBuckets,
		a.openBackups,
		a.openFrameCache,
		a.openIngest,
		a.openConsumers,
		a.openGossip,
		a.openMover,
		a.startActors,
		a.watchAddresses,
		a.watchClocks,
		a.registerHealthMetrics,
		a.serve,
		a.notifySystemd,
		a.register,
		a.registerMaxCameras,
		a.followLabel,
	}
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return err
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
	return nil
}

func (a *agent) openDataDir(context.Context) error {
	dir, err := datadir.Open(a.cfg.DataDir)
	if err != nil {
		return err
	}
	a.dir = dir
	a.lifecycle.started("data directory", func(context.Context) error { return dir.Close(config.ExtraOf(&a.cfg).Temporary) })
	if a.node, err = dir.NodeName(a.cfg.NodeName); err != nil {
		return err
	}
	if a.sharesPassword() {
		return nil // openKubernetes fetches the password
	}
	if a.password, err = dir.Password(a.cfg.PasswordFile); err != nil {
		return err
	}
	a.passwords.last, err = config.ReadPasswords(&a.cfg)
	return err
}

func (a *agent) openCerts(context.Context) error {
	if a.cfg.TLSCertFile == "" {
		return nil
	}
	var err error
	if a.certs, err = certs.Open(config.TLSFiles(&a.cfg), a.log); err != nil {
		return err
	}
	return a.metrics.Register(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "framedb_tls_certificate_expires_seconds", Help: "Expiry of the agent's certificate, as Unix time in seconds.",
	}, func() float64 { return float64(a.certs.Expires().Unix()) }))
}

func (a *agent) openTokens(context.Context) error {
	var err error
	if a.tokens, err = httpapi.OpenNarrowTokens(a.cfg.APITokensFile, a.cfg.NarrowTokensFile, a.log); a.tokens == nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := a.background("API tokens", func() error {
		a.tokens.Follow(ctx)
		return nil
	})
	a.lifecycle.started("API tokens", func(stop context.Context) error {
		cancel()
		return wait(stop, done)
	})
	return nil
}

// plainHTTP is the response to a plaintext request on a TLS listener.
const plainHTTP = "HTTP/1.1 400 Bad Request\r\nContent-Type: application/json\r\nConnection: close\r\n\r\n" +
	`{"success":false,"code":"invalid_argument","field":"addr","message":"this agent speaks TLS: use https://, and set FRAMEDB_CACERT to its CA file"}` + "\n"

// network returns the transport for connections between agents.
func (a *agent) network() certs.Network {
	return certs.Network{Certs: a.certs, Optional: a.cfg.TLSOptional}
}

// listen binds the addresses early, so that a second agent with the same addresses fails
// before it changes anything. Requests wait in the backlog until serve is called.
func (a *agent) listen(context.Context) error {
	network := a.network()
	network.Refusal = plainHTTP
	tcp, err := network.Listen(a.cfg.Listen)
	if err != nil {
		return wire.InField("listen", wire.Errorf(wire.CodeConflict,
			"%v: stop the program that listens there, or give another address (--listen)", err))
	}
	a.listeners = append(a.listeners, tcp)
	a.cfg.Listen = tcp.Addr().String()
	a.lifecycle.started("TCP listener", closer(tcp))
	unix, err := listenUnix(a.cfg.Socket)
	if err != nil {
		return wire.InField("socket", err)
	}
	a.listeners = append(a.listeners, unix)
	a.lifecycle.started("unix listener", closer(unix))
	return nil
}

// listenUnix listens on a unix socket. It creates the socket's directory, which Redis may
// share.
func listenUnix(path string) (net.Listener, error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return nil, wire.Errorf(wire.CodeInvalidArgument, "%v", err)
	}
	return httpapi.ListenUnix(path)
}

func closer(l net.Listener) func(context.Context) error {
	return func(context.Context) error {
		if err := l.Close(); !errors.Is(err, net.ErrClosed) {
			return err
		}
		return nil
	}
}

func (a *agent) openDriver(ctx context.Context) error {
	open := a.openProcesses
	if a.cfg.Driver == config.KubernetesDriver {
		open = a.openKubernetes
	}
	if err := open(ctx); err != nil {
		return err
	}
	a.sentinels = sentinel.New(sentinel.Config{Password: a.password, Authority: a.authority, Logger: a.log})
	a.lifecycle.started("Sentinel connections", func(context.Context) error { return a.sentinels.Close() })
	return nil
}

func (a *agent) openProcesses(context.Context) error {
	driver, err := process.New(process.Config{
		Dir: a.dir.Join(datadir.ProcessDir), SocketDir: a.cfg.SocketDir, Password: a.password, Node: a.node, Host: a.cfg.Advertise,
		RedisServer: a.cfg.RedisServer, RedisSentinel: a.cfg.RedisSentinel, Forwarder: config.ExtraOf(&a.cfg).Forwarder,
		BasePort: a.cfg.RedisPort, BaseSentinelPort: a.cfg.SentinelPort, AnyPort: a.cfg.RedisPort == 0,
		StorageDir: a.dir.Join(datadir.StorageDir), TiDBServer: a.cfg.TiDBServer, MariaDB: a.cfg.MariaDB, BaseStoragePort: a.cfg.StoragePort,
		Passwords: a.acceptedPasswords, TLS: a.redisTLS, StopOnClose: a.cfg.StopProcessesOnExit, Logger: a.log,
	})
	if err != nil {
		return err
	}
	a.driver, a.storage = driver, driver
	a.lifecycle.started("process driver", driver.Close)
	return nil
}

func (a *agent) openStore(context.Context) error {
	network := a.network()
	network.OnlyAgents = true
	store, err := raftstore.Open(raftstore.Config{
		Node: a.node, Dir: a.dir.Join(datadir.RaftDir), Bind: a.cfg.RaftBind, Label: a.cfg.GossipLabel,
		Advertise: announced(&a.cfg, a.cfg.RaftBind), Expect: a.cfg.Expect, MaxVoters: a.cfg.MaxVoters, Peers: a.peers, Namesakes: a.peers.namesakes, Network: &network,
		Tags: a.cfg.NodeTags, Logger: a.log, Registerer: a.metrics,
	})
	if err != nil {
		return err
	}
	a.store = store
	a.lifecycle.started("Raft store", func(context.Context) error { return store.Close() })
	return nil
}

func (a *agent) openGossip(context.Context) error {
	gossip, err := cluster.Open(cluster.Config{
		Node: a.node, Label: a.cfg.GossipLabel, KeyFile: a.cfg.GossipKeyFile, Encryption: cluster.Encryption(a.cfg.GossipEncryption), Join: a.cfg.Join,
		Bind: a.cfg.GossipBind, Advertise: announced(&a.cfg, a.cfg.GossipBind),
		Meta:   cluster.Meta{API: a.reachable(a.cfg.Listen), Raft: a.store.Addr(), Version: version, Fields: int(feature.Latest), Spec: wire.SpecVersion},
		Logger: a.log, Registerer: a.metrics,
	})
	if err != nil {
		return err
	}
	a.gossip = gossip
	a.peers.follow(gossip)
	a.lifecycle.started("gossip", func(ctx context.Context) error { return errors.Join(gossip.Leave(ctx), gossip.Close()) })
	return nil
}

// startActors runs the actors once the log is replayed. Until then the store shows
// outdated clusters.
func (a *agent) startActors(context.Context) error {
	var err error
	namespace := "" // only Kubernetes resolves the clusters' services
	if a.driver.Name() == "kubernetes" {
		namespace = a.cfg.Namespace
	}
	a.actors, err = actors.New(actors.Config{
		Node: a.node, Namespace: namespace, Store: a.store, Network: a.store, Driver: a.driver, Authority: a.authority,
		Storage: actors.Storage{Driver: a.storage, External: external.New(), Database: bucketDatabase{database{a.space}, a.buckets}, Backups: a.backups},
		Objects: sweeper{a.objects, a.clocks}, Counts: &instance.Counts{Registerer: a.metrics, Counters: a.counters, SumGroupMetrics: a.cfg.SumGroupMetrics}, Ingest: a.ingest.intake.Actor, Record: a.record, Move: a.mover.Run,
		Leader: a.isLeader, Alive: a.alive, Answers: a.responds,
		SpecVersions: specs{a}.Versions, MayTakeOver: a.store.MayTakeOver,
		AllKeepAddress:   func() bool { return a.features().Allows(feature.Address) },
		RestrictFailover: func() bool { return a.features().Allows(feature.FailoverUser) },
		Logger:           a.log, Registerer: a.metrics, Crashes: a.crashes, Timing: config.ExtraOf(&a.cfg).Timing,
	})
	if err != nil {
		return err
	}
	a.store.HandleCalls(a.host.Handler(a.actors.Handle))
	ctx, cancel := context.WithCancel(context.Background())
	done := a.background("actors", func() error {
		if a.store.WaitReady(ctx) != nil {
			return nil // shutting down
		}
		return a.actors.Run(placement.WithOutages(ctx, &a.outages))
	})
	a.lifecycle.started("actors", func(stop context.Context) error {
		cancel()
		return wait(stop, done)
	})
	return nil
}

// announced returns the address to advertise for a listener on bind, with port 0 in place
// of the listener's port. A standalone agent binds to loopback and advertises that.
func announced(c *Config, bind string) string {
	host, _, err := net.SplitHostPort(bind)
	if ip := net.ParseIP(host); err != nil || ip == nil || !ip.IsLoopback() {
		host = c.Advertise
	}
	return net.JoinHostPort(host, "0")
}

func (a *agent) isLeader() (bool, uint64) {
	raft := a.store.Status()
	return raft.IsLeader, raft.Term
}

// alive returns this node and the nodes that gossip or Raft sees as alive.
func (a *agent) alive() map[wire.NodeName]bool {
	alive := map[wire.NodeName]bool{a.node: true}
	for _, s := range a.store.RaftStatus().Servers {
		if s.Alive {
			alive[s.Name] = true
		}
	}
	return alive
}

func (a *agent) serve(context.Context) error {
	network := a.network()
	server, err := httpapi.New(httpapi.Config{
		Node: a.node, Version: version, Driver: a.driver.Name(), Namespace: a.cfg.Namespace,
		Socket: a.cfg.Socket, SocketDir: a.cfg.SocketDir, StartedAt: a.started,
		Store: a.store, Raft: a.store, Sync: a.actors, Sentinels: a.sentinels, Objects: buckets.Pool{Pool: a.objects, Service: a.buckets}, Backups: a.backups, Ingest: a.ingest, Consumers: a.consumers, Groups: a.consumers, Counters: a.counters, Nodes: a.nodes(), Password: a.password, Tokens: a.tokens,
		Unstored: a.recorder.Unstored, DiscardUnstored: a.recorder.Discard,
		Members: a.members, Findings: a.findings, GiveUpNode: a.actors.GiveUpNode, AuditFile: a.cfg.AuditFile, Ready: a.ready, Dial: network.Dial, PageHosts: a.cfg.PageHosts, FFmpeg: a.cfg.FFmpeg,
		S3URL: a.s3URL(), S3Domains: a.cfg.S3Domains, S3Origins: a.cfg.S3CORSOrigins,
		OtherPasswords: func() []string { return a.acceptedPasswords().Admin },
		Logger:         a.log, Gatherer: a.metrics, Registerer: a.metrics, Specs: specs{a}, CheckStorage: specs{a}.checkStorage,
		Features: a.features(), ReadLocal: a.local.read, Offer: a.offerFrame,
	})
	if err != nil {
		return err
	}
	a.lifecycle.started("REST API", server.Shutdown)
	for _, l := range a.listeners {
		a.background("REST API", func() error { return server.Serve(l) })
	}
	if a.s3 != nil {
		a.background("S3 endpoint", func() error { return server.ServeS3(a.s3) })
	}
	return nil
}

// background runs f in a goroutine. An error from f stops the agent.
func (a *agent) background(name string, f func() error) <-chan struct{} {
	done := make(chan struct{})
	go func() {
		defer close(done)
		if err := f(); err != nil {
			a.failed <- fmt.Errorf("%s: %w", name, err)
		}
	}()
	return done
}

func wait(ctx context.Context, done <-chan struct{}) error {
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// reachable returns the address of a listener for other machines. It replaces a wildcard host by the
// advertised one.
func (a *agent) reachable(listen string) string {
	host, port, err := net.SplitHostPort(listen)
	if ip := net.ParseIP(host); err != nil || host != "" && (ip == nil || !ip.IsUnspecified()) {
		return listen
	}
	return net.JoinHostPort(a.cfg.Advertise, port)
}

// laterProblem is a problem of an agent that has been ready. The API keeps serving then, even if no
// request has seen the agent ready.
type laterProblem struct{ error }

func (p laterProblem) Unwrap() error { return p.error }
func (laterProblem) WasReady()       {}

func (a *agent) ready() error {
	if err := a.store.Problem(); err != nil && a.registered.Load() {
		return laterProblem{err}
	} else if err != nil {
		return err
	}
	if !a.registered.Load() {
		e := wire.Errorf(wire.CodeUnavailable, "the agent is starting")
		if reason := a.waiting.Load(); reason != nil {
			e.Message += ": " + *reason
		}
		e.RetryAfter = time.Second
		return e
	}
	return nil
}
