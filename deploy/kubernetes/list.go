package kubernetes

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
)

// List implements deploy.Driver. It also finds clusters that another tool created with the
// first FrameDB's names and labels, and infers their specs.
func (d *Driver) List(ctx context.Context) ([]deploy.Found, error) {
	sets, err := d.cfg.Client.StatefulSets(d.cfg.Namespace).List(ctx, metav1.ListOptions{LabelSelector: releaseLabel})
	if err != nil {
		return nil, apiError("list the clusters", err)
	}
	var found []deploy.Found
	for i := range sets.Items {
		set := &sets.Items[i]
		name, ok := clusterOf(set.Name)
		if !ok || set.Labels[releaseLabel] != string(name) || set.DeletionTimestamp != nil {
			continue
		}
		if spec, ok := specOf(set); ok {
			found = append(found, deploy.Found{Name: name, Spec: spec})
		}
	}
	slices.SortFunc(found, func(a, b deploy.Found) int { return cmp.Compare(a.Name, b.Name) })
	return found, nil
}

// specOf returns the spec that was last applied to a StatefulSet, or infers one if another
// tool created it. ok is false if the result is invalid, for example without a node tag.
func specOf(set *appsv1.StatefulSet) (spec wire.ClusterSpec, ok bool) {
	if output := set.Annotations[specAnnotation]; output != "" {
		if json.Unmarshal([]byte(output), &spec) == nil && spec.Validate() == nil {
			return spec, true
		}
	}
	spec = wire.ClusterSpec{
		NodeTag:  wire.NodeTag(set.Spec.Template.Spec.NodeSelector[tagLabel]),
		Replicas: replicasOf(set),
	}
	spec.Quorum = spec.Replicas/2 + 1
	for _, c := range set.Spec.Template.Spec.Containers {
		spec.EnableMetrics = spec.EnableMetrics || c.Name == metricsContainer
	}
	spec.Backup = len(set.Spec.VolumeClaimTemplates) > 0
	spec.ApplyDefaults()
	return spec, spec.Validate() == nil
}
