package memory

import (
	"context"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/framedb/framedb/actors/task"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/crashlog"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/raftstore/state"
)

const (
	// servicePool is a service's number of connections to the master. Its loops are rarely
	// busy at the same time.
	servicePool = 4
	// serviceRetry is the pause after a service failed to start. Its predecessor may still
	// have the same metrics registered.
	serviceRetry = time.Second
)

// Service is further work on the data of one cluster. A child of the cluster's actor runs it.
// All fields are required.
type Service struct {
	// Part names that child, and its crashes.
	Part crashlog.Part
	// Run works until ctx ends. After an error or a panic it is called again.
	Run func(ctx context.Context, cluster *frames.Cluster) error
	// Events returns the letters that the service now needs in notify-keyspace-events, or "".
	// Each round calls it, also while Run runs.
	Events func(*state.View) string
}

// NewService returns a cluster's Service. It is called each time the cluster's actor starts.
type NewService func(wire.ClusterName) Service

// serviceActor works on the cluster's data over connections of its own, as the
// counter or for a Service. It works until this node loses the cluster or the
// cluster's removal begins.
type serviceActor struct {
	cfg Config
	// work runs until ctx ends. After an error it is called again.
	work func(ctx context.Context, cluster *frames.Cluster) error
	jobs *task.Jobs
}

// Receive never blocks: the work runs in a job.
func (s *serviceActor) Receive(c actor.Context) {
	s.jobs.Receive(c)
	if _, starts := c.Message().(*actor.Started); starts {
		s.jobs = task.Start(s.cfg.Context, c, s.cfg.Jobs)
		s.jobs.Go(s.run)
	}
}

func (s *serviceActor) run(ctx context.Context) {
	pool := clusterpool.New(frames.Config{
		Password: s.cfg.Driver.Password(), Sentinels: s.cfg.Sentinels, PoolSize: servicePool, Logger: s.cfg.Logger,
	}, nil)
	defer pool.Close()
	cluster := s.client(pool, s.cfg.Store.View())
	if cluster == nil {
		return
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	task.Run(ctx, func(ctx context.Context) {
		defer stop()
		s.followMembers(ctx, pool)
	}, func(ctx context.Context) {
		for pause := time.Until(s.cfg.Begin); retry.Sleep(ctx, pause); pause = serviceRetry {
			if err := s.work(ctx, cluster); err != nil && ctx.Err() == nil {
				s.cfg.Logger.Warn("a service of a cluster failed; retrying", "cluster", s.cfg.Cluster, "err", err)
			}
		}
	})
}

// followMembers passes changes of the members to the client until ctx ends or the cluster is
// being removed.
func (s *serviceActor) followMembers(ctx context.Context, pool *clusterpool.Pool) {
	for {
		view := s.cfg.Store.View()
		if s.client(pool, view) == nil || view.Changed(ctx) != nil {
			return
		}
	}
}

// client returns the cluster's client, or nil if the cluster is being removed.
func (s *serviceActor) client(pool *clusterpool.Pool, view *state.View) *frames.Cluster {
	if row, found := view.Cluster(s.cfg.Cluster); !found || row.Status.Phase == wire.PhaseRemoving {
		return nil
	}
	cluster, _ := pool.Get(view, s.cfg.Cluster) // the cluster exists, and the pool is open
	return cluster
}
