package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	coreac "k8s.io/client-go/applyconfigurations/core/v1"

	"github.com/framedb/framedb/client/wire"
)

// objectNames lists a cluster's objects.
func (fx *fixture) objectNames() []string {
	fx.t.Helper()
	var all []string
	add := func(kind string, err error, items ...string) {
		if err != nil {
			fx.t.Fatal(err)
		}
		for _, name := range items {
			if !strings.HasPrefix(name, "kube-root-ca") && !strings.HasPrefix(name, "kubernetes") {
				all = append(all, kind+" "+name)
			}
		}
	}
	ns := fx.cfg.Namespace
	sets, err := fx.api.AppsV1().StatefulSets(ns).List(fx.ctx, metav1.ListOptions{})
	for _, o := range sets.Items {
		add("StatefulSet", err, o.Name)
	}
	services, err := fx.api.CoreV1().Services(ns).List(fx.ctx, metav1.ListOptions{})
	for _, o := range services.Items {
		add("Service", err, o.Name)
	}
	secrets, err := fx.api.CoreV1().Secrets(ns).List(fx.ctx, metav1.ListOptions{})
	for _, o := range secrets.Items {
		add("Secret", err, o.Name)
	}
	maps, err := fx.api.CoreV1().ConfigMaps(ns).List(fx.ctx, metav1.ListOptions{})
	for _, o := range maps.Items {
		add("ConfigMap", err, o.Name)
	}
	budgets, err := fx.api.PolicyV1().PodDisruptionBudgets(ns).List(fx.ctx, metav1.ListOptions{})
	for _, o := range budgets.Items {
		add("PodDisruptionBudget", err, o.Name)
	}
	slices.Sort(all)
	return all
}

var alphasObjects = []string{
	"ConfigMap alpha-redis", "PodDisruptionBudget alpha-redis-node", "Secret alpha-redis",
	"Service alpha-redis", "Service alpha-redis-headless", "Service alpha-redis-master", "StatefulSet alpha-redis-node",
}

func TestApplyCreatesEachObjectOnce(t *testing.T) {
	fx := newFixture(t)
	s := spec(3)
	s.EnableMetrics = true
	fx.apply("alpha", s)
	want := slices.Sorted(slices.Values(append([]string{"Service alpha-redis-metrics"}, alphasObjects...)))
	if got := fx.objectNames(); !slices.Equal(got, want) {
		t.Fatalf("objects\n%v, want\n%v", got, want)
	}
	s.EnableMetrics = false
	fx.apply("alpha", s)
	if got := fx.objectNames(); !slices.Equal(got, alphasObjects) {
		t.Errorf("without metrics: %v", got)
	}
	found, err := fx.List(fx.ctx)
	if err != nil || len(found) != 1 || found[0].Name != "alpha" || !reflect.DeepEqual(found[0].Spec, s) {
		t.Errorf("found %+v, %v", found, err)
	}
}

func TestHealthyClusterCausesNoAPIRequests(t *testing.T) {
	fx := newFixture(t)
	if fx.fake == nil {
		t.Skip("requests are counted at the fake API server only")
	}
	fx.apply("alpha", spec(2))
	fx.run("alpha", 0, 1)
	fx.setReplies("alpha", 0, redisFollowing(0), sentinelNaming(0, 1))
	fx.setReplies("alpha", 1, redisFollowing(0), sentinelNaming(0, 1))
	fx.awaitWatches("alpha", func(s clusterView) bool {
		return s.missing == "" && allRunning(podsOf("alpha", &s)) && len(s.pods) == 2
	})
	count := fx.requests()
	for range 3 {
		d, err := fx.Observe(fx.ctx, "alpha")
		if err != nil || !d.Exists || d.FilesLost || len(d.Members) != 2 || !d.Members[1].Redis.Running {
			t.Fatalf("observed %+v, %v", d, err)
		}
		fx.apply("alpha", spec(2))
	}
	if asked := count(); len(asked) > 0 {
		t.Errorf("the API server was asked: %v", asked)
	}
	fx.outage()
	if d, err := fx.Observe(fx.ctx, "alpha"); err != nil || !d.Members[0].Redis.Running {
		t.Errorf("without the API server, while all is well: %+v, %v", d, err)
	}
}

func TestFailedObservationIsAnError(t *testing.T) {
	fx := newFixture(t)
	if fx.fake == nil {
		t.Skip("only the fake API server can be made to fail")
	}
	fx.apply("alpha", spec(2))
	fx.run("alpha", 0)
	fx.setReplies("alpha", 0, redisFollowing(0), sentinelNaming(0, 1))
	fx.outage()
	for _, name := range []wire.ClusterName{"alpha", "beta"} {
		if _, err := fx.Observe(fx.ctx, name); !errors.Is(err, wire.ErrUnavailable) {
			t.Errorf("%s, with a pod that is missing: %v, want unavailable", name, err)
		}
	}
	if _, err := fx.List(fx.ctx); !errors.Is(err, wire.ErrUnavailable) {
		t.Errorf("list: %v", err)
	}
	if err := fx.Remove(fx.ctx, "alpha"); !errors.Is(err, wire.ErrUnavailable) {
		t.Errorf("remove: %v", err)
	}
	if err := fx.Apply(fx.ctx, "alpha", spec(3)); !errors.Is(err, wire.ErrUnavailable) {
		t.Errorf("apply: %v", err)
	}
}

func TestDeletedObjectIsRecreated(t *testing.T) {
	fx := newFixture(t)
	fx.apply("alpha", spec(1))
	fx.run("alpha", 0)
	fx.setReplies("alpha", 0, redisFollowing(0), sentinelNaming(0, 1))
	ns, core := fx.cfg.Namespace, fx.api.CoreV1()
	now := metav1.DeleteOptions{}
	fx.watching()
	peer := fx.cacheOf("alpha").peer
	for desc, remove := range map[string]func(context.Context) error{
		"Service alpha-redis":          func(ctx context.Context) error { return core.Services(ns).Delete(ctx, "alpha-redis", now) },
		"Service alpha-redis-headless": func(ctx context.Context) error { return core.Services(ns).Delete(ctx, "alpha-redis-headless", now) },
		"ConfigMap alpha-redis":        func(ctx context.Context) error { return core.ConfigMaps(ns).Delete(ctx, "alpha-redis", now) },
		"Secret alpha-redis":           func(ctx context.Context) error { return core.Secrets(ns).Delete(ctx, "alpha-redis", now) },
		"StatefulSet alpha-redis-node": func(ctx context.Context) error {
			return fx.api.AppsV1().StatefulSets(ns).Delete(ctx, "alpha-redis-node", now)
		},
		"PodDisruptionBudget alpha-redis-node": func(ctx context.Context) error {
			return fx.api.PolicyV1().PodDisruptionBudgets(ns).Delete(ctx, "alpha-redis-node", now)
		},
	} {
		t.Run(desc, func(t *testing.T) {
			if err := remove(fx.ctx); err != nil {
				t.Fatal(err)
			}
			fx.eventually(desc+" is missed", func() error {
				if d, err := fx.Observe(fx.ctx, "alpha"); err != nil || !d.FilesLost {
					return fmt.Errorf("observed %+v, %v", d, err)
				}
				return nil
			})
			fx.apply("alpha", spec(1))
			if got := fx.objectNames(); !slices.Equal(got, alphasObjects) {
				t.Errorf("objects %v, want %v", got, alphasObjects)
			}
			fx.run("alpha", 0) // a StatefulSet takes its pods with it
		})
	}
	secret, err := core.Secrets(ns).Get(fx.ctx, "alpha-redis", metav1.GetOptions{})
	if err != nil || string(secret.Data[peerKey]) != peer {
		t.Errorf("the cluster's password is another one now (%v)", err)
	}
}

func TestClusterPasswordIsLearnedFromMembers(t *testing.T) {
	fx := newFixture(t)
	fx.apply("alpha", spec(1))
	fx.run("alpha", 0)
	fx.setReplies("alpha", 0, redisFollowing(0), sentinelNaming(0, 1))
	old := fx.cacheOf("alpha").peer
	fx.servers.peerReply = old
	if err := fx.api.CoreV1().Secrets(fx.cfg.Namespace).Delete(fx.ctx, "alpha-redis", metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	other := fx.driver(fx.cfg.Namespace) // of an agent that was started just now
	if err := other.Apply(fx.ctx, "alpha", spec(1)); err != nil {
		t.Fatal(err)
	}
	if got := other.cacheOf("alpha").peer; got != old {
		t.Errorf("the password became %q, want %q", got, old)
	}
}

func TestApplyKeepsUserAdditions(t *testing.T) {
	fx := newFixture(t)
	fx.apply("alpha", spec(1))
	ns := fx.cfg.Namespace
	theirs := coreac.Service("alpha-redis", ns).WithAnnotations(map[string]string{"team": "vision"}).
		WithLabels(map[string]string{"cost": "7", appLabel: "changed"})
	_, err := fx.api.CoreV1().Services(ns).Apply(fx.ctx, theirs, metav1.ApplyOptions{FieldManager: "kubectl", Force: true})
	if err != nil {
		t.Fatal(err)
	}
	if err := fx.driver(ns).Apply(fx.ctx, "alpha", spec(1)); err != nil {
		t.Fatal(err)
	}
	got, err := fx.api.CoreV1().Services(ns).Get(fx.ctx, "alpha-redis", metav1.GetOptions{})
	if err != nil || got.Annotations["team"] != "vision" || got.Labels["cost"] != "7" {
		t.Errorf("what a user added is gone: %v %v %v", got.Annotations, got.Labels, err)
	}
	if got.Labels[appLabel] != "redis" {
		t.Errorf("what is ours stayed changed: %v", got.Labels)
	}
}

func TestApplyRevertsForeignChanges(t *testing.T) {
	fx := newFixture(t)
	if fx.fake != nil {
		t.Skip("the fake API server counts no versions: the lab runs this")
	}
	fx.apply("alpha", spec(1))
	fx.run("alpha", 0)
	fx.setReplies("alpha", 0, redisFollowing(0), sentinelNaming(0, 1))
	conf := coreac.ConfigMap("alpha-redis", fx.cfg.Namespace).WithData(map[string]string{readyKey: "exit 0"})
	_, err := fx.api.CoreV1().ConfigMaps(fx.cfg.Namespace).Apply(fx.ctx, conf, metav1.ApplyOptions{FieldManager: "kubectl", Force: true})
	if err != nil {
		t.Fatal(err)
	}
	fx.eventually("the change is seen", func() error {
		if d, err := fx.Observe(fx.ctx, "alpha"); err != nil || !d.FilesLost {
			return fmt.Errorf("observed %+v, %v", d, err)
		}
		return nil
	})
	fx.apply("alpha", spec(1))
	got, err := fx.api.CoreV1().ConfigMaps(fx.cfg.Namespace).Get(fx.ctx, "alpha-redis", metav1.GetOptions{})
	if err != nil || got.Data[readyKey] != ready() {
		t.Errorf("the change stayed: %v", err)
	}
}

func TestRemoveLeavesNothing(t *testing.T) {
	fx := newFixture(t)
	s := spec(2)
	s.EnableMetrics = true
	fx.apply("alpha", s)
	fx.apply("alphabet", s)
	fx.run("alpha", 0, 1)
	ended := make(chan error, 1)
	go func() { ended <- fx.Remove(fx.ctx, "alpha") }()
	fx.eventually("the StatefulSet is gone", func() error {
		_, err := fx.api.AppsV1().StatefulSets(fx.cfg.Namespace).Get(fx.ctx, "alpha-redis-node", metav1.GetOptions{})
		if apierrors.IsNotFound(err) {
			return nil
		}
		return errors.New("it is there")
	})
	fx.deletePod("alpha", 0) // as Kubernetes does for a StatefulSet that is gone
	fx.deletePod("alpha", 1)
	if err := <-ended; err != nil {
		t.Fatal(err)
	}
	for _, name := range fx.objectNames() {
		if !strings.Contains(name, "alphabet-") {
			t.Errorf("left: %s", name)
		}
	}
	if got := len(fx.objectNames()); got != 8 {
		t.Errorf("%d objects of the other cluster are left, want 8", got)
	}
	if err := fx.Remove(fx.ctx, "alpha"); err != nil {
		t.Errorf("nothing to remove: %v", err)
	}
	if d, err := fx.Observe(fx.ctx, "alpha"); err != nil || d.Exists {
		t.Errorf("observed %+v, %v", d, err)
	}
}

func TestInvalidSpecIsRefusedBeforeAPIRequests(t *testing.T) {
	fx := newFixture(t)
	bad := spec(3)
	bad.Quorum = 4
	if err := fx.Apply(fx.ctx, "alpha", bad); !errors.Is(err, wire.ErrInvalidArgument) {
		t.Errorf("quorum: %v", err)
	}
	if err := fx.Apply(fx.ctx, "Not A Name", spec(1)); !errors.Is(err, wire.ErrInvalidArgument) {
		t.Errorf("name: %v", err)
	}
	if got := fx.objectNames(); len(got) > 0 {
		t.Errorf("made %v", got)
	}
}

func TestClustersOfTheFirstFrameDBAreFound(t *testing.T) {
	fx := newFixture(t)
	fx.apply("alpha", spec(1))
	set, err := fx.api.AppsV1().StatefulSets(fx.cfg.Namespace).Get(fx.ctx, "alpha-redis-node", metav1.GetOptions{})
	if err != nil {
		t.Fatal(err)
	}
	set = set.DeepCopy()
	set.ObjectMeta = metav1.ObjectMeta{Name: "old-redis-node", Namespace: fx.cfg.Namespace,
		Labels: map[string]string{appLabel: "redis", releaseLabel: "old", "heritage": "Helm"}}
	set.Spec.Template.Spec.Containers = append(set.Spec.Template.Spec.Containers, corev1.Container{Name: metricsContainer, Image: "exporter:1"})
	three := int32(3)
	set.Spec.Replicas = &three
	if _, err := fx.api.AppsV1().StatefulSets(fx.cfg.Namespace).Create(fx.ctx, set, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	found, err := fx.List(fx.ctx)
	if err != nil || len(found) != 2 || found[1].Name != "old" {
		t.Fatalf("found %+v, %v", found, err)
	}
	if s := found[1].Spec; s.NodeTag != "nowhere" || s.Replicas != 3 || s.Quorum != 2 || !s.EnableMetrics || s.Validate() != nil {
		t.Errorf("spec %+v", s)
	}
}

// Without the replacement, the other tool's fields would remain in the template. The pods
// keep running.
func TestForeignStatefulSetIsReplaced(t *testing.T) {
	fx := newFixture(t)
	fx.apply("alpha", spec(1))
	sets := fx.api.AppsV1().StatefulSets(fx.cfg.Namespace)
	get := func() *appsv1.StatefulSet {
		t.Helper()
		set, err := sets.Get(fx.ctx, "alpha-redis-node", metav1.GetOptions{})
		if err != nil {
			t.Fatal(err)
		}
		return set
	}
	fx.run("alpha", 0)
	pod := func() string {
		t.Helper()
		p, err := fx.api.CoreV1().Pods(fx.cfg.Namespace).Get(fx.ctx, "alpha-redis-node-0", metav1.GetOptions{})
		if err != nil {
			t.Fatal("its pod:", err)
		}
		return string(p.UID)
	}
	was, theirs := pod(), get().DeepCopy()
	orphan := metav1.DeletePropagationOrphan
	if err := sets.Delete(fx.ctx, theirs.Name, metav1.DeleteOptions{PropagationPolicy: &orphan}); err != nil {
		t.Fatal(err)
	}
	fx.eventually("it is gone", func() error {
		if _, err := sets.Get(fx.ctx, theirs.Name, metav1.GetOptions{}); !apierrors.IsNotFound(err) {
			return fmt.Errorf("it is there: %v", err)
		}
		return nil
	})
	theirs.ObjectMeta = metav1.ObjectMeta{Name: theirs.Name, Namespace: theirs.Namespace, Labels: map[string]string{appLabel: "redis", releaseLabel: "alpha", "heritage": "Helm"}}
	theirs.Spec.Template.Spec.Containers[0].ReadinessProbe = &corev1.Probe{ProbeHandler: corev1.ProbeHandler{TCPSocket: &corev1.TCPSocketAction{Port: intstr.FromInt32(redisPort)}}}
	theirs, err := sets.Create(fx.ctx, theirs, metav1.CreateOptions{FieldManager: "helm"})
	if err != nil {
		t.Fatal(err)
	}
	if fx.fake == nil { // deleting a StatefulSet while it adopts its pod also deletes the pod
		fx.eventually("it has its pod", func() error {
			p, err := fx.api.CoreV1().Pods(fx.cfg.Namespace).Get(fx.ctx, "alpha-redis-node-0", metav1.GetOptions{})
			if err == nil && !metav1.IsControlledBy(p, theirs) {
				err = errors.New("it has not")
			}
			return err
		})
	}
	if err := fx.driver(fx.cfg.Namespace).Apply(fx.ctx, "alpha", spec(1)); err != nil {
		t.Fatal(err)
	}
	now := get()
	if p := now.Spec.Template.Spec.Containers[0].ReadinessProbe; now.Labels[ownerLabel] != manager || p == nil || p.TCPSocket != nil {
		t.Errorf("labels %v, probe %v", now.Labels, p)
	}
	if p := pod(); p != was {
		t.Errorf("its pod was %s and is %s", was, p)
	}
	fx.apply("alpha", spec(1))
	if again := get(); again.UID != now.UID {
		t.Error("it is replaced each time")
	}
}

// An evicted member of such a cluster cannot start on another node, so a budget would block kubectl drain.
func TestClusterOnOneNodeHasNoDisruptionBudget(t *testing.T) {
	fx := newFixture(t)
	s := spec(3)
	fx.apply("alpha", s) // leaves a budget, as earlier versions did

	s.Node = "n2"
	fx.apply("alpha", s)

	want := slices.DeleteFunc(slices.Clone(alphasObjects), func(name string) bool { return strings.HasPrefix(name, "PodDisruptionBudget") })
	if got := fx.objectNames(); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
