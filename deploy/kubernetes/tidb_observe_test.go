package kubernetes

import (
	"errors"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
)

// healthyView builds a healthy instance with 3 PD, 3 TiKV and 2 TiDB servers, and applies
// change to it.
func healthyView(t *testing.T, change func(map[kind]*unstructured.Unstructured)) deploy.Storage {
	t.Helper()
	objects, err := tidbDesign(t, nil).Objects()
	if err != nil {
		t.Fatal(err)
	}
	s := tidbView{objects: map[kind]*unstructured.Unstructured{}}
	for i, k := range tidbKinds {
		s.objects[k] = objects[i]
	}
	for k, n := range map[kind]int{kindPD: 3, kindTiKV: 3, kindTiDB: 2} {
		status := healthy(n)
		status["observedGeneration"] = int64(4)
		s.objects[k].Object["status"] = status
		s.objects[k].SetGeneration(4)
	}
	if change != nil {
		change(s.objects)
	}
	return s.storage("disk.framedb-storage.svc.cluster.local")
}

func TestTiDBHealthyStatusIsReported(t *testing.T) {
	got := healthyView(t, nil)
	want := deploy.Storage{
		Exists: true, Running: true, Host: "disk.framedb-storage.svc.cluster.local", Port: 4000,
		Engine: wire.EngineTiDB, Version: "v8.5.2",
		Wanted: wire.StorageReplicas{PD: 3, TiKV: 3, TiDB: 2}, Ready: wire.StorageReplicas{PD: 3, TiKV: 3, TiDB: 2},
		Data: deploy.StorageData{Place: "the TiDB cluster framedb-storage/disk"},
	}
	if got != want {
		t.Errorf("%+v, want\n%+v", got, want)
	}
	if got := (&tidbView{}).storage("x"); got != (deploy.Storage{}) {
		t.Errorf("of nothing: %+v", got)
	}
}

func TestTiDBOperatorStatusIsInterpreted(t *testing.T) {
	type objects = map[kind]*unstructured.Unstructured
	status := func(k kind, change func(content)) func(objects) {
		return func(o objects) { change(o[k].Object["status"].(content)) }
	}
	spec := func(k kind, key string, value any) func(objects) {
		return func(o objects) { o[k].Object["spec"].(content)[key] = value }
	}
	conditions := func(all ...any) func(content) { return func(s content) { s["conditions"] = all } }
	for _, c := range []struct {
		name    string
		change  func(objects)
		running bool
		ready   wire.StorageReplicas
		fields  string
	}{
		{"a TiKV is down", status(kindTiKV, func(s content) {
			s["readyReplicas"] = int64(2)
			conditions(condition("Ready", false, "not all instances are ready"))(s)
		}), true, wire.StorageReplicas{PD: 3, TiKV: 2, TiDB: 2}, "2 of 3 TiKV servers are ready: not all instances are ready"},
		{"the count alone says it", status(kindPD, func(s content) { s["readyReplicas"] = int64(1) }),
			true, wire.StorageReplicas{PD: 1, TiKV: 3, TiDB: 2}, "1 of 3 PD servers are ready"},
		{"no TiDB", status(kindTiDB, func(s content) { s["readyReplicas"] = int64(0) }),
			false, wire.StorageReplicas{PD: 3, TiKV: 3}, "0 of 2 TiDB servers are ready"},
		{"one that leaves is still there", status(kindTiKV, func(s content) {
			s["replicas"], s["readyReplicas"] = int64(4), int64(4)
			conditions(condition("Ready", false, "not all instances are ready"))(s)
		}), true, wire.StorageReplicas{PD: 3, TiKV: 4, TiDB: 2}, "4 of 3 TiKV servers are ready"},
		{"another configuration", status(kindTiKV, func(s content) {
			s["updatedReplicas"] = int64(1)
			conditions(condition("Ready", true, ""), condition("Synced", false, "not all instances are up to date"))(s)
		}), true, wire.StorageReplicas{PD: 3, TiKV: 3, TiDB: 2}, "its TiKV servers are being changed, 1 of 3 are done: not all"},
		{"no operator", func(o objects) { delete(o[kindPD].Object, "status") },
			true, wire.StorageReplicas{TiKV: 3, TiDB: 2}, "TiDB Operator has not looked at its PDGroup yet"},
		{"an old status", func(o objects) { o[kindTiDB].SetGeneration(5) },
			true, wire.StorageReplicas{PD: 3, TiKV: 3, TiDB: 2}, "TiDB Operator has not looked at its TiDBGroup yet"},
		{"paused", spec(kindCluster, "paused", true), true, wire.StorageReplicas{PD: 3, TiKV: 3, TiDB: 2}, "paused"},
		{"suspended", spec(kindCluster, "suspendAction", content{"suspendCompute": true}), true, wire.StorageReplicas{PD: 3, TiKV: 3, TiDB: 2}, "suspended"},
		{"a Secret is gone", func(o objects) { delete(o, kindSecret) }, true, wire.StorageReplicas{PD: 3, TiKV: 3, TiDB: 2}, "its Secret is not there"},
		{"all but the Secret is gone", func(o objects) {
			for _, k := range tidbKinds[1:] {
				delete(o, k)
			}
		}, false, wire.StorageReplicas{}, "its ConfigMap is not there"},
		{"being deleted", func(o objects) {
			now := metav1.NewTime(time.Unix(1, 0))
			o[kindTiKV].SetDeletionTimestamp(&now)
		}, true, wire.StorageReplicas{PD: 3, TiKV: 3, TiDB: 2}, "its TiKVGroup is being deleted"},
		{"other conditions say nothing", status(kindPD, conditions(condition("Suspended", false, ""), "nonsense")),
			true, wire.StorageReplicas{PD: 3, TiKV: 3, TiDB: 2}, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			got := healthyView(t, c.change)
			if !got.Exists || got.Running != c.running || got.Ready != c.ready {
				t.Errorf("%+v", got)
			}
			if c.fields == "" && got.Reason != "" || !strings.Contains(got.Reason, c.fields) {
				t.Errorf("reason %q, want %q", got.Reason, c.fields)
			}
		})
	}
}

func TestTiDBBecomesReady(t *testing.T) {
	fx := newTiDBFixture(t)
	if s, err := fx.ObserveStorage(fx.ctx, "disk"); err != nil || s != (deploy.Storage{}) {
		t.Fatalf("before: %+v, %v", s, err)
	}
	spec := storageSpec(1, 3, 2)
	fx.apply("disk", spec)
	s := fx.observed("disk", "it is there", func(s deploy.Storage) bool { return s.Exists && !s.NeedsApply })
	if s.Running || s.Reason == "" || s.Wanted != spec.Replicas || s.Engine != wire.EngineTiDB {
		t.Errorf("without an operator: %+v", s)
	}
	fx.setAllHealthy("disk", spec.Replicas)
	s = fx.observed("disk", "it is well", isHealthy)
	if s.Ready != spec.Replicas || s.Version != "v8.5.2" || s.Host != "disk."+fx.cfg.Namespace+".svc.cluster.local" || s.Port != 4000 || s.Node != "" {
		t.Errorf("ready: %+v", s)
	}
	other := fx.driver(fx.cfg.Namespace) // of an agent that was started just now
	if s, err := other.ObserveStorage(fx.ctx, "disk"); err != nil || !isHealthy(s) {
		t.Errorf("another agent: %+v, %v", s, err)
	}
}

func TestTiDBHealthyInstanceCausesNoAPIRequests(t *testing.T) {
	fx := newTiDBFixture(t)
	if fx.fake == nil {
		t.Skip("requests are counted at the fake API server only")
	}
	spec := storageSpec(1, 1, 1)
	fx.sql.password = password
	fx.apply("disk", spec)
	fx.setAllHealthy("disk", spec.Replicas)
	fx.observed("disk", "it is well", isHealthy)
	count := fx.requests()
	for range 3 {
		if s, err := fx.ObserveStorage(fx.ctx, "disk"); err != nil || !isHealthy(s) {
			t.Fatalf("observed %+v, %v", s, err)
		}
		fx.apply("disk", spec)
		if s, err := fx.ObserveStorage(fx.ctx, "another"); err != nil || s.Exists {
			t.Fatalf("one that is not there: %+v, %v", s, err)
		}
		fx.caches["another"].tag = spec.NodeTag // as if it had been applied
	}
	if asked := count(); len(asked) > len(tidbKinds) { // for the one that nobody knew
		t.Errorf("the API server was asked: %v", asked)
	}
	fx.apiDown.Store(true)
	if s, err := fx.ObserveStorage(fx.ctx, "disk"); err != nil || !isHealthy(s) {
		t.Errorf("without the API server, while all is well: %+v, %v", s, err)
	}
}

func TestTiDBReportsAPIServerFailures(t *testing.T) {
	fx := newTiDBFixture(t)
	if fx.fake == nil {
		t.Skip("only the fake API server can be made to fail")
	}
	fx.apiDown.Store(true)
	spec := storageSpec(1, 1, 1)
	if _, err := fx.ObserveStorage(fx.ctx, "disk"); !errors.Is(err, wire.ErrUnavailable) {
		t.Errorf("observe: %v", err)
	}
	if err := fx.ApplyStorage(fx.ctx, "disk", spec, deploy.StoragePassword{}); !errors.Is(err, wire.ErrUnavailable) {
		t.Errorf("apply: %v", err)
	}
	if err := fx.RemoveStorage(fx.ctx, "disk"); !errors.Is(err, wire.ErrUnavailable) {
		t.Errorf("remove: %v", err)
	}
	fx.apiDown.Store(false)
	fx.apply("disk", spec)
}

func TestTiDBReportsMissingOperator(t *testing.T) {
	fx := newTiDBFixture(t)
	if fx.fake == nil {
		t.Skip("the lab's API server has the operator's kinds: the tests of internal/test/system/e2e take them away")
	}
	fx.setOperatorInstalled(false)
	spec := storageSpec(1, 1, 1)
	count := fx.requests()
	for range 5 {
		if s, err := fx.ObserveStorage(fx.ctx, "disk"); err != nil || s != (deploy.Storage{}) {
			t.Fatalf("observed %+v, %v", s, err)
		}
		err := fx.ApplyStorage(fx.ctx, "disk", spec, deploy.StoragePassword{})
		if !errors.Is(err, wire.ErrOperatorMissing) || !strings.Contains(err.Error(), "install TiDB Operator v2") {
			t.Fatalf("apply: %v", err)
		}
	}
	if asked := count(); len(asked) != 1 {
		t.Errorf("asked %v, want one question", asked)
	}
	if err := fx.RemoveStorage(fx.ctx, "disk"); err != nil {
		t.Errorf("remove: %v", err)
	}
	fx.setOperatorInstalled(true)
	fx.operator.checkedAt = time.Now().Add(-operatorRecheck)
	fx.apply("disk", spec)
	if got := fx.kinds("disk"); len(got) != len(tidbKinds) {
		t.Errorf("with the operator there are %v", got)
	}
}
