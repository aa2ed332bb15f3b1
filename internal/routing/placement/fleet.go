package placement

import (
	"cmp"
	"encoding/json"
	"slices"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/metadata"
	"github.com/framedb/framedb/raftstore/state"
)

// IsNodeBound returns deploy.Driver.NodeBound for those who know only the driver's name.
func IsNodeBound(driver string) bool { return driver != "kubernetes" }

// StaysOnNode reports whether a cluster keeps its owner during a drain, so that its sources
// have to leave it. Any other cluster gets a new owner, and takes its sources along.
func StaysOnNode(c *wire.Cluster, nodeBound bool) bool {
	return !c.AcrossNodes && (nodeBound || c.Node != "")
}

// MayBeEmptied reports whether another node may, unasked, recreate a cluster that stays on its owner's
// node. A cluster that has never had a master has nothing to lose.
func MayBeEmptied(c *wire.Cluster, ownerIsEphemeral bool) bool {
	if c.Node != "" || c.Backup {
		return false
	}

	isNew := c.Status.Phase == wire.PhaseCreating && c.Status.Master == ""
	return c.RecreateEmpty || ownerIsEphemeral || isNew
}

// fleet builds layouts from one view. They share their nodes, so that the plans of several tags
// keep a node's limit together.
type fleet struct {
	view     *state.View
	alive    map[wire.NodeName]bool
	cameras  map[wire.NodeName]int // never modified
	nodes    map[wire.NodeName]*node
	verdict  verdict
	suspects map[wire.ClusterName]bool // only the Mover knows any
}

func (f *fleet) node(name wire.NodeName) *node {
	if n := f.nodes[name]; n != nil {
		return n
	}

	n := &node{name: name, cameras: f.cameras[name]}
	if row, registered := f.view.Node(name); registered {
		n.maxCameras = row.MaxCameras
	}
	f.nodes[name] = n
	return n
}

// clusters returns the layout of a tag without its sources.
func (f *fleet) clusters(tag wire.NodeTag) (l layout) {
	for _, row := range f.view.ClustersOnTag(tag) {
		c := &cluster{name: row.Name, node: f.node(nodeOf(row)), open: f.isOpen(row), suspect: f.suspects[row.Name]}
		if row.CheckGroups() != nil {
			c.refuses |= withGroups
		}
		if metadata.CheckLocal("", row.Name, &row.ClusterSpec) != nil {
			c.refuses |= local
		}
		l = append(l, c)
	}
	return l
}

// layout reads all mappings of a tag. Sources that have one of the runs do not move.
func (f *fleet) layout(tag wire.NodeTag, running runs) layout {
	l := f.clusters(tag)
	for _, c := range l {
		for _, m := range f.view.MappingsTo(c.name) {
			if m.Stage != nil {
				continue // it follows its parent
			}

			var k kind
			c.sources++
			if LeadsCamera(f.view, m.Source, tag) {
				k = camera
				c.cameras++
			}

			if m.Placed && !running[c.name][m.Source] && !isPinned(f.view, m.Source, c.node.name) {
				k |= kindOf(m.Metadata)
				c.movable[k] = append(c.movable[k], m)
			}
		}
	}
	return l
}

func (f *fleet) isOpen(c *wire.Cluster) bool {
	owner, registered := f.view.Node(c.Status.Owner)
	return registered && f.alive[owner.Name] && !owner.Draining && owner.Carries(c.NodeTag) && f.hasMaster(c) && f.verdict.Unwell[c.Name] == ""
}

// hasMaster reports whether a cluster could take frames when its owner last reported.
func (f *fleet) hasMaster(c *wire.Cluster) bool {
	if c.Status.Phase == wire.PhaseDegraded {
		master, known := f.view.Instance(c.Status.Master)
		return known && master.Health == wire.HealthHealthy
	}
	return c.Status.Phase == wire.PhaseReady
}

func nodeOf(c *wire.Cluster) wire.NodeName { return cmp.Or(c.Status.Owner, c.Node) }

func kindOf(text json.RawMessage) (k kind) {
	if wire.HasGroups(text) {
		k |= withGroups
	}
	if metadata.IsLocal(text) {
		k |= local
	}
	return k
}

// placedTags returns the tags that have placed sources, in order.
func placedTags(v *state.View) (tags []wire.NodeTag) {
	for _, c := range v.Clusters() {
		if v.HasPlaced(c.Name) {
			tags = append(tags, c.NodeTag)
		}
	}
	slices.Sort(tags)
	return slices.Compact(tags)
}
