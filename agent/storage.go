package agent

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/framedb/framedb/actors/persistent"
	"github.com/framedb/framedb/actors/persistent/addresses"
	"github.com/framedb/framedb/actors/sweep"
	"github.com/framedb/framedb/agent/health"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/catchup"
	"github.com/framedb/framedb/internal/lib/clocks"
	"github.com/framedb/framedb/internal/persistent/buckets"
	"github.com/framedb/framedb/internal/persistent/expiry"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/routing/pool"
	"github.com/framedb/framedb/raftstore/state"
)

// database implements persistent.Database with sqlstore, which keeps SQL out of the agent.
type database struct {
	space           *health.SpaceMonitor
	*health.Repairs // the owners of buckets look for its method
}

var _ persistent.Database = database{}

func (database) Ask(ctx context.Context, at sqlstore.Server) (wire.Engine, string, error) {
	info, err := at.Ask(ctx)
	return info.Engine, info.Version, err
}

// Prepare also limits a local database, so that not even its first puts can fill the disk.
func (d database) Prepare(ctx context.Context, at sqlstore.Server) error {
	if at.Socket == "" {
		return at.Prepare(ctx)
	}
	b, err := sqlstore.OpenServer(ctx, at, sqlstore.Config{PoolSize: 1})
	if err != nil {
		return err
	}
	defer b.Close()
	disk, err := d.space.Disk(d.space.Dir)
	if err == nil {
		_, err = b.SetRoom(ctx, disk)
	}
	if err != nil {
		d.space.Log.Warn("a new database is not limited by storage_min_free yet", "err", err)
	}
	return nil
}

// sweeper implements sweep.Objects with the pool's stores.
type sweeper struct {
	pool   *pool.Pool
	clocks *clocks.Watch
	isIdle func(wire.FrameDBID) bool
	rules  *expiry.Sweeper
	fences buckets.Fences
	view   func() *state.View
}

func newSweeper(a *agent) sweeper {
	rules := expiry.Config{
		View: a.store.View, CatchUp: catchup.New(a.store.CatchUp).Try, Catalogs: a.objects.WithCatalog,
		Logger: a.log,
		Trusts: func(id wire.FrameDBID, now time.Time) bool { return a.clocks.TrustsDatabase(string(id), now) },
	}
	addJobsToExpiry(&rules)

	fences := buckets.Fences{Catalogs: a.objects.WithCatalog, Propose: a.store.Propose}
	return sweeper{pool: a.objects, clocks: a.clocks, isIdle: a.isIdle, rules: expiry.NewSweeper(rules), fences: fences, view: a.store.View}
}

var (
	_ sweep.Objects      = sweeper{}
	_ sweep.QuickObjects = sweeper{}
)

func (s sweeper) Sweep(ctx context.Context, id wire.FrameDBID) (objects.Swept, error) {
	return s.sweep(ctx, id, objects.DefaultSweepAges())
}

func (s sweeper) SweepQuickly(ctx context.Context, id wire.FrameDBID) (objects.Swept, error) {
	if s.isIdle(id) {
		return objects.Swept{}, s.rules.Sweep(ctx, id)
	}

	ages := objects.DefaultSweepAges()
	ages.Quick = true
	return s.sweep(ctx, id, ages)
}

func (s sweeper) sweep(ctx context.Context, id wire.FrameDBID, ages objects.SweepAges) (objects.Swept, error) {
	trusts := func(now time.Time) bool { return s.clocks.TrustsDatabase(string(id), now) }
	ages.Limit = &objects.SweepLimit{Trusts: trusts}
	swept, err := s.pool.Store(id).Sweep(ctx, ages)

	if row, found := s.view().Persistent(id); found && row.Layout().IsBucket() && !errors.Is(err, wire.ErrUnavailable) {
		err = cmp.Or(err, s.fences.LiftLeftover(ctx, id))
	}

	// A body that cannot be deleted must not stop the rules.
	return swept, errors.Join(err, s.rules.Sweep(ctx, id))
}

// watchAddresses chooses the active addresses of external databases, once the log is replayed.
func watchAddresses(_ context.Context, a *agent) error {
	watcher := &addresses.Watcher{
		Node: a.node, Store: a.store, Password: a.driver.Password(), Logger: a.log,
		IsLeader: func() bool { return a.store.Status().IsLeader },
		IsAlive:  func(node wire.NodeName) bool { return a.alive()[node] },
	}

	a.runLoop("database addresses", func(ctx context.Context) {
		if a.store.WaitReady(ctx) == nil {
			watcher.Run(ctx)
		}
	})

	return nil
}
