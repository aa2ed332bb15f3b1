package placement

import (
	"context"
	"slices"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

// watchedTags returns the tags that have placed sources, or will probably get them, in order.
func watchedTags(v *state.View) []wire.NodeTag {
	tags := placedTags(v)
	for _, c := range v.Clusters() {
		if c.Node != "" {
			tags = append(tags, c.NodeTag)
		}
	}
	slices.Sort(tags)
	return slices.Compact(tags)
}

// withChoice returns the clusters of those tags on which a source could go to more than one.
func withChoice(v *state.View, tags []wire.NodeTag) (all []*wire.Cluster) {
	for _, tag := range tags {
		if clusters := v.ClustersOnTag(tag); len(clusters) > 1 {
			all = append(all, clusters...)
		}
	}
	return all
}

// probe asks the agents of the tags' clusters, and then their Redis.
func (m *Mover) probe(ctx context.Context, v *state.View, tags []wire.NodeTag) *probes {
	p := &probes{alive: map[wire.NodeName]bool{}, onlyAPI: map[wire.NodeName]bool{}, reports: map[wire.NodeName]*report{}}
	clusters := clustersOn(v, tags)
	silent := m.probeAgents(ctx, v, clusters, p)

	live := slices.DeleteFunc(withChoice(v, tags), func(c *wire.Cluster) bool { return !p.alive[nodeOf(c)] })
	asked := slices.DeleteFunc(clusters, func(c *wire.Cluster) bool { return !slices.Contains(live, c) && !m.mayLeave(v, c, p) })

	var onRaft, onAPI []bool
	inParallel([]func(){
		func() { p.running = m.runsOn(ctx, v, asked) },
		func() { onRaft, onAPI = m.probeSilent(ctx, silent) },
	}, func(step func()) bool {
		step()
		return true
	})

	for i, n := range silent {
		p.alive[n.Name], p.onlyAPI[n.Name] = onRaft[i], onAPI[i] && !onRaft[i]
	}

	answered := 0
	for _, c := range live {
		if p.running.answered(c.Name) {
			answered++
		}
	}
	p.doubtful = 2*answered <= len(live)
	return p
}

func (m *Mover) runsOn(ctx context.Context, v *state.View, clusters []*wire.Cluster) runs {
	if m.fakeRedis != nil {
		return m.fakeRedis(clusters)
	}
	return m.Planner.runsOn(ctx, v, clusters, roundInterval)
}

// mayLeave reports whether a cluster has placed sources, and a node that is silent or draining.
func (m *Mover) mayLeave(v *state.View, c *wire.Cluster, p *probes) bool {
	n, registered := v.Node(nodeOf(c))
	if !registered || c.AcrossNodes || !v.HasPlaced(c.Name) {
		return false // a cluster across nodes fails over instead
	}
	return !p.alive[n.Name] || (n.Draining && StaysOnNode(c, m.Planner.nodeBound))
}

// probeAgents fills in which of the clusters' nodes answer, and their reports. It returns the others.
func (m *Mover) probeAgents(ctx context.Context, v *state.View, clusters []*wire.Cluster, p *probes) (silent []*wire.Node) {
	ctx, cancel := context.WithTimeout(ctx, roundInterval)
	defer cancel()

	var nodes []*wire.Node
	for _, n := range v.Nodes() {
		if slices.ContainsFunc(clusters, func(c *wire.Cluster) bool { return nodeOf(c) == n.Name }) {
			nodes = append(nodes, n)
		}
	}

	type answer struct {
		alive  bool
		report *report
	}
	answers := inParallel(nodes, func(n *wire.Node) answer {
		r, err := ask[report](ctx, m.Network, n.Name, request{Try: m.trials[n.Name]})
		if err != nil {
			return answer{}
		}
		return answer{true, &r}
	})

	for i, n := range nodes {
		p.alive[n.Name], p.reports[n.Name] = answers[i].alive, answers[i].report
		if !answers[i].alive {
			silent = append(silent, n)
		}
	}
	return silent
}

// probeSilent asks the silent nodes again, on both ports. A report may have hung, as on a hung disk.
// Such a node still hears the leader and runs its cameras, so it must not count as cut off.
func (m *Mover) probeSilent(ctx context.Context, silent []*wire.Node) (onRaft, onAPI []bool) {
	ctx, cancel := context.WithTimeout(ctx, roundInterval)
	defer cancel()

	ports := []func(context.Context, *wire.Node) bool{m.Answers, m.ServesAPI}
	answers := inParallel(ports, func(answers func(context.Context, *wire.Node) bool) []bool {
		return inParallel(silent, func(n *wire.Node) bool { return answers(ctx, n) })
	})
	return answers[0], answers[1]
}
