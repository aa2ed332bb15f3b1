// Package persistent is the actor that reconciles one persistent instance with the store and
// runs its scheduled backups. Each round observes, plans and acts. The plan is a pure
// function of the observation.
package persistent

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/framedb/framedb/actors/memory"
	"github.com/framedb/framedb/actors/sweep"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/internal/persistent/buckets"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/raftstore/state"
)

// Store is the part of the replicated store that the actor uses.
type Store interface {
	Propose(ctx context.Context, id wire.RequestID, cmd state.Command) (state.Result, error)
	View() *state.View
}

// Database probes and initializes databases.
type Database interface {
	// Ask opens a new connection and returns the server's engine and version.
	//
	// Errors: ErrForbidden (wrong password), ErrUnavailable, ctx's error, or a descriptive
	// error from the server.
	Ask(ctx context.Context, at sqlstore.Server) (engine wire.Engine, version string, err error)
	// Prepare creates the database and its tables if they are missing.
	Prepare(ctx context.Context, at sqlstore.Server) error
}

// Backups backs up persistent instances. It must be safe for concurrent use.
type Backups interface {
	// Due reports whether the plan requires a backup now. last is the time of the last
	// complete backup, or zero. Due does not block.
	//
	// Errors: ErrInvalidArgument, with Field naming the invalid schedule or target.
	Due(id wire.FrameDBID, plan wire.BackupPlan, last, now time.Time) (bool, error)
	// Run makes one backup, unless another owner has already made it, and prunes old backups
	// according to the plan. Only ctx limits its duration. at is the start of the backup;
	// later writes may be missing from it. A name together with an error means that the backup
	// was made, but lacks damaged objects or pruning failed.
	Run(ctx context.Context, id wire.FrameDBID, plan wire.BackupPlan) (name string, at time.Time, err error)
}

// Config configures the actor of one persistent instance.
type Config struct {
	// Context cancels all jobs. Jobs tracks their goroutines.
	Context context.Context
	Jobs    *sync.WaitGroup

	ID wire.FrameDBID
	// The actor works while Node owns the instance in Epoch. It waits until Begin, by which
	// time any former owner has stopped.
	Node  wire.NodeName
	Epoch uint64
	Begin time.Time
	Lease memory.Lease
	// Password is the deployment's password, the default for instances without their own.
	Password string

	Store    Store
	Driver   deploy.StorageDriver
	Database Database
	Backups  Backups       // nil disables backups; an instance with a backup plan then reports an error
	Objects  sweep.Objects // nil: nothing is swept
	Record   *Record
	Observer memory.Observer
	Logger   *slog.Logger
	Timing   memory.Timing

	// Buckets is set only by FrameDB's agent. Without it, a bucket is treated as a plain instance.
	Buckets *buckets.Service
}
