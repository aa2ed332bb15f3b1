// Package keeper maintains the consumer groups of a cluster on the agent that owns it. See DESIGN.md.
package keeper

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/framedb/framedb/actors/task"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/groups/records"
	"github.com/framedb/framedb/internal/cameras/groups/timing"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/raftstore/state"
)

// maintenanceInterval is the interval between checks for expired consumers and groups.
const maintenanceInterval = 500 * time.Millisecond

// reconnectTimeout is the grace period after the Keeper starts, its agent has stalled, or the master
// recovers. No consumer or run expires during this period, because agents may have been unable
// to renew them.
const reconnectTimeout = 2 * timing.Renewal

// Keeper maintains the groups of one cluster and runs on the cluster's owner. It subscribes
// recorded groups, announces frames that their writers did not announce, and removes expired
// consumers and what nobody asks for. Several Keepers may safely run for the same cluster.
type Keeper struct {
	Cluster *frames.Cluster
	// Sources returns the sources with groups that are mapped to the cluster.
	Sources func() Sources
	// Store holds the records of named groups; nil for none.
	Store  records.Store
	Logger *slog.Logger
	// SumMetrics exports each group's metrics once, instead of once for each source.
	SumMetrics bool
	// Registerer gets the metrics while Run runs; nil for none.
	Registerer prometheus.Registerer
}

// Run maintains the groups until ctx ends. A panic in one of its goroutines is raised again
// in Run.
func (k *Keeper) Run(ctx context.Context) {
	log := k.Logger.With("cluster", k.Cluster.Name())
	store := k.Store
	if store == nil {
		store = records.ReadOnly(state.New().View)
	}

	subscriber := NewSubscriber(k.Cluster, store, log)
	reconciler := NewReconciler(subscriber, k.SumMetrics, strayTTL)
	metrics := reconciler.metrics
	announcer := &announcer{cluster: k.Cluster, sources: k.Sources, subscribe: subscriber.Apply, log: log, count: func(n int) { metrics.announced.Add(int64(n)) }}
	if k.Registerer != nil {
		if err := k.Registerer.Register(metrics); err != nil {
			log.Warn("cannot register consumer group metrics", "err", err)
		}
		defer k.Registerer.Unregister(metrics)
	}

	task.Run(ctx, subscriber.run, subscriber.runReports, announcer.run, func(ctx context.Context) { k.maintain(ctx, store, log, reconciler) })
}

func (k *Keeper) maintain(ctx context.Context, store records.Store, log *slog.Logger, reconciler *Reconciler) {
	reached := time.Now() // when the master last became reachable, or the agent's stall ended
	previous, listened := reached, false
	for failed, inUse := false, true; retry.Sleep(ctx, retry.NextTick(maintenanceInterval)); {
		if time.Since(previous) > timing.ClusterTimeout {
			reached = time.Now()
		}
		previous = time.Now()
		v := store.View()
		now := k.Sources()
		var err error
		if now.Len() > 0 || isRecorded(v, k.Cluster.Name()) {
			inUse = true
		} else if inUse { // groups outlast the last source
			inUse, err = clusterpool.Groups(k.Cluster).UsesGroups(ctx)
		}
		if !inUse || err != nil {
			reconciler.metrics.set(nil, nil, nil)
			continue
		}
		start := time.Now()
		expire := previous.Sub(reached) >= reconnectTimeout && start.Sub(previous) <= timing.ClusterTimeout
		if cluster, found := v.Cluster(k.Cluster.Name()); found && expire && !listened { // a restarted agent has forgotten its writers
			listened = clusterpool.Groups(k.Cluster).ReportSilence(ctx, cluster.Status.Owner) == nil
		}
		ended, err := k.maintainOnce(ctx, log, expire)
		if err != nil || time.Since(start) > timing.ClusterTimeout {
			reached = time.Now()
		}
		err = errors.Join(err, reconciler.forget(ctx, v, now))
		if ended || time.Since(reconciler.lastRun) >= ObserveInterval {
			err = errors.Join(err, reconciler.Reconcile(ctx, v, now))
		}
		if err != nil && !failed && ctx.Err() == nil {
			log.Warn("cannot maintain consumer groups; retrying", "err", err)
		}
		failed = err != nil
	}
}

// isRecorded reports whether the store expects subscriptions on a cluster.
func isRecorded(v *state.View, cluster wire.ClusterName) bool {
	return len(v.HandoversOn(cluster)) > 0 || slices.ContainsFunc(v.Groups(), func(g *state.Group) bool { return slices.Contains(g.Clusters, cluster) })
}

// maintainOnce hands on overdue frames, ends runs, and removes expired consumers and groups. It reports whether a named group has ended.
func (k *Keeper) maintainOnce(ctx context.Context, log *slog.Logger, expire bool) (ended bool, err error) {
	if err := clusterpool.Groups(k.Cluster).TendOrder(ctx, maintenanceInterval); err != nil {
		return false, err
	}
	if err := clusterpool.Groups(k.Cluster).TendRuns(ctx, expire); err != nil {
		return false, err
	}
	for expire {
		m, held, err := clusterpool.Groups(k.Cluster).ExpireConsumer(ctx)
		if err != nil {
			return ended, err
		}
		if m.ID == "" {
			break
		}

		// The other consumers share its sources, because only they see all clusters.
		log.Warn("a consumer expired; its frames are redelivered to its group", "group", m.Group, "consumer", m.ID, "frames", held)
	}
	for {
		g, more, err := clusterpool.Groups(k.Cluster).EndGroup(ctx)
		if err != nil {
			return ended, err
		}
		if g == "" {
			break
		}
		if !more && !g.Anonymous() {
			ended = true
			log.Info("a group without a consumer has ended", "group", g)
		}
	}
	return ended, k.relieve(ctx, log)
}

// relieveBatch bounds the Relieve calls of one round.
const relieveBatch = 20

// relieve drops waiting frames before Redis has to refuse writes.
func (k *Keeper) relieve(ctx context.Context, log *slog.Logger) error {
	for range relieveBatch {
		r, err := clusterpool.Groups(k.Cluster).Relieve(ctx)
		if err != nil || r.Frames == 0 {
			return err
		}
		log.Warn("the cluster is nearly full: the oldest frames that wait for a group are dropped", "group", r.Group, "source", r.Source, "frames", r.Frames,
			"remedy", "raise max_memory, or lower the group's keep_last")
	}
	return nil
}
