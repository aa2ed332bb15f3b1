package agent

import (
	"context"

	"github.com/framedb/framedb/actors/groups"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/internal/frames/clusterpool"
)

// openConsumers starts the hub that delivers frames to consumers. The hub stops after the
// API, which holds the consumers' connections.
func openConsumers(_ context.Context, a *agent) error {
	pool := clusterpool.New(frames.Config{Password: a.password, Sentinels: a.sentinels, Logger: a.log}, nil)
	a.local = newLocalReader(a)
	a.consumers = groups.New(groups.Config{
		Node: a.node, View: a.store.View, Path: pool.Get, Memory: a.frames, Logger: a.log, Registerer: a.metrics, Crashes: a.crashes,
		ReadLocal: a.local.readForConsumer, Store: a.store, CatchUp: a.store.CatchUp, Demand: &a.demand, Features: a.features(),
	})
	ctx, cancel := context.WithCancel(context.Background())
	expiring := a.background("group records", func() error {
		a.consumers.ExpireRecords(ctx, func() bool { return a.store.Status().IsLeader })
		return nil
	})
	a.lifecycle.started("consumers", func(stop context.Context) error {
		cancel()
		a.consumers.Close()
		pool.Close()
		a.local.peerClient.CloseIdleConnections()
		return wait(stop, expiring)
	})
	return nil
}
