package groups

import (
	"context"
	"fmt"
	"slices"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/groups/plan"
	"github.com/framedb/framedb/internal/cameras/groups/records"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/raftstore/state"
)

// positionsPrefix and a group's name form the key of the hash in which a cluster keeps the
// sources that the group had when it ended; see group.lua.
const positionsPrefix = "framedb:positions:"

// reportReturn marks a source as restarted if the group gave it up on one cluster and now reads
// it on another. On the same cluster, Redis does that itself.
func (c *Consumer) reportReturn(ctx context.Context, v *state.View) {
	read := c.currentTargets()
	tags := map[wire.NodeTag]bool{}
	for source := range read {
		for _, m := range v.MappingsOf(source) {
			tags[m.NodeTag] = true
		}
	}
	var clusters []wire.ClusterName
	for tag := range tags {
		for _, cluster := range v.ClustersOnTag(tag) {
			if hasMaster(cluster) {
				clusters = append(clusters, cluster.Name)
			}
		}
	}
	if len(clusters) < 2 {
		return
	}
	c.takePositions(ctx, v, clusters, func(former wire.ClusterName, source wire.SourceID) bool {
		return read[source] != nil && read[source].Cluster != former
	}, func(ctx context.Context, _ wire.ClusterName, sources []wire.SourceID) error {
		for _, source := range sources {
			if err := c.markRestarted(ctx, v, read[source]); err != nil {
				return err
			}
		}
		return nil
	})
}

// reportUnmapped leaves a report in the store for each source that the group gave up on a cluster
// to which it is not mapped now. Nothing tells which clusters those are, so it asks all. It returns
// false if it has to be repeated.
func (c *Consumer) reportUnmapped(v *state.View) bool {
	var clusters []wire.ClusterName
	for _, cluster := range v.Clusters() {
		if hasMaster(cluster) {
			clusters = append(clusters, cluster.Name)
		}
	}
	return c.takePositions(c.ctx, v, clusters, func(former wire.ClusterName, source wire.SourceID) bool {
		return plan.Matches(c.spec.Sources, source) && !slices.ContainsFunc(v.MappingsOf(source), func(m *wire.Mapping) bool { return m.Cluster == former })
	}, func(ctx context.Context, former wire.ClusterName, sources []wire.SourceID) error {
		for batch := range slices.Chunk(sources, records.ReportBatch) {
			cmd := state.ReportGroups{Cluster: former}
			for _, source := range batch {
				cmd.Reports = append(cmd.Reports, state.GroupReport{Kind: state.SourceRetired, Group: c.self.Group, Source: source, Restarted: true})
			}
			if err := records.Propose(ctx, c.hub.cfg.Store, cmd); err != nil {
				return err
			}
		}
		return nil
	})
}

func hasMaster(c *wire.Cluster) bool {
	return c.Status.Phase != wire.PhaseRemoving && c.Status.Master != ""
}

// takePositions passes the selected sources that the group gave up on each cluster to report, and then
// deletes their positions there. A source without a mapping keeps its position, because it may come back.
// The result is false after a failure.
func (c *Consumer) takePositions(ctx context.Context, v *state.View, clusters []wire.ClusterName,
	selected func(wire.ClusterName, wire.SourceID) bool, report func(context.Context, wire.ClusterName, []wire.SourceID) error,
) bool {
	key := positionsPrefix + string(c.self.Group)
	failed := c.hub.forEachCluster(ctx, v, clusters, func(ctx context.Context, former *frames.Cluster) error {
		rdb, err := former.Redis(ctx)
		if err != nil {
			return err
		}
		fields, err := rdb.HKeys(ctx, key).Result()
		fields = slices.DeleteFunc(fields, func(field string) bool { return !selected(former.Name(), wire.SourceID(field)) })
		if len(fields) == 0 {
			return err
		}
		sources := make([]wire.SourceID, len(fields))
		for i, field := range fields {
			sources[i] = wire.SourceID(field)
		}
		if err := report(ctx, former.Name(), sources); err != nil {
			return err
		}
		fields = slices.DeleteFunc(fields, func(field string) bool { return len(v.MappingsOf(wire.SourceID(field))) == 0 })
		if len(fields) == 0 {
			return nil
		}
		return rdb.HDel(ctx, key, fields...).Err()
	})
	for name, err := range failed {
		c.warn("cannot find out whether the group has ended before", fmt.Errorf("cluster %s: %w", name, err))
	}
	return len(failed) == 0
}

// markRestarted makes the next frame of a source report a restart.
func (c *Consumer) markRestarted(ctx context.Context, v *state.View, t *target) error {
	to, err := c.hub.cfg.Path(v, t.Cluster)
	if err != nil {
		return err
	}
	s := t.Subscription
	s.Reports = append(slices.Clone(s.Reports), groupstore.Report{Index: v.Index(), Restarted: true})
	return clusterpool.Groups(to).Subscribe(ctx, groupstore.Plan{
		Index:   v.Index(),
		Groups:  map[wire.GroupName]groupstore.GroupPlan{c.self.Group: c.groupPlan(t.Cluster)},
		Sources: []groupstore.SourcePlan{{Source: t.Source, Stay: t.ModifyIndex, Subscriptions: []groupstore.Subscription{s}}},
	})
}
