package kubernetes

import (
	"context"
	"fmt"
	"slices"
	"sync"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/tools/cache"

	"github.com/framedb/framedb/client/wire"
)

// watches holds the informers for the clusters on one node tag. They select by label in
// one namespace, so an agent caches only the objects of its own tags. They start when the
// tag's first cluster is used.
type watches struct {
	sets, pods, secrets, maps, services, budgets cache.SharedIndexInformer
}

func (d *Driver) newWatches(tag wire.NodeTag) *watches {
	api, ns := d.cfg.Client, d.cfg.Namespace
	options := metav1.ListOptions{LabelSelector: labels.SelectorFromSet(labels.Set{ownerLabel: manager, tagLabel: string(tag)}).String()}
	return &watches{
		sets:     newInformer(api, api.StatefulSets(ns), new(appsv1.StatefulSet), options, slim, d.log),
		pods:     newInformer(api, api.Pods(ns), new(corev1.Pod), options, slim, d.log),
		secrets:  newInformer(api, api.Secrets(ns), new(corev1.Secret), options, slim, d.log),
		maps:     newInformer(api, api.ConfigMaps(ns), new(corev1.ConfigMap), options, slim, d.log),
		services: newInformer(api, api.Services(ns), new(corev1.Service), options, slim, d.log),
		budgets:  newInformer(api, api.Budgets(ns), new(policyv1.PodDisruptionBudget), options, slim, d.log),
	}
}

func (w *watches) all() []cache.SharedIndexInformer {
	return []cache.SharedIndexInformer{w.sets, w.pods, w.secrets, w.maps, w.services, w.budgets}
}

func (w *watches) run(ctx context.Context, group *sync.WaitGroup) {
	for _, informer := range w.all() {
		group.Go(func() { informer.Run(ctx.Done()) })
	}
}

func (w *watches) synced() bool {
	for _, informer := range w.all() {
		if !informer.HasSynced() {
			return false
		}
	}
	return true
}

// slim drops large unused fields to save memory. It does not modify the object, which
// client-go's fake shares.
func slim(obj any) (any, error) {
	switch o := obj.(type) {
	case *corev1.ConfigMap:
		return &corev1.ConfigMap{ObjectMeta: slimMeta(o.ObjectMeta)}, nil
	case *corev1.Secret:
		return &corev1.Secret{ObjectMeta: slimMeta(o.ObjectMeta), Data: map[string][]byte{peerKey: o.Data[peerKey]}}, nil
	case *corev1.Pod:
		spec := corev1.PodSpec{NodeName: o.Spec.NodeName}
		if i := slices.IndexFunc(o.Spec.Volumes, isDataVolume); i >= 0 {
			spec.Volumes = []corev1.Volume{o.Spec.Volumes[i]}
		}
		return &corev1.Pod{ObjectMeta: slimMeta(o.ObjectMeta), Spec: spec, Status: o.Status}, nil
	case *appsv1.StatefulSet:
		set := *o
		set.ObjectMeta, set.Spec.Template = slimMeta(o.ObjectMeta), corev1.PodTemplateSpec{}
		return &set, nil
	case *corev1.Node:
		spec := corev1.NodeSpec{Unschedulable: o.Spec.Unschedulable, Taints: o.Spec.Taints}
		return &corev1.Node{ObjectMeta: slimMeta(o.ObjectMeta), Spec: spec}, nil
	case *corev1.Service:
		return &corev1.Service{ObjectMeta: slimMeta(o.ObjectMeta)}, nil
	}
	return obj, nil
}

func slimMeta(m metav1.ObjectMeta) metav1.ObjectMeta {
	m.ManagedFields = nil
	return m
}

func get[T any](informer cache.SharedIndexInformer, namespace, name string) *T {
	obj, ok, err := informer.GetStore().GetByKey(namespace + "/" + name)
	if err != nil || !ok {
		return nil
	}
	found, _ := any(obj).(*T)
	return found
}

// clusterView holds a cluster's objects as the API server reported them.
type clusterView struct {
	set    *appsv1.StatefulSet // nil if it does not exist
	secret *corev1.Secret      // nil if it does not exist or was not fetched
	pods   []*corev1.Pod
	// missing describes an object that was deleted or modified since it was applied, according
	// to the watches.
	missing string
}

// watched returns the cluster's cached objects, if its tag is watched.
func (d *Driver) watched(name wire.ClusterName) (clusterView, bool) {
	w := d.watchesOf(name)
	if w == nil || !w.synced() {
		return clusterView{}, false
	}
	ns := d.cfg.Namespace
	s := clusterView{set: get[appsv1.StatefulSet](w.sets, ns, setName(name))}
	if s.set == nil {
		return clusterView{}, false
	}
	s.secret = get[corev1.Secret](w.secrets, ns, serviceName(name))
	for _, obj := range w.pods.GetStore().List() {
		if p, ok := obj.(*corev1.Pod); ok && p.Labels[releaseLabel] == string(name) {
			s.pods = append(s.pods, p)
		}
	}
	s.missing = d.missing(w, name)
	return s, true
}

// missing compares the cached objects with those applied last.
func (d *Driver) missing(w *watches, name wire.ClusterName) string {
	for key, applied := range d.versionsOf(name) {
		var now metav1.Object
		ns := d.cfg.Namespace
		switch key.kind {
		case "StatefulSet":
			now = object(get[appsv1.StatefulSet](w.sets, ns, key.name))
		case "Secret":
			now = object(get[corev1.Secret](w.secrets, ns, key.name))
		case "ConfigMap":
			now = object(get[corev1.ConfigMap](w.maps, ns, key.name))
		case "Service":
			now = object(get[corev1.Service](w.services, ns, key.name))
		case "PodDisruptionBudget":
			now = object(get[policyv1.PodDisruptionBudget](w.budgets, ns, key.name))
		}
		if now == nil {
			return fmt.Sprintf("%s %s is gone", key.kind, key.name)
		}
		if versionOf(now).newer(applied) {
			return fmt.Sprintf("%s %s was changed by somebody else", key.kind, key.name)
		}
	}
	return ""
}

// object converts p to an interface. A nil pointer becomes a nil interface.
func object[P interface {
	*T
	metav1.Object
}, T any](p P) metav1.Object {
	if p == nil {
		return nil
	}
	return p
}
