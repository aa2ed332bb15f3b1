package agent

import (
	"context"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/clusterpool"
	"github.com/framedb/framedb/internal/placement"
	"github.com/framedb/framedb/internal/retry"
)

// openMover prepares the moves of placed sources. An actor runs them.
func (a *agent) openMover(context.Context) error {
	pool := clusterpool.New(frames.Config{Password: a.password, Sentinels: a.sentinels, Logger: a.log}, nil)
	a.mover = &placement.Mover{
		Planner: placement.NewPlanner(a.driver.Name(), a.members, pool),
		Store:   a.store, Groups: a.consumers, Logger: a.log,
		Leader: a.isLeader, MayTakeOver: a.store.MayTakeOver,
		Answers: func(ctx context.Context, n *wire.Node) bool { return n.Name == a.node || a.responds(ctx, n) },
	}

	a.lifecycle.started("connections for placement", func(context.Context) error {
		pool.Close()
		return nil
	})
	return nil
}

// registerMaxCameras registers the node again, with its max_cameras, once all agents know that field.
func (a *agent) registerMaxCameras(context.Context) error {
	if a.cfg.MaxCameras == 0 {
		return nil
	}

	ctx, cancel := context.WithCancel(context.Background())
	done := a.background("registration of max_cameras", func() error {
		for ctx.Err() == nil {
			v := a.store.View()
			self, registered := v.Node(a.node)
			if !v.HasFleet() || !registered || self.MaxCameras != 0 {
				_ = v.Changed(ctx)
				continue
			}

			if err := a.propose(ctx, a.nodeMemory()); err != nil && ctx.Err() == nil {
				a.log.Warn("the node's max_cameras is not registered yet", "err", err)
			}
			retry.Sleep(ctx, registerPause)
		}
		return nil
	})

	a.lifecycle.started("registration of max_cameras", func(stop context.Context) error {
		cancel()
		return wait(stop, done)
	})
	return nil
}
