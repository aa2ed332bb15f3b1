package kubernetes

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
)

// ObserveStorage implements deploy.StorageDriver. Once the tag is watched, it sends no
// request to the API server, unless volumes have to grow or the instance is not ready.
func (t *TiDB) ObserveStorage(ctx context.Context, id wire.FrameDBID) (deploy.Storage, error) {
	k, unlock, err := t.lock(ctx, id)
	if err != nil {
		return deploy.Storage{}, err
	}
	defer unlock()
	s, err := t.readCache(ctx, k, id)
	if err != nil {
		return deploy.Storage{}, err
	}
	if s.missing != "" {
		t.log.Warn("an object has to be applied again", "framedb_id", id, "reason", s.missing)
	}
	seen := s.storage(t.cfg.sqlHost(id))
	if seen.Reason != "" {
		seen.Reason += t.causeInPods(ctx, id, &s)
	}
	if k.budgets != nil && *k.budgets != t.budgetsFor(k.tag, k.budgets.replicas) {
		seen.NeedsApply = true
	}
	if k.pdPending != nil && seen.Running {
		seen.NeedsApply, seen.Reason = true, cmp.Or(seen.Reason, wire.AsError(k.pdPending).Message)
	}
	if k.growsTo != "" {
		reason, err := t.whyNotGrown(ctx, id, k.growsTo)
		if reason == "" && err == nil {
			k.growsTo = ""
		}
		seen.Reason = cmp.Or(reason, seen.Reason)
		return seen, err
	}
	return seen, nil
}

// readCache reads the watch cache, or queries the API server until the cache is ready.
func (t *TiDB) readCache(ctx context.Context, k *tidbCache, id wire.FrameDBID) (tidbView, error) {
	if s, ok := t.watched(k, id); ok {
		return s, nil
	}
	if checkName(id) != nil {
		return tidbView{}, nil // nothing can have that name
	}
	switch err := t.operator.check(ctx); {
	case errors.Is(err, wire.ErrOperatorMissing):
		return tidbView{}, nil // no object can exist without the operator
	case err != nil:
		return tidbView{}, err
	}
	s, _, err := t.readAPI(ctx, id)
	if cluster := s.objects[kindCluster]; err == nil && cluster != nil {
		t.watchTag(k, wire.NodeTag(cluster.GetLabels()[tagLabel]))
	}
	return s, err
}

// readAPI fetches each object from the API server. foreign lists objects with this name that
// FrameDB did not create.
func (t *TiDB) readAPI(ctx context.Context, id wire.FrameDBID) (s tidbView, foreign []kind, err error) {
	s.objects = map[kind]*unstructured.Unstructured{}
	for _, k := range tidbKinds {
		o, err := t.cfg.Dynamic.Resource(k.resource()).Namespace(t.cfg.Namespace).Get(ctx, string(id), metav1.GetOptions{})
		switch {
		case apierrors.IsNotFound(err):
		case err != nil:
			return tidbView{}, nil, apiError(fmt.Sprintf("get the %s of persistent instance %s", k, id), err)
		case isManaged(o, id):
			s.objects[k] = o
		default:
			foreign = append(foreign, k)
		}
	}
	return s, foreign, nil
}

// storage converts the objects to a deploy.Storage.
func (v *tidbView) storage(host string) deploy.Storage {
	if len(v.objects) == 0 {
		return deploy.Storage{}
	}
	out := deploy.Storage{Exists: true, Host: host, Port: sqlPort, Engine: wire.EngineTiDB, NeedsApply: v.missing != ""}
	counts := map[kind][2]*int{
		kindPD:   {&out.Wanted.PD, &out.Ready.PD},
		kindTiKV: {&out.Wanted.TiKV, &out.Ready.TiKV},
		kindTiDB: {&out.Wanted.TiDB, &out.Ready.TiDB},
	}
	for k, n := range counts {
		*n[0], *n[1] = number(v.objects[k], "spec", "replicas"), number(v.objects[k], "status", "readyReplicas")
	}
	out.Version = cmp.Or(text(v.objects[kindTiDB], "status", "version"), text(v.objects[kindTiDB], "spec", "template", "spec", "version"))
	out.Running = out.Ready.TiDB > 0
	out.Reason = v.reason()
	if cluster := v.objects[kindCluster]; cluster != nil {
		out.Data = deploy.StorageData{
			Place:  fmt.Sprintf("the TiDB cluster %s/%s", cluster.GetNamespace(), cluster.GetName()),
			Bucket: cluster.GetAnnotations()[bucketAnnotation],
		}
	}
	return out
}

// reason explains in one sentence why the database is not ready.
func (v *tidbView) reason() string {
	for _, k := range tidbKinds {
		switch o := v.objects[k]; {
		case o == nil:
			return fmt.Sprintf("its %s is not there", k)
		case o.GetDeletionTimestamp() != nil:
			return fmt.Sprintf("its %s is being deleted", k)
		}
	}
	cluster := v.objects[kindCluster]
	paused, _, _ := unstructured.NestedBool(cluster.Object, "spec", "paused")
	suspended, _, _ := unstructured.NestedBool(cluster.Object, "spec", "suspendAction", "suspendCompute")
	switch {
	case suspended:
		return "its Cluster is suspended: somebody has set spec.suspendAction"
	case paused:
		return "its Cluster is paused: TiDB Operator leaves it alone while spec.paused is set"
	}
	for _, k := range groupKinds {
		if reason := groupReason(k, v.objects[k]); reason != "" {
			return reason
		}
	}
	return ""
}

// groupReason explains why a group is not ready.
func groupReason(k kind, o *unstructured.Unstructured) string {
	wanted, ready := number(o, "spec", "replicas"), number(o, "status", "readyReplicas")
	if int64(number(o, "status", "observedGeneration")) < o.GetGeneration() {
		return fmt.Sprintf("TiDB Operator has not looked at its %s yet: check that the operator is running", k)
	}
	if no, reason := conditionFailed(o, "Ready"); no || ready < wanted {
		return fmt.Sprintf("%d of %d %s servers are ready%s", ready, wanted, k.servers(), reason)
	}
	if no, reason := conditionFailed(o, "Synced"); no {
		return fmt.Sprintf("its %s servers are being changed, %d of %d are done%s", k.servers(), number(o, "status", "updatedReplicas"), wanted, reason)
	}
	return ""
}

// conditionFailed reports whether the object says that a condition does not hold, and
// why.
func conditionFailed(o *unstructured.Unstructured, condition string) (no bool, reason string) {
	all, _, _ := unstructured.NestedSlice(o.Object, "status", "conditions")
	for _, c := range all {
		c, ok := c.(content)
		if !ok || c["type"] != condition || c["status"] == string(metav1.ConditionTrue) {
			continue
		}
		if message, _ := c["message"].(string); message != "" {
			reason = ": " + message
		}
		return true, reason
	}
	return false, ""
}

// number and text return a field of an object, or zero if it is absent.
func number(o *unstructured.Unstructured, path ...string) int {
	if o == nil {
		return 0
	}
	n, _, _ := unstructured.NestedInt64(o.Object, path...)
	return int(n)
}

func text(o *unstructured.Unstructured, path ...string) string {
	if o == nil {
		return ""
	}
	s, _, _ := unstructured.NestedString(o.Object, path...)
	return s
}
