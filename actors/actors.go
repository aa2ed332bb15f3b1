// Package actors is the supervision tree of one agent: the node actor, one actor for each
// cluster or persistent instance that this node owns, and their children. Among them is the
// assigner, which chooses owners while this node is the Raft leader.
//
// This package and those below it are not an API, and change freely. Programs import package client.
package actors

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/framedb/framedb/actors/memory"
	"github.com/framedb/framedb/actors/memory/spread"
	"github.com/framedb/framedb/actors/persistent"
	"github.com/framedb/framedb/actors/persistent/member"
	"github.com/framedb/framedb/actors/sweep"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/internal/lib/crashlog"
	"github.com/framedb/framedb/internal/memory/redisdial"
	"github.com/framedb/framedb/internal/memory/sentinel"
	"github.com/framedb/framedb/internal/persistent/buckets"
	"github.com/framedb/framedb/internal/routing/placement"
	"github.com/framedb/framedb/raftstore/state"
)

// Store is the part of raftstore.Store that the actors use.
type Store interface {
	Propose(ctx context.Context, id wire.RequestID, cmd state.Command) (state.Result, error)
	View() *state.View
	Subscribe(index uint64, tables ...wire.Table) *state.Subscription
	// CatchUp returns once View contains everything that was acknowledged, by
	// any node, before CatchUp was called.
	CatchUp(ctx context.Context) error
}

// Config holds the dependencies of the actors. Of its function fields, only Answers may
// block.
type Config struct {
	Node      wire.NodeName
	Namespace string
	Store     Store
	Driver    deploy.Driver
	// Authority verifies the servers of clusters with TLS. It may be nil.
	Authority *redisdial.Authority
	// Network is needed for clusters across nodes that run as processes.
	Network Network

	// Storage manages persistent instances.
	Storage Storage
	// Objects sweeps unreachable objects. Nil disables sweeping.
	Objects sweep.Objects
	// Counts configures the maintenance of reference counts. Nil disables it.
	Counts *memory.Counts
	// Services run on each cluster that this node owns.
	Services []memory.NewService
	// Ingest returns the parent of the ingest actors; see intake.Intake.Actor. It may be nil.
	Ingest func(ctx context.Context, jobs *sync.WaitGroup) actor.Actor
	// Record is the job of the recorder actor. It runs until ctx ends, and may be nil.
	Record func(ctx context.Context)
	// Move is the job of the actor that moves placed sources. It runs until ctx ends, and may be nil.
	Move func(ctx context.Context)

	// Leader reports whether this node is the Raft leader, and the current term.
	Leader func() (leads bool, term uint64)
	// Alive returns the nodes that this agent considers alive, including its own.
	Alive func() map[wire.NodeName]bool
	// Answers probes all ports of a node that Alive omits, and reports whether its agent
	// responded. It is called before another node takes over that node's clusters and
	// persistent instances. It may be nil.
	Answers func(context.Context, *wire.Node) bool
	// MayTakeOver reports whether this leader may give a node's work to another; see
	// raftstore.Store.MayTakeOver. Nil means that it may.
	MayTakeOver func(from wire.NodeName) bool
	// Ownership holds the timing of takeovers. The zero value means DefaultOwnership.
	Ownership Ownership

	// Logger receives the log messages. Nil disables logging.
	Logger *slog.Logger
	// Registerer gets the metrics while Run runs; nil for none.
	Registerer prometheus.Registerer
	// Crashes records the crashes of actors; nil for none.
	Crashes *crashlog.Log
	// Timing holds the reconciliation intervals. The zero value means memory.DefaultTiming.
	Timing memory.Timing
	// Restarts is the policy for crashed actors. The zero value means DefaultRestarts.
	Restarts Restarts

	// Buckets has the files of buckets. It may be nil.
	Buckets *buckets.Service
	// Outages learns which restarts of this agent's clusters were planned. It may be nil.
	Outages *placement.Outages
	// Copies is nil if this agent runs no members of instances with three copies.
	Copies *member.Copies
}

// Storage holds the dependencies for managing persistent instances.
type Storage struct {
	// Driver deploys database servers. External handles instances on existing servers.
	Driver, External deploy.StorageDriver
	Database         persistent.Database
	// Backups is nil if backups are not configured.
	Backups persistent.Backups
	// InPod runs the databases of buckets in the agent's pod. It is nil outside Kubernetes.
	InPod deploy.StorageDriver
}

func (c *Config) storageDriver(row *wire.PersistentInstance) deploy.StorageDriver {
	switch {
	case row.External != nil:
		return c.Storage.External
	case row.InAgentPod() || row.Layout().HasCopies:
		return c.nodeStorageDriver()
	}
	return c.Storage.Driver
}

// nodeStorageDriver returns the driver of the databases on this node's disk.
func (c *Config) nodeStorageDriver() deploy.StorageDriver {
	if c.Storage.InPod != nil {
		return c.Storage.InPod
	}
	return c.Storage.Driver
}

// Actors is the running tree.
type Actors struct {
	cfg       Config
	log       *slog.Logger
	sentinels *sentinel.Client
	records   *records
	tags      *tags
	lease     *lease
	crashes   *crashes
	metrics   *metrics
	spread    spread.Config
	runner    *spread.Runner // nil if the driver runs no members for other nodes
	// jobs counts every goroutine that the tree started and that is not an
	// actor.
	jobs       sync.WaitGroup
	names      atomic.Int64   // a counter for unique actor names
	reconciles chan reconcile // requests to the node actor
	stopped    chan struct{}  // closed when Run has returned
}

// New builds the tree; Run starts it.
//
// Errors: ErrInvalidArgument (cfg.Ownership; Field is owner_grace).
func New(cfg Config) (*Actors, error) {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if cfg.Timing == (memory.Timing{}) {
		cfg.Timing = memory.DefaultTiming()
	}
	if cfg.Restarts == (Restarts{}) {
		cfg.Restarts = DefaultRestarts()
	}
	if cfg.Ownership == (Ownership{}) {
		cfg.Ownership = DefaultOwnership()
	}
	if err := cfg.Ownership.validate(); err != nil {
		return nil, err
	}
	a := &Actors{
		cfg:        cfg,
		log:        cfg.Logger,
		sentinels:  sentinel.New(sentinel.Config{Password: cfg.Driver.Password(), Authority: cfg.Authority, Logger: cfg.Logger}),
		records:    newRecords(cfg.Driver.Password()),
		tags:       newTags(cfg.Driver),
		lease:      newLease(cfg.Store.CatchUp, cfg.Ownership.Lease),
		crashes:    newCrashes(),
		reconciles: make(chan reconcile),
		stopped:    make(chan struct{}),
	}
	a.metrics = newMetrics(a.records, cfg.Store)
	a.hostMembers()
	return a, nil
}

// bindings reports which of this node's drivers are node-bound. All nodes use the same
// drivers.
func (a *Actors) bindings() bindings {
	return bindings{
		clusters: a.cfg.Driver.NodeBound(), storage: a.cfg.Storage.Driver.StorageNodeBound(),
		podDatabases: a.cfg.Storage.InPod != nil,
	}
}

// Run runs the tree until ctx ends and all actors have stopped. Redis keeps running. Call
// Run only once. It returns ctx's error, or another error if the tree could not start or
// an actor did not stop.
func (a *Actors) Run(ctx context.Context) error {
	defer close(a.stopped)
	defer a.sentinels.Close()
	unregister, err := a.metrics.register(a.cfg.Registerer)
	if err != nil {
		return fmt.Errorf("register the metrics of the actors: %w", err)
	}
	defer unregister()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	system := newSystem(a.log)
	defer system.Shutdown()
	supervisor := newSupervisor(a.cfg.Restarts, crashReporter{a, ctx}, a.log)
	loops := a.loops()
	node := system.Root.Spawn(actor.PropsFromProducer(
		func() actor.Actor { return newNode(ctx, a, supervisor, loops) },
		actor.WithSupervisor(supervisor), actor.WithGuardian(supervisor)))
	a.jobs.Go(func() { a.forward(ctx, system.Root, node) })

	<-ctx.Done()
	return errors.Join(ctx.Err(), a.stop(system, node, supervisor))
}

// stop stops the actors, children first, and waits for the jobs. Their context must have
// been canceled.
func (a *Actors) stop(system *actor.ActorSystem, node *actor.PID, supervisor *supervisor) error {
	supervisor.close()
	err := system.Root.StopFuture(node).Wait()
	a.jobs.Wait()
	a.records.close()
	if err != nil {
		return fmt.Errorf("stop the actors: %w", err)
	}
	return nil
}

// newSystem makes an actor system that logs to log.
func newSystem(log *slog.Logger) *actor.ActorSystem {
	return actor.NewActorSystem(
		actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return log.With("lib", "proto.actor") }),
		// The throttle keeps a goroutine for this long after a dead letter.
		actor.WithDeadLetterThrottleInterval(10*time.Millisecond),
	)
}
