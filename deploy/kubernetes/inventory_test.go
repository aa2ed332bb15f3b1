package kubernetes

import (
	"errors"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/framedb/framedb/client/wire"
)

func (fx *fixture) succeeds(_ any, err error) {
	fx.t.Helper()
	if err != nil {
		fx.t.Fatal(err)
	}
}

// ofChart returns the metadata of an object of the Helm release shop.
func ofChart(name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Name: name, Labels: map[string]string{appLabel: "redis", releaseLabel: "shop"}}
}

func (fx *fixture) createChartService(name string) {
	fx.t.Helper()
	service := &corev1.Service{ObjectMeta: ofChart(name), Spec: corev1.ServiceSpec{Ports: []corev1.ServicePort{{Port: 80}}}}
	fx.succeeds(fx.client.Services(fx.cfg.Namespace).Create(fx.ctx, service, metav1.CreateOptions{FieldManager: "helm"}))
}

func (fx *fixture) createChartSet(nodeSelector map[string]string) {
	fx.t.Helper()
	set := design(fx.t, func(d *Design) { d.Name = "shop" }).set()
	set.ObjectMeta = ofChart("shop-redis-node")
	set.Spec.Template.Spec.NodeSelector = nodeSelector
	fx.succeeds(fx.client.StatefulSets(fx.cfg.Namespace).Create(fx.ctx, set, metav1.CreateOptions{FieldManager: "helm"}))
}

func TestForeignObjectsAreNeitherOverwrittenNorRemoved(t *testing.T) {
	for object, create := range map[string]func(*fixture){
		"Service shop-redis-master": func(fx *fixture) { fx.createChartService("shop-redis-master") },
		"StatefulSet shop-redis-node": func(fx *fixture) {
			fx.createChartSet(nil)
			fx.createClaims("shop", 0)
		},
		"Secret shop-redis": func(fx *fixture) {
			secret := &corev1.Secret{ObjectMeta: ofChart("shop-redis")}
			fx.succeeds(fx.client.Secrets(fx.cfg.Namespace).Create(fx.ctx, secret, metav1.CreateOptions{FieldManager: "helm"}))
		},
	} {
		fx := newFakeFixture(t)
		create(fx)
		claims := fx.claimSizes("shop")

		for _, err := range []error{fx.CheckName(fx.ctx, "shop", new(spec(1))), fx.Apply(fx.ctx, "shop", spec(1))} {
			if !errors.Is(err, wire.ErrConflict) || !strings.Contains(err.Error(), object) {
				t.Errorf("got %v, want a conflict with the %s", err, object)
			}
		}

		fx.succeeds(nil, fx.Remove(fx.ctx, "shop"))
		if got := fx.objectNames(); !slices.Equal(got, []string{object}) {
			t.Errorf("got %v, want only the %s", got, object)
		}
		fx.wantClaims("shop", claims)
	}
}

func TestForeignMetricsServiceStaysBesideACluster(t *testing.T) {
	fx := newFixture(t)
	fx.createChartService("shop-redis-metrics")

	fx.apply("shop", spec(1))
	fx.apply("shop", spec(2))

	if got := fx.objectNames(); !slices.Contains(got, "Service shop-redis-metrics") {
		t.Errorf("got %v, want the foreign Service too", got)
	}
}

func TestAdoptionTakesTheObjectsOfTheFirstFrameDB(t *testing.T) {
	tagged := map[string]string{tagLabel: "nowhere"}
	for name, create := range map[string]func(*fixture){
		"with the StatefulSet": func(fx *fixture) { fx.createChartSet(tagged) },
		"after an interruption": func(fx *fixture) {
			p := &corev1.Pod{ObjectMeta: ofChart("shop-redis-node-0"), Spec: corev1.PodSpec{NodeSelector: tagged}}
			fx.succeeds(fx.client.Pods(fx.cfg.Namespace).Create(fx.ctx, p, metav1.CreateOptions{}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			fx := newFakeFixture(t)
			create(fx)
			fx.createChartService("shop-redis")
			fx.createClaims("shop", 0)

			fx.succeeds(nil, fx.CheckName(fx.ctx, "shop", new(spec(1))))
			fx.apply("shop", spec(1))
		})
	}
}

func TestCheckNameRefusesDigitsAndLeftoverClaims(t *testing.T) {
	fx := newFakeFixture(t)
	fx.createClaims("alpha", 1)

	for name, want := range map[wire.ClusterName]string{"4k": "begin with a letter", "alpha": "delete pvc redis-data-alpha-redis-node-1"} {
		if err := fx.CheckName(fx.ctx, name, new(spec(1))); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", name, err, want)
		}
	}
	fx.succeeds(nil, fx.CheckName(fx.ctx, "k4", new(spec(1))))
}
