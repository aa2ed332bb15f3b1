package kubernetes

import (
	"context"
	"encoding/json"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy/sockets"
)

// ServeTag implements deploy.Driver. It labels the member's pod, and the agent on the
// pod's node creates the link. An empty member removes only the label that this agent set,
// because agents on other nodes may serve the same tag.
func (d *Driver) ServeTag(ctx context.Context, tag wire.NodeTag, member wire.FrameDBID) error {
	if err := sockets.CheckTag(d.cfg.SocketDir, tag); err != nil {
		return err
	}
	cluster, _, ok := member.SplitMember()
	if member != "" && !ok {
		return wire.InField("framedb_id", wire.Errorf(wire.CodeInvalidArgument, "%q is not the ID of a member", member))
	}
	before := d.servedBy(tag)
	if before != "" && before != member {
		if err := d.label(ctx, before, servesLabel, ""); err != nil {
			return err
		}
	}
	for _, p := range d.marked(cluster, tag) {
		if wire.FrameDBID(p.Name) != member {
			if err := d.label(ctx, wire.FrameDBID(p.Name), servesLabel, ""); err != nil {
				return err
			}
		}
	}
	if member != "" && !d.isMarked(member, tag) {
		if err := d.label(ctx, member, servesLabel, string(tag)); err != nil {
			return err
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if member == "" {
		delete(d.serving, tag)
	} else {
		d.serving[tag] = member
	}
	return nil
}

func (d *Driver) servedBy(tag wire.NodeTag) wire.FrameDBID {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.serving[tag]
}

// marked returns the cached pods of a cluster that are labelled as serving the tag.
func (d *Driver) marked(cluster wire.ClusterName, tag wire.NodeTag) []*corev1.Pod {
	var all []*corev1.Pod
	if w := d.watchesOf(cluster); w != nil {
		for _, obj := range w.pods.GetStore().List() {
			p, ok := obj.(*corev1.Pod)
			if ok && p.Labels[releaseLabel] == string(cluster) && p.Labels[servesLabel] == string(tag) {
				all = append(all, p)
			}
		}
	}
	return all
}

func (d *Driver) isMarked(member wire.FrameDBID, tag wire.NodeTag) bool {
	cluster, _, _ := member.SplitMember()
	for _, p := range d.marked(cluster, tag) {
		if p.Name == string(member) {
			return true
		}
	}
	return false
}

// dropStaleTag removes the tag's label from the pods of a cluster that does not
// serve the tag. A former owner, or this agent before a restart, may have left it.
func (d *Driver) dropStaleTag(ctx context.Context, cluster wire.ClusterName, tag wire.NodeTag) error {
	if serving, _, _ := d.servedBy(tag).SplitMember(); serving == cluster {
		return nil
	}
	for _, p := range d.marked(cluster, tag) {
		if err := d.label(ctx, wire.FrameDBID(p.Name), servesLabel, ""); err != nil {
			return err
		}
	}
	return nil
}

// label sets a label of a pod. An empty value removes it, which also succeeds if
// the pod is gone.
func (d *Driver) label(ctx context.Context, member wire.FrameDBID, key, value string) error {
	labels := map[string]any{key: nil}
	if value != "" {
		labels[key] = value
	}
	patch, err := json.Marshal(map[string]any{"metadata": map[string]any{"labels": labels}})
	if err != nil {
		return err
	}
	_, err = d.cfg.Client.Pods(d.cfg.Namespace).Patch(ctx, string(member), types.MergePatchType, patch,
		metav1.PatchOptions{FieldManager: manager})
	if err != nil && !(value == "" && apierrors.IsNotFound(err)) {
		return apiError("label the pod "+string(member), err)
	}
	return nil
}
