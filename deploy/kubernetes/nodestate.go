package kubernetes

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/framedb/framedb/client/wire"
)

// removalTaints announce that a node is about to go. Cluster Autoscaler's
// DeletionCandidateOfClusterAutoscaler is not among them: it marks each node that is little used.
var removalTaints = [...]string{
	corev1.TaintNodeUnschedulable,
	corev1.TaintNodeOutOfService,
	"ToBeDeletedByClusterAutoscaler",
	"karpenter.sh/disrupted",
	"karpenter.sh/disruption", // before Karpenter 1.0
	"cloud.google.com/impending-node-termination",
	"aws-node-termination-handler/spot-itn",
	"aws-node-termination-handler/asg-lifecycle-termination",
}

var controlPlaneTaints = [...]string{"node-role.kubernetes.io/control-plane", "node-role.kubernetes.io/master"}

// NodeState is what an agent follows of a Node.
type NodeState struct {
	// Exists is false if the API server has no such Node. The other fields are then empty.
	Exists bool
	// Labels holds all labels of the node. The caller must not change them.
	Labels map[string]string
	// Cordoned is true if the node is unschedulable, is being deleted, or has the taint with which
	// an autoscaler announces its removal.
	Cordoned bool
	// ControlPlane is true if a taint reserves the node for the control plane.
	ControlPlane bool
}

// Tag is the node's tag, empty when it has none. Every valid label value is a valid tag or empty.
func (n NodeState) Tag() wire.NodeTag { return wire.NodeTag(n.Labels[tagLabel]) }

// NodeState asks the API server for a Node. Only an answer without it means that it does not exist.
//
// Errors: ErrUnavailable.
func (d *Driver) NodeState(ctx context.Context, name wire.NodeName) (NodeState, error) {
	// A list needs no further right, and a proxy's 404 cannot pass for its answer.
	list, err := d.cfg.Client.Nodes().List(ctx, nodeNamed(name))
	if err != nil {
		return NodeState{}, apiError("read node "+string(name), err)
	}

	for i := range list.Items {
		if list.Items[i].Name == string(name) {
			return stateOf(&list.Items[i]), nil
		}
	}
	return NodeState{}, nil
}

func stateOf(n *corev1.Node) NodeState {
	return NodeState{
		Exists:       true,
		Labels:       n.Labels,
		Cordoned:     n.Spec.Unschedulable || n.DeletionTimestamp != nil || hasTaint(n, removalTaints[:]),
		ControlPlane: hasTaint(n, controlPlaneTaints[:]),
	}
}

// hasTaint reports whether a taint with one of the keys keeps pods off the node.
func hasTaint(n *corev1.Node, keys []string) bool {
	return slices.ContainsFunc(n.Spec.Taints, func(t corev1.Taint) bool {
		return t.Effect != corev1.TaintEffectPreferNoSchedule && slices.Contains(keys, t.Key)
	})
}
