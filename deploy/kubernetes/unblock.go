package kubernetes

import (
	"context"
	"errors"
	"slices"
	"strconv"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/framedb/framedb/client/wire"
)

// unblockSet creates and deletes pods in place of the StatefulSet's controller while backup is being switched on.
//
// That controller goes through the pods by ordinal, and tries to add the new volume to the first pod that lacks it.
// A pod's volumes are immutable, so it fails and never reaches the later pods. But the first pod may have
// the only copy of the data, and can restart only after a later one has started.
func (d *Driver) unblockSet(ctx context.Context, design *Design, cached *clusterView) error {
	if !design.Spec.Backup || !slices.ContainsFunc(cached.pods, func(p *corev1.Pod) bool { return claimOf(p) == "" }) {
		return nil
	}
	s, err := d.readAPI(ctx, design.Name)
	if err != nil {
		return err
	}
	if s.set == nil || !design.matchesVolumes(s.set) || !hasCurrentRevision(s.set) {
		return nil // the owner applies again while a member is missing or surplus
	}

	var problems []error
	blocked := false
	for _, member := range podsOf(design.Name, &s) {
		i := slices.IndexFunc(s.pods, func(p *corev1.Pod) bool { return p.Name == string(member.name) })
		switch {
		case !blocked:
			blocked = member.exists && claimOf(s.pods[i]) == ""
		case !member.exists:
			problems = append(problems, d.createMember(ctx, s.set, member.name, member.ordinal))
		case member.terminating:
		case member.ordinal >= replicasOf(s.set) || hasEnded(s.pods[i]):
			problems = append(problems, d.deleteMember(ctx, s.pods[i]))
		case member.node == "": // its claim may have been deleted since
			problems = append(problems, d.createMember(ctx, s.set, member.name, member.ordinal))
		}
	}
	return errors.Join(problems...)
}

// hasCurrentRevision reports whether the controller has named the revision of a StatefulSet's template.
func hasCurrentRevision(set *appsv1.StatefulSet) bool {
	return set.Status.ObservedGeneration == set.Generation && set.Status.UpdateRevision != ""
}

func hasEnded(p *corev1.Pod) bool {
	return p.Status.Phase == corev1.PodSucceeded || p.Status.Phase == corev1.PodFailed
}

// createMember creates a member's claim and pod, unless they exist.
func (d *Driver) createMember(ctx context.Context, set *appsv1.StatefulSet, id wire.FrameDBID, ordinal int) error {
	claim := set.Spec.VolumeClaimTemplates[0].DeepCopy()
	claim.Name = claimPrefix + string(id)
	claim.Labels = mergeLabels(claim.Labels, set.Spec.Selector.MatchLabels)

	_, err := d.cfg.Client.Claims(d.cfg.Namespace).Create(ctx, claim, metav1.CreateOptions{FieldManager: manager})
	if err != nil && !apierrors.IsAlreadyExists(err) {
		return apiError("create the volume "+claim.Name, err)
	}

	_, err = d.cfg.Client.Pods(d.cfg.Namespace).Create(ctx, podFrom(set, string(id), ordinal), metav1.CreateOptions{FieldManager: manager})
	if err != nil && !apierrors.IsAlreadyExists(err) {
		return apiError("create the pod "+string(id), err)
	}
	return nil
}

// podFrom returns a pod that the controller takes for its own.
func podFrom(set *appsv1.StatefulSet, name string, ordinal int) *corev1.Pod {
	template := set.Spec.Template.DeepCopy()
	p := &corev1.Pod{ObjectMeta: template.ObjectMeta, Spec: template.Spec}

	p.Name = name
	p.Labels = mergeLabels(p.Labels, map[string]string{
		appsv1.ControllerRevisionHashLabelKey: set.Status.UpdateRevision,
		appsv1.StatefulSetPodNameLabel:        name,
		appsv1.PodIndexLabel:                  strconv.Itoa(ordinal),
	})
	p.OwnerReferences = []metav1.OwnerReference{{
		APIVersion: appsv1.SchemeGroupVersion.String(), Kind: "StatefulSet", Name: set.Name, UID: set.UID, Controller: new(true),
	}}

	p.Spec.Hostname, p.Spec.Subdomain = name, set.Spec.ServiceName
	p.Spec.Volumes = append(p.Spec.Volumes, corev1.Volume{Name: dataVolume, VolumeSource: corev1.VolumeSource{
		PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claimPrefix + name},
	}})
	return p
}

func (d *Driver) deleteMember(ctx context.Context, p *corev1.Pod) error {
	err := d.cfg.Client.Pods(d.cfg.Namespace).Delete(ctx, p.Name, *metav1.NewPreconditionDeleteOptions(string(p.UID)))
	if err != nil && !apierrors.IsNotFound(err) && !apierrors.IsConflict(err) {
		return apiError("delete the pod "+p.Name, err)
	}
	return nil
}
