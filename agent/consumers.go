package agent

import (
	"context"

	"github.com/framedb/framedb/actors/groups"
)

// openConsumers starts the hub that delivers frames to consumers. It stops after the API,
// which holds their connections, and before ingestion, whose cluster connections it uses.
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
