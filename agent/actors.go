package agent

import (
	"context"

	"github.com/framedb/framedb/actors"
	"github.com/framedb/framedb/actors/memory"
	"github.com/framedb/framedb/agent/config"
	"github.com/framedb/framedb/deploy/external"
)

// startActors runs the actors once the log is replayed and the feature level is recorded. Until
// then the store shows outdated clusters, and follows the rules of an earlier version.
func startActors(_ context.Context, a *agent) error {
	namespace := "" // only Kubernetes resolves the clusters' services
	if a.driver.Name() == "kubernetes" {
		namespace = a.cfg.Namespace
	}
	cfg := actors.Config{
		Node: a.node, Namespace: namespace, Store: a.store, Network: a.store, Driver: a.driver, Authority: a.authority,
		Storage: actors.Storage{
			Driver: a.storage, External: external.New(), InPod: a.inPod.storageDriver(), Database: database{a.space, &a.repairs}, Backups: a.backups,
		},
		Objects: newSweeper(a), Counts: &memory.Counts{Registerer: a.metrics, Counters: a.counters}, Ingest: a.ingest.intake.Actor, Move: a.mover.Run,
		Leader: a.isLeader, Alive: a.alive, Answers: a.responds,
		MayTakeOver: a.store.MayTakeOver,
		Logger:      a.log, Registerer: a.metrics, Crashes: a.crashes, Timing: config.ExtraOf(&a.cfg).Timing,
		Buckets: a.buckets, Outages: &a.outages, Copies: a.copyParts(),
	}
	addCamerasToActors(a, &cfg)

	var err error
	if a.actors, err = actors.New(cfg); err != nil {
		return err
	}
	a.store.HandleCalls(passwordHandler(a, a.host.Handler(a.actors.Handle)))
	a.lifecycle.started("actors", a.startLoop("actors", func(ctx context.Context) error {
		if !a.awaitLevel(ctx) {
			return nil
		}
		return a.actors.Run(ctx)
	}))
	return nil
}
