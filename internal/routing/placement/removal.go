package placement

import (
	"context"
	"errors"
	"slices"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

// clearAttempts is how often Clear plans again because mappings or clusters have changed meanwhile.
const clearAttempts = 3

// Clear moves the sources off clusters that are about to be removed or emptied, whether they are placed or
// not. It returns the new mappings. The store's own rule only counts mappings, so Clear leaves to it
// just the sources for which all other clusters are equally good, and those of a tag's last cluster.
//
// current returns a view that has caught up with the leader. reassign must be safe for concurrent use.
//
// Errors: ErrConflict (the tag has other clusters, but none suits a source; nothing was changed), and
// those of reassign.
func (p *Planner) Clear(current func() *state.View, reassign func(state.ReassignSource) (wire.Mapping, error), names ...wire.ClusterName) ([]wire.Mapping, error) {
	type outcome struct {
		wire.Mapping
		err error
	}

	moved := []wire.Mapping{}
	for attempt := 1; ; attempt++ {
		moves, err := p.planClearing(current(), names)
		if err != nil {
			return moved, err
		}

		for batch := range slices.Chunk(moves, parallelMoves) {
			outcomes := inParallel(batch, func(cmd state.ReassignSource) outcome {
				m, err := reassign(cmd)
				return outcome{m, err}
			})

			for _, o := range outcomes {
				if o.err != nil {
					err = o.err
				} else {
					moved = append(moved, o.Mapping)
				}
			}
			if err != nil {
				break
			}
		}

		isOutdated := errors.Is(err, wire.ErrConflict) || errors.Is(err, wire.ErrNotFound)
		if !isOutdated || attempt == clearAttempts {
			return moved, err
		}
	}
}

func (p *Planner) planClearing(v *state.View, names []wire.ClusterName) (moves []state.ReassignSource, err error) {
	f := p.fleet(v)
	layouts := map[wire.NodeTag]layout{}
	for _, name := range names {
		row, exists := v.Cluster(name)
		if !exists || v.CountMappingsTo(name) == 0 {
			continue
		}
		if layouts[row.NodeTag] == nil {
			layouts[row.NodeTag] = f.destinations(row.NodeTag)
		}

		planned, err := f.clear(row, layouts[row.NodeTag], names)
		if err != nil {
			return nil, err
		}
		moves = append(moves, planned...)
	}
	return moves, nil
}

// clear plans the moves from one cluster to those of l that are not leaving.
func (f *fleet) clear(from *wire.Cluster, l layout, leaving []wire.ClusterName) (moves []state.ReassignSource, err error) {
	staying := l.without(leaving...)
	if len(staying) == 0 {
		return nil, nil
	}

	var storeMayChoose [kinds]bool
	for k := range kinds {
		storeMayChoose[k] = !k.isCamera() && len(staying.refuges(k)) == len(l.without(from.Name))
	}

	for _, m := range f.view.MappingsTo(from.Name) {
		k := f.kindToMove(m, from)
		if m.Stage != nil || storeMayChoose[k] {
			continue
		}

		to := staying.refuge(k)
		if to == nil {
			return nil, unsuitable(m, staying, k)
		}
		to.count(k, 1)

		moves = append(moves, state.ReassignSource{Source: m.Source, NodeTag: m.NodeTag, Cluster: to.name, ModifyIndex: m.ModifyIndex})
	}
	return moves, nil
}

// Elsewhere returns the cluster for a source that is to leave its present one, or "" if the tag has no other.
//
// Errors: ErrConflict (no other cluster suits the source).
func (p *Planner) Elsewhere(v *state.View, m *wire.Mapping) (wire.ClusterName, error) {
	f := p.fleet(v)
	others := f.destinations(m.NodeTag).without(m.Cluster)
	from, exists := v.Cluster(m.Cluster)
	if !exists || len(others) == 0 {
		return "", nil
	}

	k := f.kindToMove(m, from)
	to := others.refuge(k)
	if to == nil {
		return "", unsuitable(m, others, k)
	}
	return to.name, nil
}

// destinations returns the layout of a tag without the clusters that are being removed. It takes the
// store's totals, as Choose does.
func (f *fleet) destinations(tag wire.NodeTag) (l layout) {
	for _, c := range f.clusters(tag) {
		if row, _ := f.view.Cluster(c.name); row.Status.Phase != wire.PhaseRemoving {
			c.sources = f.view.CountMappingsTo(c.name)
			l = append(l, c)
		}
	}
	return l
}

func (f *fleet) kindToMove(m *wire.Mapping, from *wire.Cluster) kind {
	k := kindOf(m.Metadata)
	if LeadsCamera(f.view, m.Source, m.NodeTag) && !isPinned(f.view, m.Source, nodeOf(from)) {
		k |= camera
	}
	return k
}

func (l layout) without(names ...wire.ClusterName) layout {
	return l.where(func(c *cluster) bool { return !slices.Contains(names, c.name) })
}

func (l layout) where(holds func(*cluster) bool) layout {
	return slices.DeleteFunc(slices.Clone(l), func(c *cluster) bool { return !holds(c) })
}

// refuges returns the clusters for a source that cannot stay where it is. If none takes it, a full node
// has to, and at last a cluster that takes no frames now.
func (l layout) refuges(k kind) layout {
	for _, wanted := range []kind{k, k &^ camera} {
		if found := l.where(func(c *cluster) bool { return c.takes(wanted) }); len(found) > 0 {
			return found
		}
	}
	return l.where(func(c *cluster) bool { return c.refuses&k == 0 })
}

// refuge returns the emptiest of the refuges, or nil.
func (l layout) refuge(k kind) *cluster {
	found := l.refuges(k)
	if len(found) == 0 {
		return nil
	}
	return slices.MinFunc(found, byLoad(k))
}

func unsuitable(m *wire.Mapping, others layout, k kind) error {
	reason := "is local, and the other clusters that could take it have backup or across_nodes"
	if len(others.refuges(k&withGroups)) == 0 {
		reason = "has consumer groups, and the other clusters evict frames"
	}
	return wire.Errorf(wire.CodeConflict, "source %s cannot leave cluster %s: it %s. First create a suitable cluster on %s, or run framedb source unmap %[1]s --node-tag %[4]s",
		m.Source, m.Cluster, reason, m.NodeTag)
}

// Clearing is a call of Clear, for the code that learns which clusters a node's removal takes along.
type Clearing = func(names ...wire.ClusterName) error

// Clear is Planner.Clear for the clusters of a node that is gone, whose cameras nobody can be asked to stop.
func (m *Mover) Clear(ctx context.Context, names ...wire.ClusterName) error {
	reassign := func(cmd state.ReassignSource) (wire.Mapping, error) {
		res, err := m.Store.Propose(ctx, "", cmd)
		if err == nil && m.Groups != nil {
			m.Groups.Committed(ctx, cmd, res.Index)
		}
		return wire.Mapping{}, err
	}

	_, err := m.Planner.Clear(m.Store.View, reassign, names...)
	return err
}
