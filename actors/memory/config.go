// Package memory is the actor that reconciles one cluster with the store. In each round
// it observes, plans and acts. The plan is a pure function of the observation, and the
// actor remembers nothing that it can observe.
package memory

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/framedb/framedb/actors/round"
	"github.com/framedb/framedb/actors/sweep"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/internal/memory/sentinel"
	"github.com/framedb/framedb/internal/routing/placement"
	"github.com/framedb/framedb/raftstore/state"
)

// Store is the part of the replicated store that a cluster's actor uses.
type Store interface {
	Propose(ctx context.Context, id wire.RequestID, cmd state.Command) (state.Result, error)
	View() *state.View
	Subscribe(index uint64, tables ...wire.Table) *state.Subscription
}

// Tags decides which cluster of the node serves a node tag.
type Tags interface {
	// Serves reports whether the cluster serves the tag.
	Serves(tag wire.NodeTag, cluster wire.ClusterName) bool
	// Point links the tag's socket to the cluster's member, unless another cluster now serves
	// the tag.
	Point(ctx context.Context, tag wire.NodeTag, cluster wire.ClusterName, member wire.FrameDBID) error
}

// Lease limits how long this node may act on its view of the store. All clusters of a node
// share one lease.
type Lease interface {
	// Hold keeps renewing the lease until release is called. The returned context ends with
	// ctx or when a renewal fails. After Hold returns, the store's View contains every write
	// acknowledged before the call.
	//
	// Errors: the store's, if it cannot confirm the lease; ctx.Err().
	Hold(ctx context.Context) (held context.Context, release func(), err error)
	// Stands reports whether the lease is valid now.
	Stands() bool
}

// Observer receives events for metrics. It must not block.
type Observer interface {
	// Round is called after each round.
	Round(elapsed time.Duration, err error)
	// Published is called after routing messages were sent.
	Published(n int)
}

// Config holds an actor's cluster and dependencies.
type Config struct {
	// Context cancels all jobs, and Jobs counts the running ones.
	Context context.Context
	Jobs    *sync.WaitGroup

	Cluster   wire.ClusterName
	Namespace string
	// Node is this node. The actor manages the cluster as long as Node is the owner in Epoch.
	// It does not start before Begin, by which time any former owner has certainly stopped.
	Node  wire.NodeName
	Epoch uint64
	Begin time.Time
	Lease Lease

	// SettleSocket is passed to the publisher as routing.Config.BeforeChanges.
	SettleSocket func(context.Context, wire.ClusterName)

	Store     Store
	Driver    deploy.Driver
	Sentinels *sentinel.Client
	Objects   sweep.Objects // nil: nothing is swept
	Counts    *Counts       // nil: reference counts are left alone
	Services  []NewService
	Tags      Tags
	Record    *Record
	Observer  Observer
	Logger    *slog.Logger
	Timing    Timing

	// Outages is set only by FrameDB's agent. Without it, no restart counts as planned.
	Outages *placement.Outages
}

// Timing holds the intervals and time limits of rounds.
type Timing struct {
	// Ready is the pause between rounds of a healthy cluster. A shorter one finds dead
	// processes sooner but queries Redis more often. Default 5 s, with up to 20% jitter.
	Ready time.Duration
	// Unready is the pause while something is wrong. Default 1 s.
	Unready time.Duration
	// Acted is the pause after a round that changed something. Default 200 ms. It doubles up
	// to Unready while rounds keep acting.
	Acted time.Duration
	// Round bounds one round. Default 2 min: a driver may have to start many
	// processes.
	Round time.Duration
	// Goodbye bounds how long a removal waits until writers have been sent their new routes.
	// Default 2 s.
	Goodbye time.Duration
	// Sweep is the pause between two sweeps of objects. Zero means sweep.DefaultEvery.
	Sweep time.Duration
}

// DefaultTiming returns the timing that agents use.
func DefaultTiming() Timing {
	return Timing{
		Ready: 5 * time.Second, Unready: time.Second, Acted: 200 * time.Millisecond,
		Round: 2 * time.Minute, Goodbye: 2 * time.Second,
	}
}

// Pauses returns the pauses between rounds.
func (t Timing) Pauses() round.Pauses {
	return round.Pauses{Ready: t.Ready, Unready: t.Unready, Acted: t.Acted}
}
