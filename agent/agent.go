// Package agent composes one FrameDB agent: configuration, and the order in
// which its parts start and stop.
//
// This package and those below it are not an API, and change freely. Programs import package client.
package agent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/framedb/framedb/actors"
	"github.com/framedb/framedb/actors/refcount"
	"github.com/framedb/framedb/agent/config"
	"github.com/framedb/framedb/agent/datadir"
	"github.com/framedb/framedb/agent/deletednodes"
	"github.com/framedb/framedb/agent/health"
	"github.com/framedb/framedb/agent/health/damage"
	"github.com/framedb/framedb/agent/health/diskspace"
	"github.com/framedb/framedb/agent/personal/launcher"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/cluster"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/deploy/kubernetes"
	"github.com/framedb/framedb/deploy/process"
	"github.com/framedb/framedb/deploy/sqlite"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/lib/certs"
	"github.com/framedb/framedb/internal/lib/clocks"
	"github.com/framedb/framedb/internal/lib/crashlog"
	"github.com/framedb/framedb/internal/lib/peerauth"
	"github.com/framedb/framedb/internal/memory/framecache"
	"github.com/framedb/framedb/internal/memory/redisdial"
	"github.com/framedb/framedb/internal/memory/sentinel"
	"github.com/framedb/framedb/internal/persistent/buckets"
	"github.com/framedb/framedb/internal/persistent/buckets/checks"
	"github.com/framedb/framedb/internal/persistent/copies"
	"github.com/framedb/framedb/internal/persistent/sqlitedb"
	"github.com/framedb/framedb/internal/routing/placement"
	"github.com/framedb/framedb/internal/routing/pool"
	"github.com/framedb/framedb/raftstore"
)

// agent is a running agent. Its parts start in the order listed in the start method and
// stop in reverse order. DESIGN.md gives the reasons.
type agent struct {
	cameraParts
	jobParts

	cfg       config.Config
	log       *slog.Logger
	metrics   *prometheus.Registry
	counters  *refcount.Counters
	crashes   *crashlog.Log
	outages   placement.Outages
	clocks    *clocks.Watch
	started   time.Time
	lifecycle lifecycle
	idleness  *launcher.Idleness // nil unless the agent is personal
	exit      context.CancelFunc // ends Run without an error

	dir         *datadir.Dir
	node        wire.NodeName
	secret      peerauth.Secret
	prover      *peerauth.Prover
	raftNetwork peerauth.Network
	password    string
	passwords   passwordFiles
	certs       *certs.Certs         // nil without TLS
	authority   *redisdial.Authority // nil without TLS
	redisTLS    *deploy.TLS          // nil without TLS
	tokens      *web.Tokens
	listeners   []net.Listener
	s3          net.Listener // nil without s3_listen
	store       *raftstore.Store
	gossip      *cluster.Cluster
	peers       *peers
	driver      deploy.Driver
	kube        *kubernetes.Driver // nil unless driver is the Kubernetes driver
	storage     deploy.StorageDriver
	inPod       *podDatabases   // nil unless driver is the Kubernetes driver
	processes   *process.Driver // is driver, or runs the databases of inPod
	rejoining   copies.Rejoining
	sentinels   *sentinel.Client
	buckets     *buckets.Service
	objects     *pool.Pool
	damaged     damage.Objects

	installation  *installation // nil unless the agent is one of a DaemonSet
	bucketMonitor *checks.Monitor
	sqlite        *sqlite.Driver // is storage, or the driver of inPod
	sqliteFiles   sqlitedb.Files

	space    *health.SpaceMonitor
	meter    *diskspace.Meter
	disks    *health.OtherDisks
	backups  *backups
	unsaved  *health.UnsavedResults
	ingest   ingestAdapter
	frames   *framecache.Server // nil without shared memory
	local    localReader
	missed   missedAgents
	actors   *actors.Actors
	health   health.Registry
	repairs  health.Repairs
	versions health.VersionCheck
	mover    *placement.Mover
	host     placement.Host
	ownNode  ownNode
	sweeper  *deletednodes.Sweeper // nil unless driver is the Kubernetes driver
	// hasPassword is false while password is only the derived one, and the deployment may have another.
	hasPassword atomic.Bool
	// keepsDataDir spares a temporary data directory, because the agent starts again in it.
	keepsDataDir bool
	// registered is true once the log is replayed and this node is in the store with its tags.
	// Until then the store is stale.
	registered atomic.Bool
	waiting    atomic.Pointer[string] // why the agent has not joined yet; nil if unknown
	hasLevel   chan struct{}          // closed once the log is replayed, and has this version's feature level
	failed     chan error             // receives the error of a part that stopped unexpectedly
}

// Run runs an agent until ctx ends or one of its parts fails, and returns when all parts
// have stopped. Once the agent serves requests, it calls onReady, if not nil, with the
// effective configuration.
//
// A startup error is a *wire.Error that names the configuration key and the remedy. The
// end of ctx is not an error.
func Run(ctx context.Context, cfg config.Config, log *slog.Logger, onReady func(config.Config)) error {
	if err := config.MakeTemporary(&cfg); err != nil {
		return err
	}

	// The parts take Redis' password when they are built, so an agent that has learned another builds them anew.
	for {
		err := runOnce(ctx, cfg, log, onReady)
		if !errors.Is(err, errOtherPassword) {
			return err
		}
		log.Info("has fetched the deployment's Redis password; starting again", "file", cfg.PasswordFile)
	}
}

// newAgent returns an agent that has started nothing. exit ends the context with which it will start.
func newAgent(cfg config.Config, log *slog.Logger, exit context.CancelFunc) (*agent, error) {
	a := &agent{
		cfg: cfg, log: log, started: time.Now(), exit: exit,
		metrics:   prometheus.NewRegistry(),
		peers:     newPeers(),
		lifecycle: lifecycle{log: log},
		failed:    make(chan error, 8),
		hasLevel:  make(chan struct{}),
	}
	a.idleness = newIdleness(a)
	a.metrics.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	var err error
	if a.counters, err = refcount.NewCounters(a.metrics); err == nil {
		a.crashes, err = crashlog.New(a.metrics)
	}
	return a, err
}

func runOnce(ctx context.Context, cfg config.Config, log *slog.Logger, onReady func(config.Config)) error {
	ctx, exit := context.WithCancel(ctx)
	defer exit()

	a, err := newAgent(cfg, log, exit)
	if err == nil {
		err = a.start(ctx)
	}
	if err == nil {
		if warning := config.TemporaryWarning(&a.cfg); warning != "" {
			log.Warn(warning, "data_dir", a.cfg.DataDir)
		}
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
	steps := []func(context.Context, *agent) error{
		openDataDir,
		openSecret,
		nameNode,
		openPassword,
		openClocks,
		openCerts,
		awaitOldAgents,
		openRedisTLS,
		openTokens,
		listen,
		listenS3,
		logUnsafeSettings,
		openDriver,
		openStore,
		recordDeployment,
		meterDisks,
		openBuckets,
		openObjects,
		openRecorder,
		watchSpace,
		watchCache,
		openBackups,
		watchOtherDisks,
		monitorBuckets,
		openFrameCache,
		openIngest,
		openLocalReader,
		openConsumers,
		openGossip,
		publishRoom,
		publishDiskFree,
		openMover,
		placeCameras,
		startActors,
		sweepDeletedNodes,
		watchAddresses,
		watchClocks,
		watchSizes,
		registerHealth,
		serve,
		notifySystemd,
		readOwnNode,
		register,
		followTraits,
		followLabel,
		exitWhenIdle,
	}
	for _, step := range steps {
		if err := step(ctx, a); err != nil {
			return err
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
	return nil
}

func openDataDir(_ context.Context, a *agent) error {
	dir, err := datadir.Open(a.cfg.DataDir)
	if err != nil {
		return err
	}
	a.dir = dir
	a.lifecycle.started("data directory", func(context.Context) error { return dir.Close(config.ExtraOf(&a.cfg).Temporary && !a.keepsDataDir) })
	return nil
}

func nameNode(_ context.Context, a *agent) (err error) {
	a.node, err = a.dir.NodeName(a.cfg.NodeName)
	return err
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

// startLoop runs f in the background. stop cancels the context of f, and waits until f has returned.
func (a *agent) startLoop(name string, f func(context.Context) error) (stop func(context.Context) error) {
	ctx, cancel := context.WithCancel(context.Background())
	done := a.background(name, func() error { return f(ctx) })
	return func(limit context.Context) error {
		cancel()
		return wait(limit, done)
	}
}

// runLoop starts a part that is only a loop, and cannot fail.
func (a *agent) runLoop(name string, f func(context.Context)) {
	a.lifecycle.started(name, a.startLoop(name, func(ctx context.Context) error {
		f(ctx)
		return nil
	}))
}

func wait(ctx context.Context, done <-chan struct{}) error {
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
