package kubernetes

import (
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/deploy/kustomize"
)

func TestTiDBReasonNamesThePodAndTheRemedy(t *testing.T) {
	fx := newTiDBFixture(t)
	fx.apply("disk", storageSpec(1, 1, 1))
	fx.setAllHealthy("disk", storageSpec(1, 1, 1).Replicas)
	changing := healthy(1)
	changing["conditions"] = []any{condition("Synced", false, "")}
	fx.setOperatorStatus("disk", kindTiKV, changing)
	fx.observed("disk", "TiKV is changing", func(s deploy.Storage) bool { return strings.Contains(s.Reason, "being changed") })

	waiting := func(reason string, last *corev1.ContainerStateTerminated) corev1.PodStatus {
		c := corev1.ContainerStatus{Name: "tikv", Image: "tikv:v0"}
		c.State.Waiting, c.LastTerminationState.Terminated = &corev1.ContainerStateWaiting{Reason: reason}, last
		return corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{c}}
	}
	for want, status := range map[string]corev1.PodStatus{
		"pod kv has no node: full":       {Conditions: []corev1.PodCondition{{Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Message: "full"}}},
		"delete pod kv":                  {Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}},
		"cannot pull the image tikv:v0":  waiting("ImagePullBackOff", nil),
		"is waiting (ContainerCreating)": waiting("ContainerCreating", nil),
		"ran out of memory":              waiting("CrashLoopBackOff", &corev1.ContainerStateTerminated{Reason: "OOMKilled"}),
		"logs kv -c tikv --previous":     waiting("CrashLoopBackOff", &corev1.ContainerStateTerminated{ExitCode: 1}),
	} {
		// A real API server would not take a pod's status from its creator.
		fx.cfg.Client = fakeClient{newFakeClientset()}
		p := podNamed("kv", map[string]string{storageLabel: "disk", operatorsComponent: "tikv"})
		p.Namespace, p.Status = fx.cfg.Namespace, status
		if _, err := fx.cfg.Client.Pods(p.Namespace).Create(fx.ctx, p, metav1.CreateOptions{}); err != nil {
			t.Fatal(err)
		}

		fx.observed("disk", want, func(s deploy.Storage) bool { return strings.Contains(s.Reason, want) })
	}
}

func TestTiKVOpenFilesAreLimitedOnlyInNewInstances(t *testing.T) {
	d := tidbDesign(t, nil)
	build := func(existing *unstructured.Unstructured) (group *unstructured.Unstructured, limited bool) {
		objects, _, err := d.build(&tidbView{objects: map[kind]*unstructured.Unstructured{kindTiKV: existing}})
		if err != nil {
			t.Fatal(err)
		}
		group = objects[slices.Index(tidbKinds, kindTiKV)]
		return group, strings.Contains(text(group, "spec", "template", "spec", "config"), "rocksdb.max-open-files = 20000")
	}

	group, atFirst := build(nil)
	_, later := build(group)
	_, inOld := build(d.object(kindTiKV, content{}))
	if !atFirst || !later || inOld {
		t.Errorf("got the limit at first: %v, later: %v, in an old instance: %v, want true, true and false", atFirst, later, inOld)
	}
}

func TestTiDBNetworkPolicyOpensOnlyTheSQLPort(t *testing.T) {
	manifests := rendered(t, kustomize.Options{Overlay: "base"})
	policy := findObject[*networkingv1.NetworkPolicy](t, manifests, "framedb-tidb")
	if policy.Namespace != DefaultStorageNamespace || len(policy.Spec.Ingress) != 2 {
		t.Fatalf("got %v, want two rules in the instances' namespace", policy)
	}

	anyone, trusted := policy.Spec.Ingress[0], policy.Spec.Ingress[1]
	if len(anyone.Ports) != 1 || anyone.Ports[0].Port.IntValue() != sqlPort || len(trusted.From) != 2 {
		t.Fatalf("got %v, want the SQL port for anyone, and the rest for the servers and the operator", policy.Spec.Ingress)
	}

	group := tidbDesign(t, nil).group(kindPD, 1, nil, "", &storagePods{})
	server, _, _ := unstructured.NestedStringMap(group.Object, "spec", "template", "spec", "overlay", "pod", "metadata", "labels")
	for _, s := range []*metav1.LabelSelector{&policy.Spec.PodSelector, trusted.From[0].PodSelector} {
		selector, err := metav1.LabelSelectorAsSelector(s)
		if err != nil || !selector.Matches(labels.Set(server)) || selector.Matches(labels.Set{}) {
			t.Errorf("got the selector %v and %v, want only pods with %v", selector, err, server)
		}
	}
}
