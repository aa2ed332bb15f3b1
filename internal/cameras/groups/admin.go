package groups

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/framedb/framedb/actors/task"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/groups/plan"
	"github.com/framedb/framedb/internal/cameras/groups/records"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/routing/placement"
	"github.com/framedb/framedb/raftstore/state"
)

// maxParallelClusters bounds the clusters that one call of the API asks at the same time.
const maxParallelClusters = 16

// PrepareMove copies the groups of a source to the cluster that it is about to move to, so
// that they miss no frame. An unreachable cluster does not prevent the move: the groups
// then subscribe afterwards, and count what they have missed.
//
// Errors: ErrConflict (the source has a run; the cluster evicts frames, or has one of the groups
// with other settings).
func (h *Hub) PrepareMove(ctx context.Context, source wire.SourceID, tag wire.NodeTag, name wire.ClusterName) error {
	ctx, cancel := context.WithTimeout(ctx, h.clusterTimeout)
	defer cancel()
	if m, mapped := h.cfg.View().Mapping(source, tag); !mapped || wire.HasGroups(m.Metadata) {
		h.leader.Wait(ctx) // without a leader, the move fails anyway
	}
	v := h.cfg.View()
	m, mapped := v.Mapping(source, tag)
	target, exists := v.Cluster(name)
	if !mapped || !exists || m.Stage != nil || target.NodeTag != tag || m.Cluster == name || !wire.HasGroups(m.Metadata) {
		return nil
	}
	if err := target.CheckGroups(); err != nil {
		return wire.InField("cluster", err)
	}
	from, err1 := h.cfg.Path(v, m.Cluster)
	to, err2 := h.cfg.Path(v, name)
	err := errors.Join(err1, err2)
	if err == nil {
		if running, _ := clusterpool.Groups(from).HasRun(ctx, source); running {
			return wire.Errorf(wire.CodeConflict, "source %q has a run, which cannot move: wait for its end, or stop its writer", source)
		}
		// A stage that has lost its parent stays here with its unfinished frames.
		chain := append([]*wire.Mapping{m}, placement.StagesOnCluster(v, m.Source, m.Cluster)...)
		err = copyChain(ctx, chain, from, to)
	}
	if errors.Is(err, wire.ErrConflict) {
		return wire.InField("cluster", wire.Errorf(wire.CodeConflict, "a consumer group of %s has other settings on cluster %s: %v", source, name, err))
	}
	if err != nil {
		h.cfg.Logger.Warn("a source moves ahead of its consumer groups; they follow it", "source", source, "err", err)
	}
	return nil
}

// copyChain prepares the move of an origin and its stages. They all get the same stay, because a
// forwarded frame finds its place by the stays of its parent.
func copyChain(ctx context.Context, chain []*wire.Mapping, from, to *frames.Cluster) error {
	// The move's own index is not known yet. This one sorts in the same place.
	var stay uint64
	for _, m := range chain {
		stay = max(stay, m.ModifyIndex+1)
	}

	for _, m := range chain {
		if err := copyGroups(ctx, m, stay, from, to); err != nil {
			return err
		}
	}
	return nil
}

// copyGroups begins a source's stay on the cluster that it moves to, and creates its groups there.
func copyGroups(ctx context.Context, m *wire.Mapping, stay uint64, from, to *frames.Cluster) error {
	// Stored frames may have no stay, and must not become part of the new one.
	earlier := groupstore.SourcePlan{Source: m.Source, Stay: 1}
	next := groupstore.SourcePlan{Source: m.Source, Stay: stay}
	if err := clusterpool.Groups(to).Subscribe(ctx, groupstore.Plan{Sources: []groupstore.SourcePlan{earlier, next}}); err != nil {
		return err
	}
	return clusterpool.Groups(from).CopyGroups(ctx, m.Source, clusterpool.Groups(to))
}

// Committed creates the subscriptions that result from a command, so that they exist when
// its caller writes the next frame. It leaves unreachable clusters to their Keepers.
func (h *Hub) Committed(ctx context.Context, cmd state.Command, index uint64) {
	defer h.prepareRecording(ctx, cmd, index)
	affected := affectedBy(cmd, index)
	if affected == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, h.clusterTimeout)
	defer cancel()
	if records.AwaitIndex(ctx, h.cfg.Store, index) != nil {
		return
	}
	v := h.cfg.View()
	if !v.HasGroups() {
		return
	}
	plans := affected(v)
	maps.DeleteFunc(plans, func(_ wire.ClusterName, p groupstore.Plan) bool {
		return len(p.Groups) == 0 && !slices.ContainsFunc(p.Sources, func(s groupstore.SourcePlan) bool { return len(s.Closed) > 0 })
	})
	var clusters []wire.ClusterName
	for name := range plans {
		clusters = append(clusters, name)
	}
	h.forEachCluster(ctx, v, clusters, func(ctx context.Context, to *frames.Cluster) error {
		return clusterpool.Groups(to).Subscribe(ctx, plans[to.Name()])
	})
	switch c := cmd.(type) {
	case state.CreateGroup:
		h.imposeEverywhere(ctx, v, c.Name)
	case state.UpdateGroup:
		h.imposeEverywhere(ctx, v, c.Name)
	}
}

// imposeEverywhere takes the settings of a permanent group to all clusters that may have the group.
func (h *Hub) imposeEverywhere(ctx context.Context, v *state.View, name wire.GroupName) {
	g, recorded := v.Group(name)
	if !recorded || !g.Permanent {
		return
	}
	clusters := slices.Clone(g.Clusters)
	for _, handover := range v.Handovers(name) {
		if handover.Cluster != "" && !slices.Contains(clusters, handover.Cluster) {
			clusters = append(clusters, handover.Cluster)
		}
	}
	h.forEachCluster(ctx, v, clusters, func(ctx context.Context, to *frames.Cluster) error { return records.Impose(ctx, v, g, to) })
}

// affectedBy returns a function that plans what a command has changed, or nil if it adds no
// subscriptions.
func affectedBy(cmd state.Command, index uint64) func(*state.View) plan.ByCluster {
	source := func(s wire.SourceID, grouped bool) func(*state.View) plan.ByCluster {
		if !grouped {
			return nil
		}
		return func(v *state.View) plan.ByCluster {
			// The readers of a stage come first, so that they learn of the stage's first gap.
			var chain []wire.SourceID
			for _, m := range v.StagesOf(s) {
				chain = append(chain, m.Source)
			}
			return plan.Sources(v, append(slices.Compact(chain), s)...)
		}
	}
	group := func(name wire.GroupName) func(*state.View) plan.ByCluster {
		return func(v *state.View) plan.ByCluster { return plan.WholeGroup(v, name) }
	}
	switch c := cmd.(type) {
	case state.CreateMapping:
		return source(c.Source, wire.HasGroups(c.Metadata))
	case state.UpdateMetadata:
		return source(c.Source, wire.HasGroups(c.Metadata))
	case state.RemoveMapping: // its groups may change to another copy
		return source(c.Source, true)
	case state.ReassignSource:
		return source(c.Source, true)
	case state.ReassignInstance, state.RemoveCluster:
		return func(v *state.View) plan.ByCluster {
			moved, _ := v.SourcesChanged(index - 1) // too many are left to the Keepers
			return plan.Sources(v, moved...)
		}
	case state.CreateGroup:
		return group(c.Name)
	case state.UpdateGroup:
		return group(c.Name)
	case state.PutRecordedStage:
		return group(c.Stage)
	case state.DeleteRecordedStage:
		return group(c.Stage)
	}
	return nil
}

// forEachCluster calls f for several clusters, and returns the errors by cluster.
func (h *Hub) forEachCluster(ctx context.Context, v *state.View, clusters []wire.ClusterName, f func(context.Context, *frames.Cluster) error) map[wire.ClusterName]error {
	failed := map[wire.ClusterName]error{}
	var mu sync.Mutex
	var calls task.Group
	calls.SetLimit(maxParallelClusters)
	for _, name := range clusters {
		calls.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, h.clusterTimeout)
			defer cancel()
			to, err := h.cfg.Path(v, name)
			if err == nil {
				err = f(ctx, to)
			}
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				failed[name] = err
			}
		})
	}
	calls.Wait()
	return failed
}

// RemoveGroup removes a named group and releases its frames. It calls unrecord to delete the
// group's record, if there is one. A cluster that is unreachable releases the frames later.
//
// Errors: ErrNotFound, ErrConflict (the group has consumers), those of unrecord.
func (h *Hub) RemoveGroup(ctx context.Context, name wire.GroupName, unrecord func() error) (wire.RemovedGroup, error) {
	h.leader.Wait(ctx) // without a leader, unrecord fails
	v := h.cfg.View()
	found, clusters := h.locate(ctx, v, name)
	removed := wire.RemovedGroup{Name: name}
	for cluster, g := range found {
		if len(g.Consumers) > 0 {
			return wire.RemovedGroup{}, wire.Errorf(wire.CodeConflict, "group %q has consumers on cluster %s: stop them first; framedb group list names them", name, cluster)
		}
		for _, source := range g.Sources {
			removed.Frames += source.Waiting
		}
	}
	if _, recorded := v.Group(name); recorded {
		if err := unrecord(); err != nil {
			return wire.RemovedGroup{}, err
		}
	} else if len(found) == 0 {
		return wire.RemovedGroup{}, wire.Errorf(wire.CodeNotFound, "group %q is unknown", name)
	}

	// The clusters that lacked the group are told too, because a plan with it may be on its way there.
	v = h.cfg.View()
	for _, err := range h.forEachCluster(ctx, v, clusters, func(ctx context.Context, to *frames.Cluster) error {
		return clusterpool.Groups(to).RemoveGroup(ctx, name, v.Index())
	}) {
		if errors.Is(err, wire.ErrConflict) { // a consumer has just joined, and records the group again
			return wire.RemovedGroup{}, err
		}
	}
	return removed, nil
}

// locate returns the state of a group on each reachable cluster that has it, and all clusters with
// groups that have answered.
func (h *Hub) locate(ctx context.Context, v *state.View, name wire.GroupName) (found map[wire.ClusterName]groupstore.GroupState, answered []wire.ClusterName) {
	var clusters []wire.ClusterName
	for _, c := range v.Clusters() {
		clusters = append(clusters, c.Name)
	}
	found = map[wire.ClusterName]groupstore.GroupState{}
	var mu sync.Mutex
	h.forEachCluster(ctx, v, clusters, func(ctx context.Context, to *frames.Cluster) error {
		if uses, err := clusterpool.Groups(to).UsesGroups(ctx); !uses || err != nil {
			return err
		}
		g, err := clusterpool.Groups(to).GroupState(ctx, name)
		mu.Lock()
		defer mu.Unlock()
		if g.KeepLast > 0 {
			found[to.Name()] = g
		}
		if err == nil {
			answered = append(answered, to.Name())
		}
		return err
	})
	return found, answered
}

// ForLane returns the subscriptions that must exist before ingestion writes a source's frames
// to a cluster, or nil if none can be missing.
func ForLane(v *state.View, to *frames.Cluster, source wire.SourceID) *frames.LaneGroups {
	if !v.HasGroups() {
		return nil
	}
	for _, m := range v.GroupedMappings(source) {
		if m.Cluster == to.Name() {
			return &frames.LaneGroups{Source: source, Index: m.ModifyIndex, Subscribe: func(ctx context.Context) error {
				return clusterpool.Groups(to).Subscribe(ctx, plan.Sources(v, source)[to.Name()])
			}}
		}
	}
	return nil
}
