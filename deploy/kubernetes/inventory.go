package kubernetes

import (
	"context"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/framedb/framedb/client/wire"
)

// inventory holds the existing objects that have a cluster's names, and tells its own from foreign ones.
type inventory struct {
	cluster wire.ClusterName
	set     *appsv1.StatefulSet // nil if there is none
	objects []existingObject    // in the order in which they are deleted
	// hasMembers is true if the StatefulSet, or else a pod, is one of this or the first FrameDB.
	hasMembers bool
}

type existingObject struct {
	metav1.Object
	kind   string
	delete deleteFunc
}

type deleteFunc func(ctx context.Context, name string, opts metav1.DeleteOptions) error

// inventoryOf asks the API server, because the watches show only objects with FrameDB's labels.
func (d *Driver) inventoryOf(ctx context.Context, name wire.ClusterName) (*inventory, error) {
	c, ns := d.cfg.Client, d.cfg.Namespace
	inv := &inventory{cluster: name}

	// The StatefulSet is first, because it would recreate the pods. The Secret is last; see Observe.
	for _, slot := range []struct {
		kind, name string
		find       findFunc
		delete     deleteFunc
	}{
		{"StatefulSet", setName(name), finder(c.StatefulSets(ns).List), c.StatefulSets(ns).Delete},
		{"PodDisruptionBudget", setName(name), finder(c.Budgets(ns).List), c.Budgets(ns).Delete},
		{"Service", serviceName(name), finder(c.Services(ns).List), c.Services(ns).Delete},
		{"Service", headlessName(name), finder(c.Services(ns).List), c.Services(ns).Delete},
		{"Service", masterName(name), finder(c.Services(ns).List), c.Services(ns).Delete},
		{"Service", metricsName(name), finder(c.Services(ns).List), c.Services(ns).Delete},
		{"ConfigMap", serviceName(name), finder(c.ConfigMaps(ns).List), c.ConfigMaps(ns).Delete},
		{"Secret", serviceName(name), finder(c.Secrets(ns).List), c.Secrets(ns).Delete},
	} {
		found, err := slot.find(ctx, slot.name)
		if err != nil {
			return nil, apiError("look for the "+slot.kind+" "+slot.name, err)
		}
		if found != nil {
			inv.objects = append(inv.objects, existingObject{found, slot.kind, slot.delete})
		}
		if set, ok := found.(*appsv1.StatefulSet); ok {
			inv.set = set
		}
	}

	var err error
	inv.hasMembers, err = d.hasMembers(ctx, name, inv.set)
	return inv, err
}

// findFunc returns the object with a name, or nil.
type findFunc func(ctx context.Context, name string) (metav1.Object, error)

// finder finds objects with a list, which needs no further right.
func finder[L runtime.Object](list func(context.Context, metav1.ListOptions) (L, error)) findFunc {
	return func(ctx context.Context, name string) (found metav1.Object, err error) {
		named := fields.OneTermEqualSelector(metav1.ObjectNameField, name)
		items, err := list(ctx, metav1.ListOptions{FieldSelector: named.String()})
		if err != nil {
			return nil, err
		}

		err = meta.EachListItem(items, func(item runtime.Object) error {
			if o, ok := item.(metav1.Object); ok && o.GetName() == name {
				found = o
			}
			return nil
		})
		return found, err
	}
}

// hasMembers recognizes the first FrameDB's clusters as List does, by their node tag. While an
// adoption replaces the StatefulSet, only the pods show that tag.
func (d *Driver) hasMembers(ctx context.Context, name wire.ClusterName, set *appsv1.StatefulSet) (bool, error) {
	if set != nil {
		_, adoptable := specOf(set)
		return wasApplied(set) || (adoptable && set.Labels[releaseLabel] == string(name)), nil
	}

	pods, err := d.cfg.Client.Pods(d.cfg.Namespace).List(ctx, ofCluster(name))
	if err != nil {
		return false, apiError("list the pods of cluster "+string(name), err)
	}
	return slices.ContainsFunc(pods.Items, func(p corev1.Pod) bool {
		cluster, _, _ := wire.FrameDBID(p.Name).SplitMember()
		return cluster == name && p.Spec.NodeSelector[tagLabel] != ""
	}), nil
}

// wasApplied reports whether FrameDB has written an object, even if somebody has changed its labels since.
func wasApplied(o metav1.Object) bool {
	isOurs := func(entry metav1.ManagedFieldsEntry) bool { return entry.Manager == manager }
	return o.GetLabels()[ownerLabel] == manager || slices.ContainsFunc(o.GetManagedFields(), isOurs)
}

// owns reports whether the cluster may change and delete an object.
func (inv *inventory) owns(o metav1.Object) bool {
	// An adoption applies the StatefulSet last.
	isAdopting := inv.hasMembers && (inv.set == nil || !wasApplied(inv.set))
	return wasApplied(o) || (isAdopting && o.GetLabels()[releaseLabel] == string(inv.cluster))
}

// hasForeignSet reports whether the pods and claims with the cluster's names are another tool's.
func (inv *inventory) hasForeignSet() bool { return inv.set != nil && !inv.hasMembers }

// refuseForeign returns an ErrConflict if applying wanted would overwrite a foreign object.
func (inv *inventory) refuseForeign(wanted *Objects) error {
	for _, o := range inv.objects {
		if !inv.owns(o) && o.isAmong(wanted.All()) {
			return wire.InField("name", wire.Errorf(wire.CodeConflict,
				"there is a %s %s in namespace %s that FrameDB did not create: choose another name for the cluster",
				o.kind, o.GetName(), o.GetNamespace()))
		}
	}
	return nil
}

// deleteExcept deletes the cluster's own objects that are not wanted.
func (inv *inventory) deleteExcept(ctx context.Context, wanted []Object) error {
	for _, o := range inv.objects {
		if !inv.owns(o) || o.isAmong(wanted) {
			continue
		}

		err := o.delete(ctx, o.GetName(), metav1.DeleteOptions{
			PropagationPolicy: new(metav1.DeletePropagationBackground),
			Preconditions:     &metav1.Preconditions{UID: new(o.GetUID())},
		})
		if err != nil && !apierrors.IsNotFound(err) {
			return apiError("delete the "+o.kind+" "+o.GetName(), err)
		}
	}
	return nil
}

func (o existingObject) isAmong(objects []Object) bool {
	return slices.ContainsFunc(objects, func(other Object) bool {
		return other.GetName() == o.GetName() && other.GetObjectKind().GroupVersionKind().Kind == o.kind
	})
}
