package kubernetes

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	schedulingv1 "k8s.io/api/scheduling/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	utilyaml "k8s.io/apimachinery/pkg/util/yaml"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/framedb/framedb/deploy/kustomize"
)

// rendered decodes an overlay's objects and fails on unknown fields.
func rendered(t *testing.T, o kustomize.Options) []runtime.Object {
	t.Helper()
	text, err := kustomize.Render(o)
	if err != nil {
		t.Fatal(err)
	}
	known := runtime.NewScheme()
	if err := scheme.AddToScheme(known); err != nil {
		t.Fatal(err)
	}
	known.AddKnownTypeWithName(podMonitorKind, &podMonitor{})
	strict := serializer.NewCodecFactory(known, serializer.EnableStrict).UniversalDeserializer()
	documents := utilyaml.NewDocumentDecoder(io.NopCloser(bytes.NewReader(text)))
	var all []runtime.Object
	buf := make([]byte, 1<<20)
	for {
		n, err := documents.Read(buf)
		if errors.Is(err, io.EOF) {
			return all
		}
		if err != nil {
			t.Fatal(err)
		}
		object, _, err := strict.Decode(buf[:n], nil, nil)
		if err != nil {
			t.Fatalf("%v in\n%s", err, buf[:n])
		}
		all = append(all, object)
	}
}

// podMonitor holds the used fields of the Prometheus operator's PodMonitor.
type podMonitor struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`
	Spec              struct {
		Selector            metav1.LabelSelector `json:"selector"`
		PodTargetLabels     []string             `json:"podTargetLabels"`
		PodMetricsEndpoints []struct {
			Port      string `json:"port"`
			Path      string `json:"path"`
			Scheme    string `json:"scheme"`
			TLSConfig struct {
				ServerName string `json:"serverName"`
				CA         struct {
					Secret corev1.SecretKeySelector `json:"secret"`
				} `json:"ca"`
			} `json:"tlsConfig"`
		} `json:"podMetricsEndpoints"`
	} `json:"spec"`
}

var podMonitorKind = schema.GroupVersionKind{Group: "monitoring.coreos.com", Version: "v1", Kind: "PodMonitor"}

func (p *podMonitor) DeepCopyObject() runtime.Object {
	b, err := json.Marshal(p)
	var other podMonitor
	if err == nil {
		err = json.Unmarshal(b, &other)
	}
	if err != nil {
		panic(err)
	}
	return &other
}

// findObject is the object of that type and name.
func findObject[T metav1.Object](t *testing.T, all []runtime.Object, name string) T {
	t.Helper()
	for _, o := range all {
		if found, ok := o.(T); ok && found.GetName() == name {
			return found
		}
	}
	var none T
	t.Fatalf("there is no %T %s", none, name)
	return none
}

func TestOverlaysAreValidKubernetesObjects(t *testing.T) {
	for _, overlay := range kustomize.Overlays() {
		for _, namespace := range []string{"", "elsewhere"} {
			t.Run(overlay+" in "+namespace, func(t *testing.T) {
				o := kustomize.Options{Overlay: overlay, Namespace: namespace, Image: "registry.example:5000/framedb:v9"}
				switch overlay {
				case kustomize.Base:
					o.Components = []string{"podmonitor", "config", "origin", "own-disk", "apply"}
				case "removal":
					o.Components = []string{"delete-buckets"}
				case "production":
					o.Components = []string{"podmonitor-tls"}
				}
				for _, object := range rendered(t, o) {
					checkNamespace(t, object, cmp.Or(namespace, namespaceOf(overlay)))
					if pod := podOf(object); pod != nil {
						checkPod(t, pod)
					}
				}
			})
		}
	}
}

func namespaceOf(overlay string) string {
	if overlay == "removal" {
		return "framedb-removal"
	}
	if strings.HasPrefix(overlay, "example-") {
		return "framedb-example"
	}
	return DefaultNamespace
}

// checkNamespace checks that an object refers only to the given namespace, unless it
// belongs to persistent instances.
func checkNamespace(t *testing.T, object runtime.Object, namespace string) {
	t.Helper()
	o := object.(metav1.Object)
	in := []string{o.GetNamespace()}
	if in[0] == DefaultStorageNamespace {
		in = nil
	}
	switch o := object.(type) {
	case *corev1.Namespace:
		if o.Name == DefaultStorageNamespace {
			return
		}
		in = []string{o.Name}
	case *rbacv1.ClusterRole, *schedulingv1.PriorityClass:
		return
	case *corev1.PersistentVolume:
		in = []string{o.Spec.ClaimRef.Namespace, strings.TrimPrefix(o.Name, "framedb-sockets.")}
	case *rbacv1.RoleBinding:
		in = append(in, o.Subjects[0].Namespace)
	case *rbacv1.ClusterRoleBinding:
		in = []string{o.Subjects[0].Namespace}
	}
	for _, ns := range in {
		if ns != namespace {
			t.Errorf("%T %s is in, or about, namespace %q", object, o.GetName(), ns)
		}
	}
}

func podOf(object runtime.Object) *corev1.PodSpec {
	switch o := object.(type) {
	case *appsv1.DaemonSet:
		return &o.Spec.Template.Spec
	case *batchv1.Job:
		return &o.Spec.Template.Spec
	case *appsv1.Deployment:
		return &o.Spec.Template.Spec
	}
	return nil
}

// checkPod checks the rules that apply to all FrameDB pods.
func checkPod(t *testing.T, pod *corev1.PodSpec) {
	t.Helper()
	if pod.SecurityContext == nil || pod.SecurityContext.SeccompProfile == nil || pod.SecurityContext.SeccompProfile.Type != corev1.SeccompProfileTypeRuntimeDefault {
		t.Error("a pod without seccomp")
	}
	if pod.EnableServiceLinks == nil || *pod.EnableServiceLinks {
		t.Error("a pod with variables of every Service")
	}
	volumes := map[string]bool{}
	for _, v := range pod.Volumes {
		volumes[v.Name] = true
	}
	for _, c := range slices.Concat(pod.InitContainers, pod.Containers) {
		s := c.SecurityContext
		if s == nil || !*s.ReadOnlyRootFilesystem || *s.AllowPrivilegeEscalation || !slices.Equal(s.Capabilities.Drop, []corev1.Capability{"ALL"}) || len(s.Capabilities.Add) > 0 {
			t.Errorf("container %s may more than it has to", c.Name)
		}
		if c.Image != "registry.example:5000/framedb:v9" {
			t.Errorf("container %s runs %s", c.Name, c.Image)
		}
		if c.Resources.Requests.Memory().IsZero() || c.Resources.Requests.Cpu().IsZero() || !c.Resources.Limits.Cpu().IsZero() {
			t.Errorf("container %s: %v", c.Name, c.Resources)
		}
		for _, m := range c.VolumeMounts {
			if !volumes[m.Name] {
				t.Errorf("container %s mounts %s, which is no volume", c.Name, m.Name)
			}
		}
	}
}

func TestManifestGrantsRequiredRights(t *testing.T) {
	var granted, needed []string
	for _, object := range rendered(t, kustomize.Options{}) {
		switch o := object.(type) {
		case *rbacv1.ClusterRole:
			granted = append(granted, grants(o.Rules, NoNamespace)...)
		case *rbacv1.Role:
			granted = append(granted, grants(o.Rules, map[string]Scope{DefaultNamespace: OwnNamespace, DefaultStorageNamespace: StorageNamespace}[o.Namespace])...)
		}
	}
	for _, r := range Rights() {
		for _, verb := range r.Verbs {
			needed = append(needed, fmt.Sprint(r.In, verb, r.name()))
		}
	}
	slices.Sort(granted)
	slices.Sort(needed)
	if !slices.Equal(granted, needed) {
		t.Errorf("needed and not granted: %v; granted and not needed: %v", without(needed, granted), without(granted, needed))
	}
}

func grants(rules []rbacv1.PolicyRule, in Scope) (all []string) {
	for _, rule := range rules {
		for _, group := range rule.APIGroups {
			for _, resource := range rule.Resources {
				for _, verb := range rule.Verbs {
					r := Right{Group: group, Resource: resource}
					all = append(all, fmt.Sprint(in, verb, r.name()))
				}
			}
		}
	}
	return all
}

func TestAgentManifestsAreConsistent(t *testing.T) {
	for _, overlay := range []string{kustomize.Base, "single", "production"} {
		objects := rendered(t, kustomize.Options{Overlay: overlay})
		set := findObject[*appsv1.DaemonSet](t, objects, "framedb-agent")
		if u := set.Spec.UpdateStrategy; u.Type != appsv1.RollingUpdateDaemonSetStrategyType || u.RollingUpdate.MaxUnavailable.IntValue() != 1 {
			t.Errorf("%s: an update takes %+v", overlay, u)
		}
		pod := labels.Set(set.Spec.Template.Labels)
		for _, name := range []string{"framedb", "framedb-agents"} {
			service := findObject[*corev1.Service](t, objects, name)
			if !labels.SelectorFromSet(service.Spec.Selector).Matches(pod) {
				t.Errorf("%s: Service %s does not lead to agents", overlay, name)
			}
			for _, p := range service.Spec.Ports {
				if !hasPort(set.Spec.Template.Spec.Containers[0], p.TargetPort.String(), p.Port) {
					t.Errorf("%s: port %s of Service %s is nobody's", overlay, p.Name, name)
				}
			}
		}
		policy := findObject[*networkingv1.NetworkPolicy](t, objects, "framedb-redis")
		own, err := metav1.LabelSelectorAsSelector(&policy.Spec.PodSelector)
		if err != nil || own.Matches(pod) || !own.Matches(labels.Set(mergeLabels(objectLabels("c", "t"), selector("c")))) {
			t.Errorf("%s: the policy is for %v, %v", overlay, own, err)
		}
	}
}

func TestExampleJobOutlivesEvictions(t *testing.T) {
	job := findObject[*batchv1.Job](t, rendered(t, kustomize.Options{Overlay: "example-job"}), "shapes")

	want := &batchv1.PodFailurePolicy{Rules: []batchv1.PodFailurePolicyRule{{
		Action:          batchv1.PodFailurePolicyActionIgnore,
		OnPodConditions: []batchv1.PodFailurePolicyOnPodConditionsPattern{{Type: corev1.DisruptionTarget, Status: corev1.ConditionTrue}},
	}}}
	if got := job.Spec.PodFailurePolicy; !reflect.DeepEqual(got, want) {
		t.Errorf("got the policy %v, want %v", got, want)
	}
	if got := job.Spec.Template.Spec.RestartPolicy; got != corev1.RestartPolicyNever {
		t.Errorf("got the restart policy %s, want Never, which a failure policy requires", got)
	}
}

func TestClientTokenReachesOnlyTheExamples(t *testing.T) {
	for overlay, want := range map[string]bool{kustomize.Base: false, "example-app": true, "example-job": true, "example-follow": true} {
		for _, object := range rendered(t, kustomize.Options{Overlay: overlay}) {
			pod := podOf(object)
			if pod == nil {
				continue
			}

			got := slices.ContainsFunc(pod.Containers[0].Env, func(v corev1.EnvVar) bool { return v.Name == "FRAMEDB_TOKEN_FILE" })
			if got != want {
				t.Errorf("%s: got a token: %v, want %v", overlay, got, want)
			}
		}
	}
}

func hasPort(c corev1.Container, name string, number int32) bool {
	return slices.ContainsFunc(c.Ports, func(p corev1.ContainerPort) bool { return p.Name == name && p.ContainerPort == number })
}

func TestUnknownFieldsAreRefused(t *testing.T) {
	strict := serializer.NewCodecFactory(scheme.Scheme, serializer.EnableStrict).UniversalDeserializer()
	if _, _, err := strict.Decode([]byte(`{"apiVersion":"v1","kind":"Service","spec":{"port":1}}`), nil, nil); err == nil {
		t.Error("the tests above would not see a misspelt field")
	}
}

func TestManifestsProtectTheDataFromPruning(t *testing.T) {
	objects := rendered(t, kustomize.Options{})
	want := map[string]string{"argocd.argoproj.io/sync-options": "Prune=false,Delete=false", "kustomize.toolkit.fluxcd.io/prune": "disabled"}

	for _, o := range []metav1.Object{
		findObject[*corev1.Namespace](t, objects, DefaultNamespace),
		findObject[*corev1.Namespace](t, objects, DefaultStorageNamespace),
		findObject[*networkingv1.NetworkPolicy](t, objects, "framedb-tidb"),
	} {
		if got := o.GetAnnotations(); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got the annotations %v, want %v", o.GetName(), got, want)
		}
	}
}

func TestApplyJobIsCreatedAgainByArgoCDAndFlux(t *testing.T) {
	job := findObject[*batchv1.Job](t, rendered(t, kustomize.Options{Components: []string{"apply"}}), "framedb-apply")

	for key, want := range map[string]string{"argocd.argoproj.io/hook": "PostSync", "kustomize.toolkit.fluxcd.io/force": "enabled"} {
		if got := job.Annotations[key]; got != want {
			t.Errorf("%s: got %q, want %q", key, got, want)
		}
	}
}
