package groups

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/groups/assign"
	"github.com/framedb/framedb/internal/cameras/groups/plan"
	"github.com/framedb/framedb/internal/cameras/groups/records"
	"github.com/framedb/framedb/internal/cameras/groups/timing"
	"github.com/framedb/framedb/internal/lib/buffers"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/raftstore/state"
)

// A stage gets each origin from one parent. When a stage is inserted before it or taken out, its
// new consumers name another parent, and the former one gives way once no consumer names it.

// formerRoutes returns the mappings of a consumer's stage whose parents keep it from reading a source
// that the consumer names. It leaves out parents that the consumer or a permanent pattern asks for.
func formerRoutes(v *state.View, in *wire.Consume) (routes []*wire.Mapping) {
	g := recordOf(v, in)
	if g == nil || !in.Forward {
		return nil
	}

	for _, source := range slices.Sorted(maps.Keys(g.Skipped)) {
		wanted := v.MappingsOf(source)
		if len(wanted) == 0 || !plan.Selects(v, in.Sources, source) {
			continue
		}

		for _, m := range v.MappingsOf(wire.Stage{Group: g.Name, Origin: wanted[0].Origin()}.Source()) {
			if m.Stage == nil || m.Source == source { // the name is taken, or the stage would read itself
				continue
			}
			if !plan.Selects(v, in.Sources, m.Stage.Parent) && !plan.Declares(v, g, m.Stage.Parent) {
				routes = append(routes, m)
			}
		}
	}
	return routes
}

// reroute ends the formerRoutes that no consumer uses. It returns a note if another consumer is in the way.
func (h *Hub) reroute(ctx context.Context, in *wire.Consume) (notes []string) {
	v := h.cfg.View()
	routes := formerRoutes(v, in)
	if len(routes) == 0 {
		return nil
	}

	found, failed := h.groupStates(ctx, v, recordOf(v, in), nil)
	others := consumersIn(found)
	var unused []*wire.Mapping
	for _, m := range routes {
		at := slices.IndexFunc(others, func(d assign.Description) bool { return plan.Selects(v, d.Sources, m.Stage.Parent) })
		if at >= 0 {
			notes = []string{fmt.Sprintf("waiting: the stage %s reads %s until its consumers of that source have stopped, such as %q on %s",
				in.Group, m.Stage.Parent, others[at].Client, others[at].Node)}
		} else if failed[m.Cluster] == nil {
			unused = append(unused, m)
		}
	}

	for batch := range slices.Chunk(unused, records.ReportBatch) {
		if err := h.endRoutes(ctx, in, batch); err != nil {
			return []string{fmt.Sprintf("waiting: the stage %s cannot change its sources yet: %v", in.Group, err)}
		}
	}
	return notes
}

// endRoutes makes a consumer's stage give up the parents of some of its mappings.
func (h *Hub) endRoutes(ctx context.Context, in *wire.Consume, routes []*wire.Mapping) error {
	ctx, cancel := context.WithTimeout(ctx, h.clusterTimeout)
	defer cancel()

	cmd, parents := h.joinCommand(in), map[wire.ClusterName][]wire.SourceID{}
	for _, m := range routes {
		cmd.GiveUp = append(cmd.GiveUp, m.Stage.Parent)
		parents[m.Cluster] = append(parents[m.Cluster], m.Stage.Parent)
		for _, left := range h.cfg.View().HandoversOf(in.Group, m.Stage.Parent) {
			if left.Cluster != "" {
				parents[left.Cluster] = append(parents[left.Cluster], left.Source)
			}
		}
	}
	if err := records.Propose(ctx, h.cfg.Store, cmd); err != nil {
		return err
	}

	// A queue that this does not reach ends after ten minutes, like any that nobody asks for.
	v := h.cfg.View()
	h.forEachCluster(ctx, v, slices.Collect(maps.Keys(parents)), func(ctx context.Context, to *frames.Cluster) error {
		for _, parent := range parents[to.Name()] {
			if err := clusterpool.Groups(to).GiveUpSource(ctx, in.Group, parent, v.Index()); err != nil {
				return err
			}
		}
		return nil
	})
	return nil
}

// keepRouted reroutes the consumer's stage when its new parent appears, or the former consumers leave.
func (c *Consumer) keepRouted() {
	pause := retry.NewBackoff(timing.MinMappingInterval, timing.PollInterval)
	for c.ctx.Err() == nil {
		v := c.hub.cfg.View()
		if len(formerRoutes(v, &c.spec)) == 0 {
			pause.Reset()
			v.Changed(c.ctx)
			continue
		}

		c.hub.reroute(c.ctx, &c.spec)
		pause.Sleep(c.ctx)
	}
}

// forwardIfRouted is forward for a program, which must outlive a change of its group while it holds a frame.
func (c *Consumer) forwardIfRouted(ctx context.Context, f *wire.Forward, buffer *buffers.Buffer) error {
	before := recordOf(c.hub.cfg.View(), &c.spec)
	err := c.forward(ctx, f, buffer)
	if !errors.Is(err, wire.ErrConflict) {
		return err
	}

	g := recordOf(c.hub.cfg.View(), &c.spec)
	if g != before || !covers(g, &c.spec) || !g.Forward { // keepRecorded or followMappings is acting on it
		return wire.Errorf(wire.CodeUnavailable, "the stage %s is being changed", c.spec.Group)
	}

	h, _ := c.find(f.ID)
	if g.Skipped[h.Frame.Source()] != "" { // the first frame of the new parent reports the gap
		return c.End(ctx, []string{f.ID}, nil)
	}
	return err
}
