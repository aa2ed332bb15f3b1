package kubernetes

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/framedb/framedb/client/wire"
)

const (
	// deploymentRecord is the ConfigMap whose existence says that the installation has a deployment.
	deploymentRecord = "framedb-deployment"
	// Its keys name the agent that has created it, and that agent's data directory.
	recordNodeKey   = "node"
	recordDataIDKey = "data-id"

	agentPods = "app=framedb-agent"

	// absentAgentsWait is how long a founder waits for agents whose pods exist, because their nodes may
	// have the data of a former installation. A node that is down delays a first install by that long.
	absentAgentsWait = time.Minute
)

// Installation lets the agents of a namespace found only one deployment. Its methods are safe for
// concurrent use. Their argument dataID identifies the agent's data directory.
type Installation struct {
	Client    Client
	Namespace string
	Node      wire.NodeName

	mu           sync.Mutex
	waitingSince time.Time // guarded by mu; when Claim first missed an agent
}

// Claim returns nil if this agent may found the deployment. No other data directory gets that answer
// afterwards. asked lists the other agents that have no data.
//
// Errors: ErrConflict (see CheckUnclaimed), ErrUnavailable (also while it waits for other agents).
func (i *Installation) Claim(ctx context.Context, dataID string, asked []wire.NodeName) error {
	record, err := i.read(ctx)
	if err != nil {
		return err
	}
	if record != nil {
		i.forgetWait()
		return i.checkHolder(record, dataID)
	}

	pods, err := i.pods(ctx)
	if err != nil {
		return err
	}
	if absent := absentAgents(pods, append(slices.Clip(asked), i.Node)); len(absent) > 0 && !i.hasWaited() {
		return wire.Errorf(wire.CodeUnavailable, "it waits up to %.0f s for the agents of %s, which may have data",
			absentAgentsWait.Seconds(), strings.Join(absent, ", "))
	}

	return i.create(ctx, dataID, pods)
}

// HasClaimed reports whether the API server says that the claim is this data directory's.
func (i *Installation) HasClaimed(ctx context.Context, dataID string) bool {
	record, err := i.read(ctx)
	return err == nil && record != nil && i.checkHolder(record, dataID) == nil
}

// CheckUnclaimed returns nil unless another data directory has claimed or recorded the deployment.
//
// Errors: ErrConflict, which says how to begin again; ErrUnavailable.
func (i *Installation) CheckUnclaimed(ctx context.Context, dataID string) error {
	record, err := i.read(ctx)
	if err != nil || record == nil {
		return err
	}
	return i.checkHolder(record, dataID)
}

// Record notes that this agent belongs to a deployment, unless one is recorded already. That covers
// a deployment that an earlier version or a former installation has founded.
//
// Errors: ErrUnavailable.
func (i *Installation) Record(ctx context.Context, dataID string) error {
	record, err := i.read(ctx)
	if err != nil || record != nil {
		return err
	}

	pods, err := i.pods(ctx)
	if err != nil {
		return err
	}

	// A record from a pod that is being uninstalled could outlast the installation.
	stays := func(pod corev1.Pod) bool { return pod.Spec.NodeName == string(i.Node) && pod.DeletionTimestamp == nil }
	if !slices.ContainsFunc(pods, stays) {
		return nil
	}
	return i.create(ctx, dataID, pods)
}

// read returns the record, or nil. It lists, which the agents of each version may.
func (i *Installation) read(ctx context.Context) (*corev1.ConfigMap, error) {
	list, err := i.Client.ConfigMaps(i.Namespace).List(ctx, metav1.ListOptions{FieldSelector: "metadata.name=" + deploymentRecord})
	if err != nil {
		return nil, apiError("read the ConfigMap "+deploymentRecord, err)
	}
	if len(list.Items) == 0 {
		return nil, nil
	}
	return &list.Items[0], nil
}

func (i *Installation) checkHolder(record *corev1.ConfigMap, dataID string) error {
	if record.Data[recordDataIDKey] == dataID {
		return nil
	}
	return wire.Errorf(wire.CodeConflict, "this installation has a deployment already, so the agent waits to join it. "+
		"If no node has its data any more, begin again with an empty one: kubectl -n %s delete configmap %s", i.Namespace, deploymentRecord)
}

func (i *Installation) pods(ctx context.Context) ([]corev1.Pod, error) {
	list, err := i.Client.Pods(i.Namespace).List(ctx, metav1.ListOptions{LabelSelector: agentPods})
	if err != nil {
		return nil, apiError("list the pods of the agents", err)
	}
	return list.Items, nil
}

// absentAgents returns the sorted names of the nodes that have a pod, and are not among present.
func absentAgents(pods []corev1.Pod, present []wire.NodeName) (absent []string) {
	for _, pod := range pods {
		if node := nodeOfAgent(&pod); node != "" && !slices.Contains(present, wire.NodeName(node)) {
			absent = append(absent, node)
		}
	}

	slices.Sort(absent)
	return slices.Compact(absent)
}

// nodeOfAgent returns the node of a DaemonSet's pod. Until the pod is scheduled, only its affinity names it.
func nodeOfAgent(pod *corev1.Pod) string {
	affinity := pod.Spec.Affinity
	if pod.Spec.NodeName != "" || affinity == nil || affinity.NodeAffinity == nil {
		return pod.Spec.NodeName
	}

	required := affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution
	if required == nil {
		return ""
	}
	for _, term := range required.NodeSelectorTerms {
		for _, field := range term.MatchFields {
			if field.Operator == corev1.NodeSelectorOpIn && len(field.Values) == 1 {
				return field.Values[0]
			}
		}
	}
	return ""
}

// hasWaited reports whether its first call was absentAgentsWait ago.
func (i *Installation) hasWaited() bool {
	i.mu.Lock()
	defer i.mu.Unlock()

	if i.waitingSince.IsZero() {
		i.waitingSince = time.Now()
	}
	return time.Since(i.waitingSince) >= absentAgentsWait
}

// forgetWait lets the wait begin anew if the record is deleted, so that agents with data can restore it.
func (i *Installation) forgetWait() {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.waitingSince = time.Time{}
}

// create creates the record. It belongs to this agent's DaemonSet, so an uninstall deletes it.
func (i *Installation) create(ctx context.Context, dataID string, pods []corev1.Pod) error {
	record := &corev1.ConfigMap{
		ObjectMeta: metav1.ObjectMeta{Name: deploymentRecord},
		Data:       map[string]string{recordNodeKey: string(i.Node), recordDataIDKey: dataID},
	}
	for _, pod := range pods {
		if owner := metav1.GetControllerOf(&pod); owner != nil && pod.Spec.NodeName == string(i.Node) {
			record.OwnerReferences = []metav1.OwnerReference{{APIVersion: owner.APIVersion, Kind: owner.Kind, Name: owner.Name, UID: owner.UID}}
		}
	}

	_, err := i.Client.ConfigMaps(i.Namespace).Create(ctx, record, metav1.CreateOptions{FieldManager: manager})
	switch {
	case apierrors.IsAlreadyExists(err):
		return wire.Errorf(wire.CodeUnavailable, "another agent has just created the ConfigMap %s", deploymentRecord)
	case err != nil:
		return apiError("create the ConfigMap "+deploymentRecord, err)
	}
	return nil
}
