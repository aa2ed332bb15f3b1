package kubernetes

import (
	"context"
	"slices"

	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/framedb/framedb/client/wire"
)

// tidbBudgets says which groups of a persistent instance get a disruption budget.
type tidbBudgets struct {
	replicas wire.StorageReplicas
	pd, tikv bool
}

// budgetsFor gives a budget to each group that keeps its majority without one server. The tag
// needs a node for each server: a drain might never end on a node that has two.
func (t *TiDB) budgetsFor(tag wire.NodeTag, replicas wire.StorageReplicas) tidbBudgets {
	fits := func(servers int) bool {
		return servers >= 3 && t.cfg.Fleet != nil && len(t.cfg.Fleet.NodesOf(tag)) >= servers
	}
	return tidbBudgets{replicas: replicas, pd: fits(replicas.PD), tikv: fits(replicas.TiKV)}
}

// applyBudgets applies an instance's budgets if they have changed.
func (t *TiDB) applyBudgets(ctx context.Context, k *tidbCache, design *TiDBDesign) error {
	budgets := t.budgetsFor(design.Spec.NodeTag, design.Spec.Replicas)
	if k.budgets != nil && *k.budgets == budgets {
		return nil
	}

	var wanted []*policyv1.PodDisruptionBudget
	if budgets.pd {
		wanted = append(wanted, design.budget(kindPD, budgets.replicas.PD))
	}
	if budgets.tikv {
		wanted = append(wanted, design.budget(kindTiKV, budgets.replicas.TiKV))
	}
	if err := t.replaceBudgets(ctx, design.ID, wanted); err != nil {
		return err
	}

	k.budgets = &budgets
	return nil
}

// budget uses minAvailable, because maxUnavailable needs pods whose owner has a scale.
func (d *TiDBDesign) budget(k kind, servers int) *policyv1.PodDisruptionBudget {
	return &policyv1.PodDisruptionBudget{
		TypeMeta: typeMeta(policyv1.SchemeGroupVersion, "PodDisruptionBudget"),
		ObjectMeta: metav1.ObjectMeta{
			Name: string(d.ID) + "-" + k.component(), Namespace: d.Layout.Namespace, Labels: storageLabels(d.ID, d.Spec.NodeTag),
		},
		Spec: policyv1.PodDisruptionBudgetSpec{
			MinAvailable: new(intstr.FromInt32(int32(servers - 1))),
			Selector: &metav1.LabelSelector{MatchLabels: map[string]string{
				storageLabel: string(d.ID), operatorsLabel: operatorsName, operatorsCluster: string(d.ID), operatorsComponent: k.component(),
			}},
		},
	}
}

// replaceBudgets applies the wanted budgets, and deletes the instance's other ones. It yields to a
// user's own budget, because Kubernetes evicts no pod that has two.
func (t *TiDB) replaceBudgets(ctx context.Context, id wire.FrameDBID, wanted []*policyv1.PodDisruptionBudget) error {
	api := t.cfg.Client.Budgets(t.cfg.Namespace)
	existing, err := api.List(ctx, metav1.ListOptions{})
	if err != nil {
		return apiError("list the disruption budgets of persistent instance "+string(id), err)
	}

	unwanted := map[string]bool{}
	for _, b := range existing.Items {
		if b.Labels[ownerLabel] == manager && b.Labels[storageLabel] == string(id) {
			unwanted[b.Name] = true
		} else {
			wanted = slices.DeleteFunc(wanted, func(own *policyv1.PodDisruptionBudget) bool { return overlaps(&b, own) })
		}
	}

	for _, b := range wanted {
		delete(unwanted, b.Name)
		if err := applyOne(ctx, api, b, map[objectKey]objectVersion{}); err != nil {
			return apiError("apply the disruption budget "+b.Name, err)
		}
	}
	for name := range unwanted {
		if err := api.Delete(ctx, name, metav1.DeleteOptions{}); err != nil && !apierrors.IsNotFound(err) {
			return apiError("delete the disruption budget "+name, err)
		}
	}
	return nil
}

// overlaps reports whether a foreign budget has the name or the pods of one of FrameDB's.
func overlaps(foreign, own *policyv1.PodDisruptionBudget) bool {
	selector, err := metav1.LabelSelectorAsSelector(foreign.Spec.Selector)
	return foreign.Name == own.Name || (err == nil && selector.Matches(labels.Set(own.Spec.Selector.MatchLabels)))
}
