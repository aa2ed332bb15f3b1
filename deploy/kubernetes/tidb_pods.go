package kubernetes

import (
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/framedb/framedb/client/wire"
)

// causeInPods returns a cause and its remedy, to append to the reason why an instance is not ready.
// The operator's conditions only count servers. It returns "" if the pods show nothing.
func (t *TiDB) causeInPods(ctx context.Context, id wire.FrameDBID, s *tidbView) string {
	ctx, cancel := context.WithTimeout(ctx, 2*queryTimeout)
	defer cancel()
	pods, err := t.cfg.Client.Pods(t.cfg.Namespace).List(ctx, metav1.ListOptions{LabelSelector: storageLabel + "=" + string(id)})
	if err != nil {
		t.log.Debug("could not list the pods of a persistent instance", "framedb_id", id, "err", err)
		return ""
	}

	// Each kind of server needs the kinds before it.
	for _, k := range groupKinds {
		for _, p := range pods.Items {
			if p.Labels[operatorsComponent] != k.component() || p.DeletionTimestamp != nil {
				continue
			}
			if cause := whyNotStarted(&p); cause != "" {
				return "; the pod " + p.Name + " " + cause
			}
			if k == kindTiKV && isReady(&p) && s.changesSingleTiKV() {
				return fmt.Sprintf("; from version 2.1, TiDB Operator does not restart a single TiKV: "+
					"if this lasts, run kubectl -n %s delete pod %s", p.Namespace, p.Name)
			}
		}
	}
	return ""
}

// changesSingleTiKV reports whether the only TiKV waits for a change. The operator first wants its
// leaders moved, and no other server can take them.
func (v *tidbView) changesSingleTiKV() bool {
	group := v.objects[kindTiKV]
	if number(group, "spec", "replicas") != 1 || number(group, "status", "replicas") != 1 {
		return false
	}

	unsynced, _ := conditionFailed(group, "Synced")
	return unsynced
}

// whyNotStarted says what keeps a pod from running, and what to do about it.
func whyNotStarted(p *corev1.Pod) string {
	if reason := whyUnscheduled(p); reason != "" {
		return strings.TrimPrefix(reason, "its pod ") + "; check the tag's nodes, the resources and the storage class"
	}

	for _, c := range slices.Concat(p.Status.InitContainerStatuses, p.Status.ContainerStatuses) {
		waiting, last := c.State.Waiting, c.LastTerminationState.Terminated
		switch {
		case c.Ready:
		case waiting != nil && strings.Contains(waiting.Reason, "Image"):
			return fmt.Sprintf("cannot pull the image %s: check tidb_registry, tidb_version and the pull secrets", c.Image)
		case last != nil && last.Reason == "OOMKilled":
			return "ran out of memory: raise its memory in kubernetes.resources"
		case last != nil:
			return fmt.Sprintf("exited with code %d: see kubectl -n %s logs %s -c %s --previous", last.ExitCode, p.Namespace, p.Name, c.Name)
		case waiting != nil:
			return fmt.Sprintf("is waiting (%s): see kubectl -n %s describe pod %s", waiting.Reason, p.Namespace, p.Name)
		}
	}
	return ""
}
