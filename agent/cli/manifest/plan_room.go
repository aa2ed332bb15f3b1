package manifest

import (
	"cmp"
	"math"
	"slices"

	"github.com/framedb/framedb/client/wire"
)

// room counts the cameras of each node as the agent will while a plan is applied; see placement.CheckRoom.
// Where it cannot know the agent's choice, it assumes the best, so that it refuses no file that fits.
type room struct {
	*planner
	limits  map[wire.NodeName]int
	cameras map[wire.NodeName]int
	owners  map[string]wire.NodeName // of the clusters and persistent instances that exist
	// leading has the mapping that each source's camera follows. A new placed one has no cluster.
	leading map[wire.SourceID]mapping
	onTag   map[wire.NodeTag][]wire.NodeName // the results of nodesOf
}

// checkRoom reports the cameras that max_cameras would refuse. Pruned ones still count, because they go last.
func (p *planner) checkRoom() {
	if !slices.ContainsFunc(p.live.nodes, func(n wire.Node) bool { return n.MaxCameras > 0 }) {
		return
	}

	r := p.newRoom()
	runsOn := map[wire.SourceID]wire.NodeName{}
	for _, in := range p.live.ingestions {
		runsOn[in.Source], _ = r.nodeOf(in)
		r.cameras[runsOn[in.Source]]++
	}

	for i, in := range p.file.Ingestions {
		former := runsOn[in.Source]
		r.cameras[former]--

		node, isPlaced := r.nodeOf(in)
		if isPlaced && node != former && r.free(node) <= 0 {
			p.check(entry{entryID{KindIngestion, string(in.Source)}, "ingestions", i}, invalid("camera",
				"node %s would exceed its max_cameras of %d: raise that, add a node with a cluster, or first remove or move a camera", node, r.limits[node]))
		}
		r.cameras[node]++
	}
}

func (p *planner) newRoom() *room {
	r := &room{
		planner: p, limits: map[wire.NodeName]int{}, cameras: map[wire.NodeName]int{}, owners: map[string]wire.NodeName{},
		leading: map[wire.SourceID]mapping{}, onTag: map[wire.NodeTag][]wire.NodeName{},
	}
	for _, n := range p.live.nodes {
		r.limits[n.Name] = n.MaxCameras
	}
	for _, c := range p.file.Clusters {
		r.owners[string(c.Name)] = c.Node
	}
	for _, c := range p.live.clusters {
		r.owners[string(c.Name)] = cmp.Or(c.Status.Owner, c.Node)
	}
	for _, s := range p.live.storage {
		r.owners[string(s.ID)] = s.Status.Owner
	}

	for _, m := range p.live.mappings {
		r.addMapping(m)
	}
	for _, m := range p.file.Mappings {
		m.placed = m.Cluster == ""
		if !m.placed {
			m.NodeTag = p.clusters[m.Cluster].NodeTag
		}
		r.addMapping(m)
	}
	return r
}

// addMapping keeps the mapping with a source's first node tag. A placed one stays on its cluster.
func (r *room) addMapping(m mapping) {
	old, exists := r.leading[m.Source]
	if old.NodeTag == m.NodeTag {
		m.Cluster = cmp.Or(m.Cluster, old.Cluster)
	}
	if !exists || m.NodeTag <= old.NodeTag {
		r.leading[m.Source] = m
	}
}

func (r *room) free(node wire.NodeName) int {
	if r.limits[node] == 0 {
		return math.MaxInt
	}
	return r.limits[node] - r.cameras[node]
}

func (r *room) roomiestFirst(a, b wire.NodeName) int { return cmp.Compare(r.free(b), r.free(a)) }

// nodeOf returns the node of an ingestion's camera, or "", and whether the camera follows a placed mapping.
func (r *room) nodeOf(in ingestion) (node wire.NodeName, isPlaced bool) {
	m, isMapped := r.leading[in.Source]
	switch {
	case in.Camera == nil:
		return "", false
	case in.Camera.Node != "" || in.Target != "" || !isMapped:
		return cmp.Or(in.Camera.Node, r.owners[string(in.Target)]), false
	case r.owners[string(m.Cluster)] != "":
		return r.owners[string(m.Cluster)], m.placed
	}

	if nodes := r.nodesOf(m.NodeTag); len(nodes) > 0 {
		node = slices.MinFunc(nodes, r.roomiestFirst)
	}
	return node, m.placed
}

// nodesOf returns the nodes that take work and will have a cluster of a tag.
func (r *room) nodesOf(tag wire.NodeTag) []wire.NodeName {
	if nodes, known := r.onTag[tag]; known {
		return nodes
	}

	clusters := map[wire.NodeName]int{} // "" for those whose node is not chosen yet
	for name, c := range r.clusters {
		if c.NodeTag == tag {
			clusters[r.owners[string(name)]]++
		}
	}

	var nodes, others []wire.NodeName
	for _, m := range r.live.members {
		switch {
		case !m.Alive || m.Draining:
		case clusters[m.Name] > 0:
			nodes = append(nodes, m.Name)
		case slices.Contains(m.Tags, tag):
			others = append(others, m.Name)
		}
	}

	slices.SortStableFunc(others, r.roomiestFirst)
	r.onTag[tag] = append(nodes, others[:min(len(others), clusters[""])]...)
	return r.onTag[tag]
}
