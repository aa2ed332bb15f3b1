package kubernetes

import (
	"errors"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/framedb/framedb/client/wire"
)

func TestOwnershipIsNotInferredFromSimilarObjects(t *testing.T) {
	tagged := map[string]string{tagLabel: "nowhere"}
	for name, create := range map[string]func(*fixture){
		"a pod without a node tag": func(fx *fixture) {
			p := &corev1.Pod{ObjectMeta: ofChart("shop-redis-node-0")}
			fx.succeeds(fx.client.Pods(fx.cfg.Namespace).Create(fx.ctx, p, metav1.CreateOptions{}))
			fx.createChartService("shop-redis")
		},
		"a Secret of another release": func(fx *fixture) {
			fx.createChartSet(tagged)
			secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: "shop-redis"}}
			fx.succeeds(fx.client.Secrets(fx.cfg.Namespace).Create(fx.ctx, secret, metav1.CreateOptions{FieldManager: "helm"}))
		},
	} {
		fx := newFakeFixture(t)
		create(fx)
		if err := fx.CheckName(fx.ctx, "shop", new(spec(1))); !errors.Is(err, wire.ErrConflict) {
			t.Errorf("%s: got %v, want a conflict", name, err)
		}
	}
}

func TestOwnershipOfAStatefulSetNeedsItsRelease(t *testing.T) {
	fx := newFakeFixture(t)
	set := design(t, func(d *Design) { d.Name = "shop" }).set()
	set.ObjectMeta = ofChart("shop-redis-node")

	for release, want := range map[string]bool{"shop": true, "shop-redis": false} {
		set.Labels[releaseLabel] = release
		if got, err := fx.hasMembers(fx.ctx, "shop", set); err != nil || got != want {
			t.Errorf("release %s: got %v and %v, want %v", release, got, err, want)
		}
	}
}

func TestOwnershipOfAClaimNeedsItsName(t *testing.T) {
	fx := newFakeFixture(t)
	clone := design(t, func(d *Design) { d.Name = "alpha" }).claim()
	clone.Name = claimPrefix + "copy-redis-node-0"
	fx.succeeds(fx.client.Claims(fx.cfg.Namespace).Create(fx.ctx, &clone, metav1.CreateOptions{}))

	fx.wantClaims("alpha", "map[]")
}

func TestVolumesStayUntilTheOwnerHasAppliedTheSpec(t *testing.T) {
	fx := newFakeFixture(t)
	fx.apply("alpha", spec(1))
	fx.createClaims("alpha", 0)
	fx.cacheOf("alpha").applied = "" // as after a failed attempt to switch backup on

	fx.succeeds(nil, fx.ReleaseVolumes(fx.ctx, "alpha"))
	fx.wantClaims("alpha", "map[0:10Gi]")
}

func TestVolumesGrowOnlyOnceTheyAreBound(t *testing.T) {
	fx := newFakeFixture(t)
	d := design(t, func(d *Design) { d.Name, d.Spec.Backup = "alpha", true })
	fx.succeeds(nil, fx.createMember(fx.ctx, d.set(), "alpha-redis-node-0", 0))

	larger := design(t, func(d *Design) {
		d.Name, d.Spec.Backup, d.Spec.Kubernetes.StorageSize = "alpha", true, "20Gi"
	})
	fx.succeeds(nil, fx.growClaims(fx.ctx, &clusterCache{}, larger))
	fx.wantClaims("alpha", "map[0:10Gi]")
}

func TestUnblockingDeletesOnlyEndedPodsOfANamedRevision(t *testing.T) {
	fx := newFakeFixture(t)
	fx.apply("alpha", specWithBackup(3))
	fx.run("alpha", 0, 1, 2) // without volumes

	pods := fx.api.CoreV1().Pods(fx.cfg.Namespace)
	ended, err := pods.Get(fx.ctx, "alpha-redis-node-2", metav1.GetOptions{})
	fx.succeeds(ended, err)
	ended.Status.Phase = corev1.PodFailed
	fx.succeeds(pods.UpdateStatus(fx.ctx, ended, metav1.UpdateOptions{}))

	d := design(t, func(d *Design) { d.Name, d.Spec = "alpha", specWithBackup(3) })
	unblock := func(want ...wire.FrameDBID) {
		t.Helper()
		fx.succeeds(nil, fx.unblockSet(fx.ctx, d, &clusterView{pods: []*corev1.Pod{ended}}))
		if got := slices.Sorted(slices.Values(fx.selected(selector("alpha")))); !slices.Equal(got, want) {
			t.Errorf("got the pods %v, want %v", got, want)
		}
	}

	unblock("alpha-redis-node-0", "alpha-redis-node-1", "alpha-redis-node-2")
	fx.nameRevision("alpha")
	unblock("alpha-redis-node-0", "alpha-redis-node-1")
}

func TestConfinementExcludesAPodOnANodeThatLostTheTag(t *testing.T) {
	for node, want := range map[string]bool{"": true, "n1": true, "n2": false} {
		view := clusterView{pods: []*corev1.Pod{{Spec: corev1.PodSpec{NodeName: node}}}}
		if got := isConfined([]wire.NodeName{"n1"}, &view); got != want {
			t.Errorf("pod on %q: got %v, want %v", node, got, want)
		}
	}
}
