package agent

import (
	"context"

	"github.com/framedb/framedb/actors/groups"
)

// openConsumers starts the hub that delivers frames to consumers. The hub stops after the
// API, which holds the consumers' connections. It stops before ingestion, because it uses
// ingestion's cluster connections.
func (a *agent) openConsumers(context.Context) error {
	a.consumers = groups.New(groups.Config{
		Node: a.node, View: a.store.View, Path: a.ingest.intake.Cluster, Memory: a.frames, Logger: a.log, Registerer: a.metrics,
	})
	a.life.started("consumers", func(context.Context) error {
		a.consumers.Close()
		return nil
	})
	return nil
}
