package kubernetes

import (
	"context"
	"encoding/json"
	"maps"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/framedb/framedb/client/wire"
)

const (
	// bucketLabelPrefix and the name of a bucket or a set make a label of each node that has its data.
	bucketLabelPrefix = "bucket.framedb/"
	// ownMarksAnnotation lists the annotations that the agent has added. It removes no others, because
	// an administrator may have set them for another reason.
	ownMarksAnnotation = "framedb/own-marks"

	markTimeout = 5 * time.Second
)

// keepNodeAnnotations tell Cluster Autoscaler and Karpenter not to remove a node.
var keepNodeAnnotations = [...]string{"cluster-autoscaler.kubernetes.io/scale-down-disabled", "karpenter.sh/do-not-disrupt"}

// nodeMarks is the state of MarkNode. Only the goroutine of FollowNode uses it.
type nodeMarks struct {
	seen    *metav1.ObjectMeta
	failing bool // the last attempt has failed, and was logged
}

// MarkNode labels this agent's node with the buckets whose only copy it has, and keeps autoscalers
// from removing it while there are any, or while it has other data, such as folders that await adoption. It sends a request
// only if the node differs, and logs a failure. Only the function that FollowNode calls may call it.
func (d *Driver) MarkNode(ctx context.Context, buckets []wire.FrameDBID, hasFolders bool) {
	changes := planMarks(d.marks.seen, buckets, hasFolders || len(buckets) > 0)
	if len(changes.Labels)+len(changes.Annotations) == 0 {
		return
	}

	limited, cancel := context.WithTimeout(ctx, markTimeout)
	defer cancel()

	patch, err := json.Marshal(map[string]any{"metadata": changes})
	if err == nil {
		_, err = d.cfg.Client.Nodes().Patch(limited, string(d.cfg.Node), types.MergePatchType, patch, metav1.PatchOptions{FieldManager: manager})
	}

	if err != nil && !d.marks.failing && ctx.Err() == nil {
		d.log.Warn("could not mark the node for its buckets, so an autoscaler may remove it; will retry", "err", err)
	}
	d.marks.failing = err != nil
}

// markChanges is a merge patch of a node's metadata. A nil value removes its key.
type markChanges struct {
	Labels      map[string]any `json:"labels,omitempty"`
	Annotations map[string]any `json:"annotations,omitempty"`
}

// planMarks returns what a node with these buckets lacks, and what it has in excess.
func planMarks(node *metav1.ObjectMeta, buckets []wire.FrameDBID, mustStay bool) markChanges {
	labels := map[string]any{}
	for key := range node.Labels {
		if strings.HasPrefix(key, bucketLabelPrefix) {
			labels[key] = nil
		}
	}
	for _, name := range buckets {
		labels[bucketLabelPrefix+string(name)] = "true"
	}

	annotations := map[string]any{ownMarksAnnotation: nil}
	var own []string
	for _, key := range keepNodeAnnotations {
		isOwn := strings.Contains(node.Annotations[ownMarksAnnotation], key)
		switch {
		case mustStay && (isOwn || node.Annotations[key] != "true"):
			annotations[key] = "true"
			own = append(own, key)
		case isOwn:
			annotations[key] = nil
		}
	}
	if len(own) > 0 {
		annotations[ownMarksAnnotation] = strings.Join(own, ",")
	}

	return markChanges{Labels: withoutPresent(labels, node.Labels), Annotations: withoutPresent(annotations, node.Annotations)}
}

// withoutPresent deletes the changes that would change nothing.
func withoutPresent(changes map[string]any, present map[string]string) map[string]any {
	maps.DeleteFunc(changes, func(key string, wanted any) bool {
		value, exists := present[key]
		return (!exists && wanted == nil) || (exists && wanted == value)
	})
	return changes
}
