package placement

import (
	"fmt"
	"slices"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/raftstore/state"
)

// isUnused reports whether no source, group or queue needs a cluster. It may still hold frames and
// objects that programs read by key.
func isUnused(v *state.View, c wire.ClusterName) bool {
	if v.CountMappingsTo(c) > 0 || len(v.HandoversOn(c)) > 0 {
		return false
	}
	return !slices.ContainsFunc(v.Ingestions(), func(row *wire.Ingestion) bool { return row.Queue != nil && row.Queue.Cluster == c })
}

// isDrained reports whether a cluster stays on a draining node, and is unused.
func isDrained(v *state.View, c *wire.Cluster, nodeBound bool) bool {
	n, registered := v.Node(nodeOf(c))
	return registered && n.Draining && StaysOnNode(c, nodeBound) && isUnused(v, c.Name)
}

// ExplainMaintenance rewrites, in place, the findings that are expected while a drained or an ephemeral
// node is off. It keeps their sentences, which programs may match. A node that is still in use keeps its findings.
func ExplainMaintenance(v *state.View, status *wire.Status, list []wire.Finding) []wire.Finding {
	nodeBound := IsNodeBound(status.Driver)
	for _, m := range status.Members {
		if m.Ephemeral && !m.Alive && !m.Voter && len(v.StorageOwnedBy(m.Name)) == 0 && !isNeeded(v, m.Name, nodeBound) {
			explainEphemeral(list, &m)
		}

		// On Kubernetes, the agent outlives the eviction of its node's other pods.
		if !m.Draining || (m.Alive && nodeBound) {
			continue
		}

		for i := range list {
			f := &list[i]
			switch {
			case f.What == m.Gone() && !isNeeded(v, m.Name, nodeBound):
				explainAgent(f, &m, len(v.StorageOwnedBy(m.Name)) > 0)
			case f.Check == findings.FrameDBs && f.Grade == wire.GradeWrong:
				if c, found := v.Cluster(f.Cluster); found && nodeOf(c) == m.Name && isDrained(v, c, nodeBound) {
					explainCluster(f, m.Name)
				}
			}
		}
	}
	return list
}

// isNeeded reports whether a draining node still has an input or a cluster in use.
func isNeeded(v *state.View, name wire.NodeName, nodeBound bool) bool {
	r := drainReport{fleet: &fleet{view: v}, name: name}
	r.addInputs(nodeBound)
	if len(r.Staying) > 0 || len(v.ClustersPlacedOn(name)) > 0 {
		return true
	}
	return slices.ContainsFunc(v.ClustersOwnedBy(name), func(c *wire.Cluster) bool { return !isDrained(v, c, nodeBound) })
}

func explainAgent(f *wire.Finding, m *wire.Member, hasData bool) {
	f.Notice = !m.Voter && !hasData
	f.Remedy = "It is drained, so no source needs it."
	if m.Voter {
		f.Remedy = "It is drained, but it still has a vote in Raft: keep the other voters up."
	}
	if hasData {
		f.Remedy += " The objects that only it has are unavailable meanwhile."
	}

	f.Remedy += " When it is back, end the drain."
	f.Command = fmt.Sprintf("framedb node drain %s --undo", m.Name)
}

func explainEphemeral(list []wire.Finding, m *wire.Member) {
	for i := range list {
		if f := &list[i]; f.What == m.Gone() {
			f.Notice = true
			f.Remedy = "It is ephemeral, and nothing needs it. On Kubernetes, it is forgotten after its Node. Elsewhere, remove it."
		}
	}
}

func explainCluster(f *wire.Finding, node wire.NodeName) {
	f.Grade, f.Notice = wire.GradeWarning, true
	f.Remedy = fmt.Sprintf("Its node %s is drained, so no source or group needs it. Frames and objects that stayed there may be unavailable.", node)
}
