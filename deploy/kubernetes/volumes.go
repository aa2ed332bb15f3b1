package kubernetes

import (
	"cmp"
	"context"
	"reflect"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// claim returns the template of a member's backup volume.
func (d *Design) claim() corev1.PersistentVolumeClaim {
	own := &d.Spec.Kubernetes
	size := resource.MustParse(cmp.Or(own.StorageSize, d.Layout.StorageSize)) // checked by parseOverrides and Complete
	claim := corev1.PersistentVolumeClaim{
		TypeMeta:   typeMeta(corev1.SchemeGroupVersion, "PersistentVolumeClaim"),
		ObjectMeta: metav1.ObjectMeta{Name: dataVolume, Labels: objectLabels(d.Name, d.Spec.NodeTag)},
		Spec: corev1.PersistentVolumeClaimSpec{
			AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
			Resources:   corev1.VolumeResourceRequirements{Requests: corev1.ResourceList{corev1.ResourceStorage: size}},
		},
	}
	if class := cmp.Or(own.StorageClass, d.Layout.StorageClass); class != "" {
		claim.Spec.StorageClassName = &class
	}
	if own.StorageClass != "" {
		claim.Annotations = map[string]string{classAnnotation: own.StorageClass}
	}
	return claim
}

// matchesClaim reports whether a claim has the size and class of the design. If the
// design names no class, whichever class Kubernetes chose matches.
func (d *Design) matchesClaim(have *corev1.PersistentVolumeClaim) bool {
	want := d.claim()
	return have.Spec.Resources.Requests.Storage().Value() == want.Spec.Resources.Requests.Storage().Value() &&
		have.Annotations[classAnnotation] == want.Annotations[classAnnotation] &&
		(want.Spec.StorageClassName == nil || reflect.DeepEqual(have.Spec.StorageClassName, want.Spec.StorageClassName))
}

// matchesVolumes reports whether a StatefulSet has the design's claim templates.
func (d *Design) matchesVolumes(set *appsv1.StatefulSet) bool {
	have := set.Spec.VolumeClaimTemplates
	if !d.Spec.Backup {
		return len(have) == 0
	}
	return len(have) > 0 && d.matchesClaim(&have[0]) && reflect.DeepEqual(have[0].Spec.StorageClassName, d.claim().Spec.StorageClassName)
}

// replaceUnbound deletes outdated claims that never got a volume, and the pods that
// wait for them, so that a corrected class or size takes effect. The StatefulSet
// recreates both.
func (d *Driver) replaceUnbound(ctx context.Context, design *Design, s *clusterView) error {
	waiting := slices.DeleteFunc(slices.Clone(s.pods), func(p *corev1.Pod) bool { return whyUnscheduled(p) == "" })
	if !design.Spec.Backup || len(waiting) == 0 {
		return nil
	}
	claims, err := d.cfg.Client.Claims(d.cfg.Namespace).List(ctx, ofCluster(design.Name))
	if err != nil {
		return apiError("list the volumes of cluster "+string(design.Name), err)
	}
	for _, c := range claims.Items {
		i := slices.IndexFunc(waiting, func(p *corev1.Pod) bool { return c.Name == dataVolume+"-"+p.Name })
		if i < 0 || c.Spec.VolumeName != "" || design.matchesClaim(&c) {
			continue
		}
		d.log.Info("replacing an unbound volume claim that has an outdated class or size", "claim", c.Name)
		err := d.cfg.Client.Claims(d.cfg.Namespace).Delete(ctx, c.Name, metav1.DeleteOptions{
			Preconditions: &metav1.Preconditions{UID: &c.UID, ResourceVersion: &c.ResourceVersion}, // it may be bound by now
		})
		if err == nil {
			err = d.cfg.Client.Pods(d.cfg.Namespace).Delete(ctx, waiting[i].Name, *metav1.NewPreconditionDeleteOptions(string(waiting[i].UID)))
		}
		if err != nil && !apierrors.IsNotFound(err) && !apierrors.IsConflict(err) {
			return apiError("replace the volume claim "+c.Name, err)
		}
	}
	return nil
}
