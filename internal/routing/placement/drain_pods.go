package placement

import (
	"slices"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

// PodMustLeave reports whether a drain moves a cluster's only member off a node on Kubernetes.
//
// A member with backup stays, because its volume outlives the eviction, and may be tied to the node.
// A cordon alone moves nothing, because the eviction follows before a copy could end.
func PodMustLeave(v *state.View, c *wire.Cluster, name wire.NodeName) bool {
	if c.Replicas != 1 || c.Backup || c.Node != "" || c.Status.Phase == wire.PhaseRemoving {
		return false
	}

	node, registered := v.Node(name)
	isDrainedByUser := registered && (node.DrainRequested || (node.Draining && !node.Cordoned))
	takesPods := func(n *wire.Node) bool { return !n.Draining && !n.Deleted }
	return isDrainedByUser && slices.ContainsFunc(v.NodesWithTag(c.NodeTag), takesPods)
}

// addSingleMembers waits for the members that have to leave the node.
func (r *drainReport) addSingleMembers() {
	isOnNode := func(in *wire.Instance) bool { return in.Node == r.name }
	for _, c := range r.view.Clusters() {
		if PodMustLeave(r.view, c, r.name) && slices.ContainsFunc(r.view.InstancesOf(c.Name), isOnNode) {
			r.Pending = append(r.Pending, wire.DrainItem{
				Cluster: c.Name,
				Reason:  "its only member has yet to move to another node",
				Command: "framedb cluster info " + string(c.Name),
			})
		}
	}
}

// EmptiedByEviction returns the clusters that lose their data when Kubernetes evicts the pods of a node.
// They have all members there, no backup, and no disruption budget.
func EmptiedByEviction(st *wire.Status, instances []wire.Resolved, name wire.NodeName) (emptied []wire.ClusterName) {
	if IsNodeBound(st.Driver) {
		return nil
	}

	here, elsewhere := map[wire.ClusterName]bool{}, map[wire.ClusterName]bool{}
	for _, in := range instances {
		if in.Node == name {
			here[in.Cluster] = true
		} else if in.Node != "" {
			elsewhere[in.Cluster] = true
		}
	}

	for _, c := range st.Clusters {
		hasOtherNode := slices.ContainsFunc(st.Members, func(m wire.Member) bool {
			return m.Name != name && !m.Deleted && slices.Contains(m.Tags, c.NodeTag)
		})
		hasBudget := c.Replicas > 1 && c.Node == "" && hasOtherNode
		if here[c.Name] && !elsewhere[c.Name] && !c.Backup && !hasBudget {
			emptied = append(emptied, c.Name)
		}
	}
	return emptied
}
