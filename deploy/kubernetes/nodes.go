package kubernetes

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/cache"

	"github.com/framedb/framedb/client/wire"
)

// tagInterval is the interval at which an unchanged tag is reported again, in case a report
// was lost.
const tagInterval = 5 * time.Second

// Node is a node of Kubernetes, whether or not an agent is on it.
type Node struct {
	Name wire.NodeName
	// Labels holds all labels of the node.
	Labels map[string]string
	// Info describes the node's system, for example kubeletVersion.
	Info map[string]string
	// Address is the internal IP address, Hostname the host's own name.
	Address, Hostname string
}

// Tag is the node's tag, empty when it has none.
func (n *Node) Tag() wire.NodeTag { return wire.NodeTag(n.Labels[tagLabel]) }

// Pod is a pod of a member.
type Pod struct {
	Name wire.FrameDBID
	IP   string
}

// FollowNode calls report with this node's state: at the start, on every change and every few seconds.
// Calls are sequential, and repeated ones must be cheap. It also reports that a Node which it has seen
// is deleted. It returns when ctx ends.
func (d *Driver) FollowNode(ctx context.Context, report func(context.Context, NodeState) error) error {
	return d.followNode(ctx, tagInterval, report)
}

func (d *Driver) followNode(ctx context.Context, interval time.Duration, report func(context.Context, NodeState) error) error {
	node := d.ownNode()
	changed := make(chan struct{}, 1)
	poke := func(any) {
		select {
		case changed <- struct{}{}:
		default:
		}
	}
	_, err := node.AddEventHandler(cache.ResourceEventHandlerFuncs{AddFunc: poke, DeleteFunc: poke, UpdateFunc: func(_, now any) { poke(now) }})
	if err != nil {
		return fmt.Errorf("watch this node: %w", err)
	}
	watching := make(chan struct{})
	go func() {
		defer close(watching)
		node.Run(ctx.Done())
	}()
	defer func() { <-watching }()
	ticker := time.NewTicker(interval)
	defer ticker.Stop()

	hasExisted := false
	for {
		select {
		case <-changed:
		case <-ticker.C:
		case <-ctx.Done():
			return nil
		}

		var state NodeState
		if own := d.cachedNode(node); own != nil {
			state, hasExisted = stateOf(own), true
			d.marks.seen = &own.ObjectMeta
		}
		if !hasExisted {
			continue
		}

		if err := report(ctx, state); err != nil && ctx.Err() == nil {
			d.log.Warn("could not register the node's tag, will retry", "tag", state.Tag(), "err", err)
		}
	}
}

// ownNode returns an informer for this agent's node. It caches only the node's metadata, cordon and taints.
func (d *Driver) ownNode() cache.SharedIndexInformer {
	return newInformer(d.cfg.Client, d.cfg.Client.Nodes(), new(corev1.Node), nodeNamed(d.cfg.Node), slim, d.log)
}

func nodeNamed(name wire.NodeName) metav1.ListOptions {
	return metav1.ListOptions{FieldSelector: fields.OneTermEqualSelector("metadata.name", string(name)).String()}
}

// cachedNode returns this agent's node, which the caller must not change, or nil.
func (d *Driver) cachedNode(node cache.SharedIndexInformer) *corev1.Node {
	obj, found, err := node.GetStore().GetByKey(string(d.cfg.Node))
	n, ok := obj.(*corev1.Node)
	if err != nil || !found || !ok {
		return nil
	}
	return n
}

// Nodes lists all nodes, sorted by name.
//
// Errors: ErrUnavailable.
func (d *Driver) Nodes(ctx context.Context) ([]Node, error) { return Nodes(ctx, d.cfg.Client) }

// Nodes is Driver.Nodes without a driver.
func Nodes(ctx context.Context, client Client) ([]Node, error) {
	list, err := client.Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, apiError("list the nodes", err)
	}
	nodes := make([]Node, 0, len(list.Items))
	for i := range list.Items {
		nodes = append(nodes, nodeOf(&list.Items[i]))
	}
	slices.SortFunc(nodes, func(a, b Node) int { return cmp.Compare(a.Name, b.Name) })
	return nodes, nil
}

// LabelNode sets a node's tag label. An empty tag removes it.
//
// Errors: ErrNotFound, ErrInvalidArgument, ErrUnavailable.
func (d *Driver) LabelNode(ctx context.Context, name wire.NodeName, tag wire.NodeTag) (Node, error) {
	var value *string // null removes the label
	if tag != "" {
		value = (*string)(&tag)
	}
	patch, err := json.Marshal(map[string]any{"metadata": map[string]any{"labels": map[string]any{tagLabel: value}}})
	if err != nil {
		return Node{}, err
	}
	n, err := d.cfg.Client.Nodes().Patch(ctx, string(name), types.MergePatchType, patch, metav1.PatchOptions{FieldManager: manager})
	switch {
	case apierrors.IsNotFound(err):
		return Node{}, wire.Errorf(wire.CodeNotFound, "Kubernetes has no node %q", name)
	case err != nil:
		return Node{}, apiError("label node "+string(name), err)
	}
	return nodeOf(n), nil
}

// PodsOn lists the members' pods on a node, sorted by name.
//
// Errors: ErrUnavailable.
func (d *Driver) PodsOn(ctx context.Context, name wire.NodeName) ([]Pod, error) {
	list, err := d.cfg.Client.Pods(d.cfg.Namespace).List(ctx, metav1.ListOptions{
		LabelSelector: releaseLabel + "," + appLabel + "=redis",
		FieldSelector: fields.OneTermEqualSelector("spec.nodeName", string(name)).String(),
	})
	if err != nil {
		return nil, apiError("list the pods of node "+string(name), err)
	}
	pods := []Pod{}
	for _, p := range list.Items {
		if id := wire.FrameDBID(p.Name); isMember(id) {
			pods = append(pods, Pod{Name: id, IP: p.Status.PodIP})
		}
	}
	slices.SortFunc(pods, func(a, b Pod) int { return cmp.Compare(a.Name, b.Name) })
	return pods, nil
}

func nodeOf(n *corev1.Node) Node {
	i := n.Status.NodeInfo
	node := Node{Name: wire.NodeName(n.Name), Labels: n.Labels, Info: map[string]string{
		"architecture": i.Architecture, "operatingSystem": i.OperatingSystem, "osImage": i.OSImage,
		"kernelVersion": i.KernelVersion, "kubeletVersion": i.KubeletVersion, "containerRuntimeVersion": i.ContainerRuntimeVersion,
	}}
	for _, a := range n.Status.Addresses {
		switch {
		case a.Type == corev1.NodeHostName:
			node.Hostname = a.Address
		case a.Type == corev1.NodeInternalIP && node.Address == "":
			node.Address = a.Address
		}
	}
	return node
}
