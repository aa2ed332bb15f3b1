package agent

import (
	"context"

	"github.com/framedb/framedb/actors/groups"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/internal/clusterpool"
)

// openConsumers starts the hub that delivers frames to consumers. The hub stops after the
// API, which holds the consumers' connections.
func (a *agent) openConsumers(context.Context) error {
	pool := clusterpool.New(frames.Config{Password: a.password, Sentinels: a.sentinels, Logger: a.log}, nil)
	a.consumers = groups.New(groups.Config{
		Node: a.node, View: a.store.View, CatchUp: a.store.CatchUp, Path: pool.Get, Memory: a.frames, Logger: a.log, Registerer: a.metrics, Crashes: a.crashes,
	})
	a.life.started("consumers", func(context.Context) error {
		a.consumers.Close()
		pool.Close()
		return nil
	})
	return nil
}
