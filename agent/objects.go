package agent

import (
	"context"
	"errors"
	"math"

	"github.com/framedb/framedb/actors/sweep"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi"
	"github.com/framedb/framedb/internal/storage/pool"
)

func (a *agent) locator() pool.Locator {
	return httpapi.Locator{Node: a.node, Password: a.password, View: a.store.View}
}

// openObjects creates the pool, which opens each instance on first use.
func openObjects(_ context.Context, a *agent) error {
	maxOpen := 0
	if a.cfg.Personal {
		maxOpen = math.MaxInt // each directory is an instance, and holds no connection to a server
	}

	a.objects = pool.New(pool.Config{
		Locator: a.locator(), BucketOf: a.buckets.BucketOf, Embedded: a.sqliteFiles.At, ObserveObject: a.damaged.ObserveObject,
		Sentinels: a.sentinels, Logger: a.log, MaxOpen: maxOpen,
		// Keep stores open between sweeps, so that each sweep resumes where the last one ended.
		IdleFor: 2 * sweep.DefaultEvery,
	})

	stopFollowing := a.startLoop("damaged objects", func(ctx context.Context) error {
		a.damaged.Follow(ctx, a.objects.Store)
		return nil
	})
	a.lifecycle.started("objects", func(stop context.Context) error {
		return errors.Join(stopFollowing(stop), a.objects.Close())
	})
	return nil
}

// damageFindings leaves each bucket to its owner, which knows the damage from the database.
func (n *nodeHealth) damageFindings() []wire.Finding {
	list := n.damaged.Findings(func(id wire.FrameDBID) bool {
		p, exists := n.store.View().Persistent(id)
		return exists && p.Bodies == nil
	})
	return append(list, n.sqlite.Findings(n.store.View().PersistentInstances())...)
}
