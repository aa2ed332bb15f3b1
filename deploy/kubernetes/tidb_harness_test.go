package kubernetes

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/util/managedfields"
	"k8s.io/apimachinery/pkg/util/yaml"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/dynamic"
	dynamicfake "k8s.io/client-go/dynamic/fake"
	clienttesting "k8s.io/client-go/testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/internal/test/testkit"
)

// crdsVariable names a folder with TiDB Operator's real CRDs; without it those
// of testdata stand in for them.
const crdsVariable = "FRAMEDB_TEST_TIDB_CRDS"

// tidbFixture is a driver, an API server, and a test that stands in for the
// operator and for TiDB.
type tidbFixture struct {
	*TiDB
	t       *testing.T
	ctx     context.Context
	api     clientset
	client  Client
	dyn     dynamic.Interface
	fake    *dynamicfake.FakeDynamicClient // nil with a real API server
	apiDown atomic.Bool                    // the fake fails
	open    atomic.Int32                   // watches at the fake
	sql     *scriptedSQL
}

func newTiDBFixture(t *testing.T) *tidbFixture {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	t.Cleanup(cancel)
	fx := &tidbFixture{t: t, ctx: ctx, sql: &scriptedSQL{}}
	namespace := DefaultStorageNamespace
	if config := os.Getenv(kubeconfigVariable); config != "" {
		fx.api, fx.client, namespace = realAPI(t, ctx, config)
		dyn, err := NewDynamicClient(config)
		if err != nil {
			t.Fatal(err)
		}
		fx.dyn = dyn
		fx.installCRDs()
	} else {
		fx.fakeAPI()
	}
	fx.TiDB = fx.driver(namespace)
	if fx.fake != nil { // tests that count requests must not see the informers' lists
		fx.watchTag(&tidbCache{}, "nowhere")
		fx.watching()
	}
	return fx
}

// fakeAPI is client-go's fake with fields that have owners.
func (fx *tidbFixture) fakeAPI() {
	scheme, lists := runtime.NewScheme(), map[schema.GroupVersionResource]string{}
	add := func(r schema.GroupVersionResource, kind string) {
		scheme.AddKnownTypeWithName(r.GroupVersion().WithKind(kind), &unstructured.Unstructured{})
		lists[r] = kind + "List"
	}
	for _, k := range tidbKinds {
		add(k.resource(), string(k))
	}
	add(claimResource, "PersistentVolumeClaim")
	fx.fake = dynamicfake.NewSimpleDynamicClientWithCustomListKinds(scheme, lists)
	tracker := clienttesting.NewFieldManagedObjectTracker(scheme, serializer.NewCodecFactory(scheme).UniversalDecoder(), managedfields.NewDeducedTypeConverter())
	fx.fake.PrependReactor("*", "*", clienttesting.ObjectReaction(tracker))
	fx.fake.PrependReactor("patch", claimResource.Resource, func(a clienttesting.Action) (bool, runtime.Object, error) {
		patch := a.(clienttesting.PatchActionImpl)
		if len(patch.PatchOptions.DryRun) == 0 {
			fx.t.Errorf("the driver changes the operator's claim %s", patch.Name)
		}
		return true, nil, apierrors.NewForbidden(claimResource.GroupResource(), patch.Name, errors.New("its class does not expand"))
	})
	fx.fake.PrependReactor("*", "*", func(a clienttesting.Action) (bool, runtime.Object, error) {
		return fx.apiDown.Load() && a.GetVerb() != "watch", nil, apierrors.NewServiceUnavailable("the API server is away")
	})
	fx.fake.PrependWatchReactor("*", func(a clienttesting.Action) (bool, watch.Interface, error) {
		defer fx.open.Add(1)
		w, err := tracker.Watch(a.GetResource(), a.GetNamespace(), a.(clienttesting.WatchActionImpl).ListOptions)
		return true, w, err
	})
	fx.dyn = fx.fake
	api := newFakeClientset()
	fx.api, fx.client = api, fakeClient{api}
	fx.setOperatorInstalled(true)
}

// setOperatorInstalled has the fake API server know the operator's kinds, or not.
func (fx *tidbFixture) setOperatorInstalled(kinds bool) {
	list := &metav1.APIResourceList{GroupVersion: operatorAPI.String()}
	for _, k := range tidbKinds {
		if k.operators() {
			list.APIResources = append(list.APIResources, metav1.APIResource{Kind: string(k), Name: k.resource().Resource})
		}
	}
	d := fx.api.(*fakeClientset).discovery
	d.Resources = nil
	if kinds {
		d.Resources = []*metav1.APIResourceList{list}
	}
}

func (fx *tidbFixture) driver(namespace string) *TiDB {
	fx.t.Helper()
	d, err := NewTiDB(TiDBConfig{
		TiDBLayout: TiDBLayout{Namespace: namespace}, Client: fx.client, Dynamic: fx.dyn, Password: password,
	})
	if err != nil {
		fx.t.Fatal(err)
	}
	d.databases = fx.sql
	d.waitLimit = 2 * time.Second
	fx.t.Cleanup(func() { d.Close(context.Background()) })
	return d
}

// installCRDs brings the operator's kinds into a real API server, once.
func (fx *tidbFixture) installCRDs() {
	fx.t.Helper()
	if o := (operator{api: fx.client}); o.check(fx.ctx) == nil {
		return
	}
	files := []string{"testdata/tidb-operator.yaml"}
	if dir := os.Getenv(crdsVariable); dir != "" {
		files = nil
		for _, k := range tidbKinds {
			if k.operators() {
				files = append(files, filepath.Join(dir, "core.pingcap.com_"+k.resource().Resource+".yaml"))
			}
		}
	}
	crds := fx.dyn.Resource(schema.GroupVersionResource{Group: "apiextensions.k8s.io", Version: "v1", Resource: "customresourcedefinitions"})
	for _, file := range files {
		f, err := os.Open(file)
		if err != nil {
			fx.t.Fatal(err)
		}
		defer f.Close()
		dec := yaml.NewYAMLOrJSONDecoder(f, 4096)
		for {
			o := &unstructured.Unstructured{}
			if err := dec.Decode(&o.Object); errors.Is(err, io.EOF) {
				break
			} else if err != nil {
				fx.t.Fatal(err)
			}
			if len(o.Object) == 0 {
				continue
			}
			if _, err := crds.Apply(fx.ctx, o.GetName(), o, metav1.ApplyOptions{FieldManager: "test", Force: true}); err != nil {
				fx.t.Fatal(err)
			}
		}
	}
	fx.eventually("the API server knows the operator's kinds", func() error {
		o := operator{api: fx.client}
		return o.check(fx.ctx)
	})
}

func (fx *tidbFixture) eventually(desc string, f func() error) {
	fx.t.Helper()
	testkit.Until(fx.t, desc, f)
}

func storageSpec(pd, tikv, tidb int) wire.StorageSpec {
	s := wire.StorageSpec{NodeTag: "nowhere", Replicas: wire.StorageReplicas{PD: pd, TiKV: tikv, TiDB: tidb}}
	s.ApplyDefaults()
	return s
}

func (fx *tidbFixture) apply(id wire.FrameDBID, s wire.StorageSpec) {
	fx.t.Helper()
	if err := fx.ApplyStorage(fx.ctx, id, s, deploy.StoragePassword{}); err != nil {
		fx.t.Fatal(err)
	}
}

func (fx *tidbFixture) objects(k kind) dynamic.ResourceInterface {
	return fx.dyn.Resource(k.resource()).Namespace(fx.cfg.Namespace)
}

func (fx *tidbFixture) object(id wire.FrameDBID, k kind) *unstructured.Unstructured {
	fx.t.Helper()
	o, err := fx.objects(k).Get(fx.ctx, string(id), metav1.GetOptions{})
	if err != nil {
		fx.t.Fatal(err)
	}
	return o
}

// create makes an object as somebody else does.
func (fx *tidbFixture) create(o *unstructured.Unstructured) {
	fx.t.Helper()
	if _, err := fx.objects(kind(o.GetKind())).Create(fx.ctx, o, metav1.CreateOptions{FieldManager: "kubectl"}); err != nil {
		fx.t.Fatal(err)
	}
}

// applyAsOther applies fields of an object as somebody else.
func (fx *tidbFixture) applyAsOther(id wire.FrameDBID, k kind, body content) {
	fx.t.Helper()
	o := &unstructured.Unstructured{Object: body}
	o.SetAPIVersion(k.apiVersion())
	o.SetKind(string(k))
	o.SetName(string(id))
	if _, err := fx.objects(k).Apply(fx.ctx, string(id), o, metav1.ApplyOptions{FieldManager: "kubectl", Force: true}); err != nil {
		fx.t.Fatal(err)
	}
}

func (fx *tidbFixture) delete(id wire.FrameDBID, k kind) {
	fx.t.Helper()
	if err := fx.objects(k).Delete(fx.ctx, string(id), metav1.DeleteOptions{}); err != nil {
		fx.t.Fatal(err)
	}
}

// kinds are those of which there is an object under this ID.
func (fx *tidbFixture) kinds(id wire.FrameDBID) (all []kind) {
	fx.t.Helper()
	for _, k := range tidbKinds {
		switch _, err := fx.objects(k).Get(fx.ctx, string(id), metav1.GetOptions{}); {
		case err == nil:
			all = append(all, k)
		case !apierrors.IsNotFound(err):
			fx.t.Fatal(err)
		}
	}
	return all
}

// setOperatorStatus writes a status as the operator does.
func (fx *tidbFixture) setOperatorStatus(id wire.FrameDBID, k kind, status content) {
	fx.t.Helper()
	o := fx.object(id, k)
	status["observedGeneration"] = o.GetGeneration()
	if k != kindCluster {
		status["selector"], status["currentReplicas"] = "x=y", int64(0)
		for _, n := range []string{"replicas", "readyReplicas", "updatedReplicas"} {
			if status[n] == nil {
				status[n] = int64(0)
			}
		}
	} else {
		status["id"] = "1"
	}
	o.Object["status"] = status
	if _, err := fx.objects(k).UpdateStatus(fx.ctx, o, metav1.UpdateOptions{}); err != nil {
		fx.t.Fatal(err)
	}
}

func condition(kind string, isTrue bool, message string) content {
	status := metav1.ConditionFalse
	if isTrue {
		status = metav1.ConditionTrue
	}
	return content{
		"type": kind, "status": string(status), "reason": "Because", "message": message,
		"lastTransitionTime": "2026-01-01T00:00:00Z",
	}
}

// healthy is the status of a group of which n servers run, and all are ready.
func healthy(n int) content {
	return content{
		"replicas": int64(n), "readyReplicas": int64(n), "updatedReplicas": int64(n), "version": "v8.5.2",
		"conditions": []any{condition("Ready", true, ""), condition("Synced", true, "")},
	}
}

// setAllHealthy has the operator say that all is as it is to be.
func (fx *tidbFixture) setAllHealthy(id wire.FrameDBID, r wire.StorageReplicas) {
	fx.t.Helper()
	fx.setOperatorStatus(id, kindCluster, content{"conditions": []any{condition("Available", true, "")}})
	fx.setOperatorStatus(id, kindPD, healthy(r.PD))
	fx.setOperatorStatus(id, kindTiKV, healthy(r.TiKV))
	fx.setOperatorStatus(id, kindTiDB, healthy(r.TiDB))
}

// observed waits until the driver sees what is wanted.
func (fx *tidbFixture) observed(id wire.FrameDBID, desc string, ok func(deploy.Storage) bool) (s deploy.Storage) {
	fx.t.Helper()
	fx.eventually(desc, func() (err error) {
		if s, err = fx.ObserveStorage(fx.ctx, id); err == nil && !ok(s) {
			err = fmt.Errorf("observed %+v", s)
		}
		return err
	})
	return s
}

func isHealthy(s deploy.Storage) bool {
	return s.Exists && s.Reason == "" && !s.NeedsApply && s.Running
}

// watching waits until the driver's watches are open.
func (fx *tidbFixture) watching() {
	fx.t.Helper()
	fx.eventually("the watches are open", func() error {
		if n := fx.open.Load(); int(n) < len(tidbKinds) {
			return fmt.Errorf("%d of %d", n, len(tidbKinds))
		}
		return nil
	})
}

// requests starts recording requests to the fake API server, except watches.
func (fx *tidbFixture) requests() func() []string {
	begin, asked := len(fx.fake.Actions()), len(fx.api.(*fakeClientset).Actions())
	return func() (all []string) {
		for _, a := range slices.Concat(fx.fake.Actions()[begin:], fx.api.(*fakeClientset).Actions()[asked:]) {
			if a.GetVerb() != "watch" {
				all = append(all, a.GetVerb()+" "+a.GetResource().Resource)
			}
		}
		return all
	}
}

// scriptedSQL is a server with one password.
type scriptedSQL struct {
	mu       sync.Mutex
	password string
	fails    error // what it answers to everything
	refuses  error // what it answers to set
	calls    []string
	address  string
}

func (s *scriptedSQL) login(_ context.Context, address, password string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.address = address
	s.calls = append(s.calls, "ask "+password)
	return s.currentLogin(password)
}

func (s *scriptedSQL) set(_ context.Context, _, password, to string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.calls = append(s.calls, "set by "+password)
	if err := s.currentLogin(password); err != nil {
		return err
	}
	if s.refuses != nil {
		return s.refuses
	}
	s.password = to
	return nil
}

func (s *scriptedSQL) currentLogin(password string) error {
	if s.fails != nil {
		return s.fails
	}
	if s.password != password {
		return wire.Errorf(wire.CodeForbidden, "access denied")
	}
	return nil
}

func encoded(s string) string { return base64.StdEncoding.EncodeToString([]byte(s)) }
