package agent

import (
	"context"

	"github.com/framedb/framedb/actors/storage"
	"github.com/framedb/framedb/actors/sweep"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/objects/pool"
	"github.com/framedb/framedb/client/objects/sqlstore"
	"github.com/framedb/framedb/client/wire"
)

// database implements storage.Database with sqlstore, which keeps SQL out of the agent.
type database struct{}

var _ storage.Database = database{}

func (database) Ask(ctx context.Context, at sqlstore.Server) (wire.Engine, string, error) {
	about, err := at.Ask(ctx)
	return about.Engine, about.Version, err
}

func (database) Prepare(ctx context.Context, at sqlstore.Server) error { return at.Prepare(ctx) }

// sweeper implements sweep.Objects with the pool's stores.
type sweeper struct{ pool *pool.Pool }

var _ sweep.Objects = sweeper{}

func (s sweeper) Sweep(ctx context.Context, id wire.FrameDBID) (objects.Swept, error) {
	return s.pool.Store(id).Sweep(ctx, objects.DefaultSweepAges())
}
