package placement

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

// BalancePlan has the fewest moves that make the available clusters of some tags even.
type BalancePlan struct {
	Moves []wire.Move
	// omitted says why each cluster is left out, on the tags that stay uneven for that reason.
	omitted []string
}

// CheckComplete reports whether the moves make the tags even. A node that has just returned is left
// out for some seconds, until gossip, its cluster's owner and the leader's probes have all noticed.
//
// Errors: ErrConflict, which names each cluster that is left out, and why.
func (b BalancePlan) CheckComplete() error {
	if len(b.omitted) == 0 {
		return nil
	}
	return wire.Errorf(wire.CodeConflict, "the balance leaves out %s", strings.Join(b.omitted, ", and "))
}

// Balance plans for a tag, or for all tags if tag is empty. It leaves out sources with runs, and
// clusters that take no sources now.
//
// Errors: ErrNoCluster, with Field "node_tag".
func (p *Planner) Balance(ctx context.Context, v *state.View, tag wire.NodeTag) (BalancePlan, error) {
	tags := placedTags(v)
	if tag != "" {
		if len(v.ClustersOnTag(tag)) == 0 {
			return BalancePlan{}, wire.InField("node_tag", wire.Errorf(wire.CodeNoCluster,
				"no cluster is on %q: framedb cluster list shows the tags", tag))
		}
		tags = slices.DeleteFunc(tags, func(other wire.NodeTag) bool { return other != tag })
	}

	f := p.fleet(v)
	open := slices.DeleteFunc(clustersOn(v, tags), func(c *wire.Cluster) bool { return !f.isOpen(c) })
	return f.balance(tags, p.runsOn(ctx, v, open, queryTimeout)), nil
}

// balance plans among the clusters that have told their runs.
func (f *fleet) balance(tags []wire.NodeTag, running runs) BalancePlan {
	plan := BalancePlan{Moves: []wire.Move{}}

	var layouts []layout
	for _, tag := range tags {
		l := f.layout(tag, running)
		for _, c := range l {
			c.open = running.answered(c.name)
		}

		for _, m := range l.balance() {
			move := wire.Move{Source: m.Source, NodeTag: tag, From: m.Cluster, To: m.to.name, Camera: m.kind.isCamera()}
			plan.Moves = append(plan.Moves, move)
		}
		layouts = append(layouts, l)
	}

	for _, l := range layouts {
		plan.omitted = append(plan.omitted, f.omissions(l)...)
	}
	return plan
}

// omissions opens the clusters of a balanced layout that are meant to take sources. If that makes
// another move necessary, it returns why each was closed.
func (f *fleet) omissions(l layout) (reasons []string) {
	for _, c := range l {
		row, _ := f.view.Cluster(c.name)
		if !c.open && !f.isRetired(row) {
			c.open = true
			reasons = append(reasons, fmt.Sprintf("cluster %s, because %s", c.name, f.whyClosed(row)))
		}
	}

	if _, from, _ := l.widestGap(); from == nil {
		return nil
	}
	return reasons
}

// isRetired reports whether a user has decided that a cluster gets no sources.
func (f *fleet) isRetired(c *wire.Cluster) bool {
	n, registered := f.view.Node(nodeOf(c))
	return c.Status.Phase == wire.PhaseRemoving || (registered && (n.Draining || !n.Carries(c.NodeTag)))
}

// whyClosed explains why a balance has left out a cluster that is not retired.
func (f *fleet) whyClosed(c *wire.Cluster) string {
	switch node := nodeOf(c); {
	case node != "" && !f.alive[node]:
		return fmt.Sprintf("its node %s does not answer", node)
	case f.verdict.Unwell[c.Name] != "":
		return string(f.verdict.Unwell[c.Name])
	case !f.isOpen(c):
		return "it is not ready"
	}
	return "its Redis does not answer"
}
