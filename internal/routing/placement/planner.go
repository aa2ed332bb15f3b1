// Package placement decides which cluster of a node tag gets a source: when it is mapped, when
// its node drains, dies or fails, and for balance. A [Planner] answers questions on any agent. The
// [Mover] of the Raft leader makes the moves that no user asks for one by one.
package placement

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/raftstore/state"
)

const (
	// CamerasPerSecond paces drains and balancing. The start of a decoder is expensive, so many
	// at once would lengthen the pause of each.
	CamerasPerSecond = 4
	// queryTimeout limits a question to a cluster on behalf of a user.
	queryTimeout = 3 * time.Second
)

// Planner plans from a view of the store, and changes nothing. It is safe for concurrent use.
type Planner struct {
	driver    string
	nodeBound bool
	members   func() []wire.Member
	clusters  *clusterpool.Pool
	cameras   cameraCache
	verdicts  verdicts
}

// NewPlanner returns a Planner for the named driver. members tells which agents are alive.
func NewPlanner(driver string, members func() []wire.Member, clusters *clusterpool.Pool) *Planner {
	return &Planner{driver: driver, nodeBound: IsNodeBound(driver), members: members, clusters: clusters}
}

func (p *Planner) fleet(v *state.View) *fleet {
	f := &fleet{view: v, alive: map[wire.NodeName]bool{}, cameras: p.cameras.get(v), nodes: map[wire.NodeName]*node{}}
	f.verdict = p.verdicts.get(v, verdictAge)
	for _, m := range p.members() {
		f.alive[m.Name] = m.Alive
	}
	return f
}

// Choose returns the cluster for a new mapping that names none. isCamera says that the source
// has a camera that will follow the mapping, or is about to get one. An empty name leaves the
// choice to the store, which takes the cluster with the fewest mappings.
//
// Errors, only for a placed mapping: ErrNoCluster (no cluster can take it now) and ErrConflict
// (the tag is full), both with Field "node_tag".
func (p *Planner) Choose(v *state.View, m state.CreateMapping, isCamera bool) (wire.ClusterName, error) {
	if !m.Placed && len(v.ClustersOnTag(m.NodeTag)) < 2 {
		return "", nil
	}

	l := p.fleet(v).clusters(m.NodeTag)
	for _, c := range l {
		c.sources = v.CountMappingsTo(c.name)
	}

	// If only the mappings matter, the store chooses better: it also sees concurrent requests.
	k := kindOf(m.Metadata)
	if !slices.ContainsFunc(l, func(c *cluster) bool { return !c.takes(k|camera) || c.node.cameras != l[0].node.cameras }) {
		return "", nil
	}

	// Any source may get a camera next, so a full node is the last resort.
	if best := l.best(k|camera, byCameras); best != nil {
		return best.name, nil
	}

	switch best := l.best(k, byCameras); {
	case best != nil && m.Placed && isCamera:
		return "", wire.InField("node_tag", wire.Errorf(wire.CodeConflict,
			"%s is full: raise max_cameras on one of its nodes, or add a node with a cluster", m.NodeTag))
	case best != nil:
		return best.name, nil
	case m.Placed:
		return "", wire.InField("node_tag", wire.Errorf(wire.CodeNoCluster,
			"%s: see framedb status, or create another cluster there", l.whyNoRoom(m.NodeTag, k)))
	}
	return "", nil // programs may map sources before their clusters are ready
}

// whyNoRoom explains why no cluster takes a kind.
func (l layout) whyNoRoom(tag wire.NodeTag, k kind) string {
	switch {
	case l.emptiest(0) == nil:
		return "no cluster on " + string(tag) + " is ready on a node that takes work"
	case l.emptiest(k&withGroups) == nil:
		return "the available clusters on " + string(tag) + " evict frames, which consumer groups must not lose"
	case l.emptiest(k&^camera) == nil:
		return "the available clusters on " + string(tag) + " have backup or across_nodes, which a local source cannot use"
	}
	return "the available nodes of " + string(tag) + " have reached their max_cameras"
}

func clustersOn(v *state.View, tags []wire.NodeTag) (all []*wire.Cluster) {
	for _, tag := range tags {
		all = append(all, v.ClustersOnTag(tag)...)
	}
	return all
}

// runs holds the sources that have a run, for each cluster that has answered.
type runs map[wire.ClusterName]map[wire.SourceID]bool

func (r runs) answered(c wire.ClusterName) bool { return r[c] != nil }

// runsOn asks all clusters at once, so that dead ones cost one timeout together.
func (p *Planner) runsOn(ctx context.Context, v *state.View, clusters []*wire.Cluster, timeout time.Duration) runs {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	answers := inParallel(clusters, func(c *wire.Cluster) map[wire.SourceID]bool {
		client, err := p.clusters.Get(v, c.Name)
		if err != nil {
			return nil
		}
		running, err := clusterpool.Groups(client).SourcesWithRuns(ctx)
		if err != nil {
			return nil
		}
		return running
	})

	all := runs{}
	for i, c := range clusters {
		all[c.Name] = answers[i]
	}
	return all
}

// inParallel calls f for all items at once, and returns the results in their order. It raises a
// panic of f again in the caller, whose actor or connection recovers from it.
func inParallel[T, R any](items []T, f func(T) R) []R {
	results := make([]R, len(items))
	panics := make([]any, len(items))

	var calls sync.WaitGroup
	for i, item := range items {
		calls.Go(func() {
			defer func() { panics[i] = recover() }()
			results[i] = f(item)
		})
	}
	calls.Wait()

	for _, reason := range panics {
		if reason != nil {
			panic(reason)
		}
	}
	return results
}
