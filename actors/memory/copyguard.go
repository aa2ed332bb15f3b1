package memory

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/actors/memory/fullcopy"
	"github.com/framedb/framedb/actors/task"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/memory/replicawait"
	"github.com/framedb/framedb/internal/memory/sentinel"
	"github.com/framedb/framedb/raftstore/state"
)

const (
	// calmPause lies between two passes of a CopyGuard.
	calmPause = time.Second
	// urgentPause does so while a replica waits. It gets a random share on top, so that two agents with
	// different views do not undo each other's settings in step.
	urgentPause = 150 * time.Millisecond
)

// CopyGuard holds back and releases the full copies of clusters, and replaces a master that lacks
// acknowledged writes. Several agents do that for each cluster, without a lease and without a leader.
type CopyGuard struct {
	Node wire.NodeName
	View func() *state.View
	// Alive returns the nodes that this agent considers alive.
	Alive     func() map[wire.NodeName]bool
	Password  string
	Sentinels *sentinel.Client
	Logger    *slog.Logger
}

// Run makes passes until ctx ends.
func (g *CopyGuard) Run(ctx context.Context) {
	clusters := map[wire.ClusterName]*guardedCluster{}
	defer func() {
		for _, c := range clusters {
			c.conns.Close()
		}
	}()

	for {
		isUrgent := g.pass(ctx, clusters)
		pause := retry.NextTick(calmPause)
		if isUrgent {
			pause = urgentPause + rand.N(urgentPause)
		}
		if !retry.Sleep(ctx, pause) {
			return
		}
	}
}

// pass looks after each cluster once, and updates the map. It reports whether a replica waits for a copy.
func (g *CopyGuard) pass(ctx context.Context, clusters map[wire.ClusterName]*guardedCluster) bool {
	view := g.View()
	rows := g.duties(view)
	for name, c := range clusters {
		if rows[name] == nil {
			c.conns.Close()
			delete(clusters, name)
		}
	}

	var isUrgent atomic.Bool
	var all task.Group
	for name, row := range rows {
		if clusters[name] == nil {
			clusters[name] = &guardedCluster{conns: NewConns(g.Password), log: g.Logger.With("cluster", name)}
		}
		c := clusters[name]
		c.sentinels = g.Sentinels.Using(row.Status.TLS).Of(name)

		all.Go(func() {
			if c.guard(ctx, row, storedMembers(view, name)) {
				isUrgent.Store(true)
			}
		})
	}
	all.Wait()
	return isUrgent.Load()
}

// duties returns the clusters that this node guards: those that it owns or has a member of. A cluster on
// one node or on pods is also guarded by the live node that follows its owner in the order of names.
func (g *CopyGuard) duties(view *state.View) map[wire.ClusterName]*wire.Cluster {
	candidates := slices.Concat(view.ClustersOwnedBy(g.Node), view.ClustersPlacedOn(g.Node))
	for _, owner := range predecessors(view.Nodes(), g.Node, g.Alive()) {
		for _, row := range view.ClustersOwnedBy(owner) {
			if len(row.Placement) == 0 {
				candidates = append(candidates, row)
			}
		}
	}

	rows := map[wire.ClusterName]*wire.Cluster{}
	for _, row := range candidates {
		joined := replicawait.JoinedMembers(storedMembers(view, row.Name))
		if row.Status.Phase != wire.PhaseRemoving && joined >= fullcopy.HeldFrom {
			rows[row.Name] = row
		}
	}
	return rows
}

// storedMembers returns the rows of a cluster's members. The member of a removed node has none.
func storedMembers(view *state.View, cluster wire.ClusterName) []wire.Instance {
	var members []wire.Instance
	for _, member := range view.InstancesOf(cluster) {
		members = append(members, *member)
	}
	return members
}

// predecessors returns the nodes before self, back to the first live one. The list of nodes is a ring.
func predecessors(nodes []*wire.Node, self wire.NodeName, alive map[wire.NodeName]bool) []wire.NodeName {
	at := slices.IndexFunc(nodes, func(n *wire.Node) bool { return n.Name == self })
	if at < 0 {
		return nil
	}

	var names []wire.NodeName
	for _, node := range slices.Backward(slices.Concat(nodes[at+1:], nodes[:at])) {
		names = append(names, node.Name)
		if alive[node.Name] {
			break
		}
	}
	return names
}

// guardedCluster holds a CopyGuard's connections to one cluster.
type guardedCluster struct {
	conns     *Conns
	sentinels *sentinel.Client
	log       *slog.Logger
}

// guard observes, plans and acts once. It reports whether a replica waits for a copy.
func (c *guardedCluster) guard(ctx context.Context, row *wire.Cluster, members []wire.Instance) bool {
	joined := replicawait.JoinedMembers(members)
	dialer := c.sentinels.Dialer()
	dialer.AllowExpired = true
	c.conns.use(row.Name, dialer)
	seen := c.observe(ctx, members)
	plan := planCopies(&seen, joined)

	var problems []error
	for _, set := range plan.notes {
		problems = append(problems, c.conns.setNote(ctx, set))
	}
	for _, set := range plan.settings {
		problems = append(problems, c.conns.configSet(ctx, set))
	}
	if plan.heir != nil && row.Status.ForcedMaster == "" {
		problems = append(problems, c.failBack(ctx, &seen, plan.master, plan.heir, joined))
	}

	// The next pass tries again, and the owner reports a copy that stays held.
	if err := errors.Join(problems...); err != nil {
		c.log.Debug("could not guard the full copies", "err", err)
	}
	return plan.isUrgent
}

// observe asks each member's Redis at its stored address.
func (c *guardedCluster) observe(ctx context.Context, rows []wire.Instance) Observation {
	seen := Observation{Members: make([]Member, len(rows))}
	var all task.Group
	for i, row := range rows {
		m := &seen.Members[i]
		m.ID = row.ID
		m.Redis = deploy.Process{Running: row.Port != 0, Host: row.Host, Port: row.Port}
		m.Sentinel = deploy.Process{Running: row.SentinelPort != 0, Host: row.Host, Port: row.SentinelPort}
		if m.Redis.Running {
			all.Go(func() {
				m.Info, m.InfoErr = c.conns.query(ctx, m.redis(), []string{priorityName, copyDelayName}, "replication", "stats")
			})
		}
	}
	all.Wait()

	c.conns.Keep(endpoints(seen.Members))
	return seen
}
