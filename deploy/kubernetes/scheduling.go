package kubernetes

import (
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"

	"github.com/framedb/framedb/client/wire"
)

// Fleet tells a driver what the store knows. Its methods must not block, and must be safe for concurrent use.
type Fleet interface {
	// NodesOf returns the nodes with a tag, including drained ones.
	NodesOf(wire.NodeTag) []wire.NodeName
	// IsSingle reports whether a cluster has one member, apart from a temporary second one.
	IsSingle(wire.ClusterName) bool
	// MustLeave reports whether a cluster's member has to move off a drained node.
	MustLeave(wire.ClusterName, wire.NodeName) bool
}

// scheduling holds the inputs of a design that depend on the nodes.
type scheduling struct {
	// unbudgeted is true if a disruption budget could only block a drain: the cluster has a
	// single member, or an evicted member has no other node to start on.
	unbudgeted bool
	// avoided lists the drained nodes that the pods leave or have left, sorted.
	avoided []string
}

func (s scheduling) equal(other scheduling) bool {
	return s.unbudgeted == other.unbudgeted && slices.Equal(s.avoided, other.avoided)
}

func (d *Driver) schedulingOf(name wire.ClusterName, spec *wire.ClusterSpec, s *clusterView) scheduling {
	fleet := d.cfg.Fleet
	if fleet == nil {
		return scheduling{}
	}

	// The avoided nodes are part of the template. So a cluster avoids only nodes that it has
	// been on, or each drain would restart all clusters of the tag.
	nodes := avoidedBy(s.set)
	for _, p := range s.pods {
		nodes = append(nodes, p.Spec.NodeName)
	}
	nodes = slices.DeleteFunc(nodes, func(node string) bool { return !fleet.MustLeave(name, wire.NodeName(node)) })
	slices.Sort(nodes)

	return scheduling{
		unbudgeted: fleet.IsSingle(name) || isConfined(fleet.NodesOf(spec.NodeTag), s),
		avoided:    slices.Compact(nodes),
	}
}

// isConfined reports whether a tag's nodes offer no pod another place. A pod stays on a node that has lost the tag.
func isConfined(tagged []wire.NodeName, s *clusterView) bool {
	if len(tagged) != 1 {
		return len(tagged) == 0
	}

	for _, p := range s.pods {
		if p.Spec.NodeName != "" && p.Spec.NodeName != string(tagged[0]) {
			return false
		}
	}
	return true
}

// avoidedBy returns the nodes that a StatefulSet's pods avoid. set may be nil.
func avoidedBy(set *appsv1.StatefulSet) []string {
	if set == nil {
		return nil
	}
	return strings.Fields(set.Annotations[avoidsAnnotation])
}
