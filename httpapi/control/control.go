// Package control holds the operations on the store that several areas of the API share:
// proposals, waits and blocking queries, changes of clusters and persistent instances,
// questions to Sentinel, and requests to other agents.
package control

import (
	"context"
	"net/http"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/lib/catchup"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/memory/sentinel"
	"github.com/framedb/framedb/internal/persistent/buckets"
	"github.com/framedb/framedb/internal/persistent/copies"
	"github.com/framedb/framedb/internal/routing/placement"
	"github.com/framedb/framedb/internal/transfer/backup"
	"github.com/framedb/framedb/raftstore/state"
)

// Backups gives access to the agent's configured backup targets.
type Backups interface {
	// Targets describes the targets, without secrets.
	Targets() []wire.BackupTarget
	// Repository returns the repository of a target.
	//
	// Errors: ErrNotFound with Field "target"; the message lists the known targets.
	Repository(wire.BackupTargetName) (*backup.Repository, error)
}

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

// Synchronizer is the part of actors.Actors that the handlers use.
type Synchronizer interface {
	Synchronize(ctx context.Context, adopt bool) ([]wire.ClusterName, error)
	SynchronizeCluster(ctx context.Context, name wire.ClusterName) error
	// Failover promotes a member to master. If to is empty, any replica may be chosen.
	Failover(ctx context.Context, name wire.ClusterName, to wire.FrameDBID) error
	Degraded() []string
}

// Config configures a Service. Fields that httpapi.Config has too are described there.
type Config struct {
	Node         wire.NodeName
	Store        Store
	Sync         Synchronizer
	Specs        Specs
	CheckStorage func(old, spec *wire.StorageSpec) error
	Buckets      *buckets.Service // nil has no stores
	Sentinels    *sentinel.Client
	Backups      Backups
	Nodes        Nodes
	Consumers    Mover
	Groups       Subscriber
	Tokens       *web.Tokens
	IsPersonal   bool
	Members      func() []wire.Member
	Driver       string

	// CheckPodDatabase is that of httpapi.Config. It is nil outside Kubernetes.
	CheckPodDatabase func(node wire.NodeName, existing int) error
	// CopyNodes is that of httpapi.Config.
	CopyNodes func() copies.Nodes

	Unstored        func() []wire.WaitingSegments
	DiscardUnstored func(wire.RecordingOf) []wire.WaitingSegments

	Clusters *clusterpool.Pool
	Planner  *placement.Planner
	// Others sends requests to other agents.
	Others *http.Client
	// Stopping is canceled when the shutdown begins, which ends all waits.
	Stopping context.Context
}

// Mover is told about a source before it moves to another cluster.
type Mover interface {
	PrepareMove(ctx context.Context, source wire.SourceID, tag wire.NodeTag, to wire.ClusterName) error
}

// Subscriber is told about each command that was applied.
type Subscriber interface {
	// Committed returns when the consumer groups have the subscriptions that result from cmd.
	Committed(ctx context.Context, cmd state.Command, index uint64)
}

// Service runs the operations. It is safe for concurrent use.
type Service struct {
	cfg    Config
	leader *catchup.Limiter
}

// New returns a Service; it starts nothing.
func New(cfg Config) *Service {
	return &Service{
		cfg:    cfg,
		leader: catchup.New(func(ctx context.Context) error { return cfg.Store.CatchUp(ctx) }),
	}
}
