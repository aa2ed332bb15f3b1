package instance

import (
	"context"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/framedb/framedb/actors/groups"
	"github.com/framedb/framedb/actors/refcount"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/clusterpool"
	"github.com/framedb/framedb/internal/retry"
	"github.com/framedb/framedb/raftstore/state"
)

// refcountPool is the service's number of connections to the master. Its six loops are
// rarely busy at the same time.
const refcountPool = 4

// Counts configures the reference count service of owned clusters.
type Counts struct {
	// Timing is refcount.DefaultTiming when zero.
	Timing refcount.Timing
	Sweep  frames.SweepConfig
	// Registerer receives each cluster's metrics, labeled with the cluster's name. It may be
	// nil.
	Registerer prometheus.Registerer
	Counters   *refcount.Counters // see refcount.Config
}

// refcountRetry is the pause after the service failed to start. Its predecessor may still
// have the same metrics registered.
const refcountRetry = time.Second

// counter is the actor that maintains a cluster's reference counts. It works until this
// node loses the cluster or the cluster's removal begins.
type counter struct {
	cfg     Config
	cancel  context.CancelFunc
	grouped groups.SourceTracker
}

func newCounter(cfg Config) *counter { return &counter{cfg: cfg} }

// Receive never blocks: the service runs in a job.
func (s *counter) Receive(c actor.Context) {
	switch c.Message().(type) {
	case *actor.Started:
		var ctx context.Context
		ctx, s.cancel = context.WithCancel(s.cfg.Context)
		s.cfg.Jobs.Go(func() { s.keep(ctx) })
	case *actor.Stopping, *actor.Restarting:
		s.cancel()
	}
}

func (s *counter) keep(ctx context.Context) {
	for pause := time.Until(s.cfg.Begin); retry.Sleep(ctx, pause); pause = refcountRetry {
		err := s.run(ctx)
		if err == nil {
			return
		}
		s.cfg.Logger.Warn("the reference count service failed; retrying", "cluster", s.cfg.Cluster, "err", err)
	}
}

// run runs the reference count service. It returns nil when ctx ends or the cluster is
// being removed.
func (s *counter) run(ctx context.Context) error {
	view := s.cfg.Store.View()
	if s.removing(view) {
		return nil
	}
	pool := clusterpool.New(frames.Config{
		Password: s.cfg.Driver.Password(), Sentinels: s.cfg.Sentinels, PoolSize: refcountPool, Logger: s.cfg.Logger,
	}, nil)
	defer pool.Close()
	cluster, err := pool.Get(view, s.cfg.Cluster)
	if err != nil {
		return err
	}
	var following sync.WaitGroup
	defer following.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	following.Go(func() {
		defer stop()
		s.follow(ctx, pool)
	})
	keeper := groups.Keeper{Cluster: cluster, Sources: func() groups.Sources { return s.grouped.Read(s.cfg.Store.View(), s.cfg.Cluster) }, Logger: s.cfg.Logger, Registerer: s.cfg.Counts.Registerer}
	following.Go(func() { keeper.Run(ctx) })
	rules := ruleBook{cluster: s.cfg.Cluster}
	err = refcount.New(refcount.Config{
		Cluster: s.cfg.Cluster, Frames: cluster, Sweeper: frames.NewSweeper(cluster, s.cfg.Counts.Sweep),
		Sources: func() map[wire.SourceID]frames.SourceRule { return rules.read(s.cfg.Store.View()) },
		Timing:  s.cfg.Counts.Timing, Logger: s.cfg.Logger, Registerer: s.cfg.Counts.Registerer, Counters: s.cfg.Counts.Counters,
	}).Run(ctx)
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// follow passes changes of the members to cluster until ctx ends or the cluster is being
// removed.
func (s *counter) follow(ctx context.Context, pool *clusterpool.Pool) {
	for {
		view := s.cfg.Store.View()
		if s.removing(view) {
			return
		}
		if _, err := pool.Get(view, s.cfg.Cluster); err != nil {
			return
		}
		if view.Changed(ctx) != nil {
			return
		}
	}
}

func (s *counter) removing(view *state.View) bool {
	row, found := view.Cluster(s.cfg.Cluster)
	return !found || row.Status.Phase == wire.PhaseRemoving
}
