package actors

import (
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/routing/placement"
	"github.com/framedb/framedb/raftstore/state"
)

// binding describes how an item is tied to its owner's node.
type binding int

const (
	// unbound items can be managed from any node.
	unbound binding = iota
	// bound items hold frames in the memory of the owner's node. A new owner recreates them
	// empty, so most of them wait for their node; see item.waits.
	bound
	// pinned items have data on the owner's disk, or name their node. They get a new owner
	// only when they or their node are removed.
	pinned
)

// item is the ownership state of a cluster or a persistent instance.
type item struct {
	state.Item
	tag         wire.NodeTag
	node        wire.NodeName // the only node that may run it, if it names one
	phase       wire.Phase
	reason      string
	owner       wire.NodeName
	epoch       uint64
	created     uint64 // distinguishes items that reuse a name
	generation  uint64
	binding     binding
	acrossNodes bool // a cluster across nodes
	// waits says that the item gets a new owner only when it or its node is removed.
	waits bool
	// isAtHome says that no former owner of a bucket still acts. The bucket has been ready on its node since its
	// last adoption, or the former owner has stopped its database for a move.
	isAtHome bool
	// hasCopies says that members serve the instance, whoever owns it.
	hasCopies bool
}

// bindings records which drivers are node-bound.
type bindings struct {
	clusters, storage bool
	// podDatabases is true on Kubernetes, where the databases of some buckets are node-bound.
	podDatabases bool
	// ephemeral reports whether a node is ephemeral. Only all sets it, for those who plan owners.
	ephemeral func(wire.NodeName) bool
}

func (b bindings) cluster(c *wire.Cluster) item {
	i := item{
		Item: state.Item{Cluster: c.Name}, tag: c.NodeTag, node: c.Node, phase: c.Status.Phase, reason: c.Status.Reason,
		owner: c.Status.Owner, epoch: c.Status.OwnerEpoch, created: c.CreateIndex, generation: c.Generation, acrossNodes: c.AcrossNodes,
	}
	switch {
	case !placement.StaysOnNode(c, b.clusters):
	case c.Node != "", c.Backup:
		i.binding = pinned
	default:
		i.binding = bound
	}

	isEphemeral := b.ephemeral != nil && b.ephemeral(c.Status.Owner)
	i.waits = i.binding != unbound && !placement.MayBeEmptied(c, isEphemeral)
	return i
}

func (b bindings) persistent(p *wire.PersistentInstance) item {
	i := item{
		Item: state.Item{Storage: p.ID}, tag: p.NodeTag, phase: p.Status.Phase, reason: p.Status.Reason,
		owner: p.Status.Owner, epoch: p.Status.OwnerEpoch, created: p.CreateIndex, generation: p.Generation,
		hasCopies: p.Status.CompleteCopies > 0,
	}
	if p.Bodies != nil {
		i.node = p.Bodies.Node
		isHandedOver := p.Move != nil && p.Move.Stage == wire.MoveChecking
		i.isAtHome = i.owner == i.node && (p.Status.Adoption == "" || isHandedOver) && !i.removing()
	}
	if i.node != "" || p.InAgentPod() || (b.storage && p.External == nil && !p.Layout().HasCopies) {
		i.binding, i.waits = pinned, true
	}
	return i
}

// leavesLeftovers reports whether an item leaves processes or data on a former owner's node, which
// only that node's driver can remove.
func (b bindings) leavesLeftovers(i state.Item) bool {
	if i.Storage != "" {
		return b.storage || b.podDatabases
	}
	return b.clusters
}

// all returns the clusters and then the persistent instances of a view, each sorted by
// name.
func (b bindings) all(v *state.View) []item {
	b.ephemeral = func(name wire.NodeName) bool {
		node, registered := v.Node(name)
		return registered && node.Ephemeral
	}
	return b.items(v.Clusters(), v.PersistentInstances())
}

func (b bindings) items(clusters []*wire.Cluster, storage []*wire.PersistentInstance) []item {
	items := make([]item, 0, len(clusters)+len(storage))
	for _, c := range clusters {
		items = append(items, b.cluster(c))
	}
	for _, p := range storage {
		items = append(items, b.persistent(p))
	}
	return items
}

func (i *item) removing() bool { return i.phase == wire.PhaseRemoving }

// fits reports whether a node has the item's tag. A bucket without a tag fits any node.
func (i *item) fits(n *wire.Node) bool { return i.tag == "" || n.Carries(i.tag) }

// isOnDisk reports whether the item is a persistent instance whose data is on its owner's disk.
func (i *item) isOnDisk() bool { return i.Storage != "" && i.binding == pinned }

// mayManage reports whether a node may manage an item that it owns. Removal needs no matching tag.
// Nor does data on the node's disk, which no other node could serve.
func mayManage(n *wire.Node, i *item) bool { return i.fits(n) || i.removing() || i.isOnDisk() }
