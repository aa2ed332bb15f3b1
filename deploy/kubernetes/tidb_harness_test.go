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
	fakediscovery "k8s.io/client-go/discovery/fake"
	"k8s.io/client-go/dynamic"
	dynamicfake "k8s.io/client-go/dynamic/fake"
	kube "k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/internal/testkit/polltest"
)

// crdsVariable names a folder with TiDB Operator's real CRDs; without it those
// of testdata stand in for them.
const crdsVariable = "FRAMEDB_TEST_TIDB_CRDS"

// tidbFixture is a driver, an API server, and a test that stands in for the
// operator and for TiDB.
type tidbFixture struct {
	*TiDB
	t      *testing.T
	ctx    context.Context
	api    kube.Interface
	client Client
	dyn    dynamic.Interface
	fake   *dynamicfake.FakeDynamicClient // nil with a real API server
	away   atomic.Bool                    // the fake fails
	open   atomic.Int32                   // watches at the fake
	sql    *scriptedSQL
}

func newTiDBBed(t *testing.T) *tidbFixture {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	t.Cleanup(cancel)
	b := &tidbFixture{t: t, ctx: ctx, sql: &scriptedSQL{}}
	namespace := DefaultStorageNamespace
	if config := os.Getenv(kubeconfigVariable); config != "" {
		b.api, b.client, namespace = realAPI(t, ctx, config)
		dyn, err := NewDynamicClient(config)
		if err != nil {
			t.Fatal(err)
		}
		b.dyn = dyn
		b.installCRDs()
	} else {
		b.fakeAPI()
	}
	b.TiDB = b.driver(namespace)
	if b.fake != nil { // it loses what changes between a list and its watch
		b.follow(&tidbCache{}, "nowhere")
		b.watching()
	}
	return b
}

// fakeAPI is client-go's fake with fields that have owners.
func (b *tidbFixture) fakeAPI() {
	scheme, lists := runtime.NewScheme(), map[schema.GroupVersionResource]string{}
	add := func(r schema.GroupVersionResource, kind string) {
		scheme.AddKnownTypeWithName(r.GroupVersion().WithKind(kind), &unstructured.Unstructured{})
		lists[r] = kind + "List"
	}
	for _, k := range tidbKinds {
		add(k.resource(), string(k))
	}
	add(claimResource, "PersistentVolumeClaim")
	b.fake = dynamicfake.NewSimpleDynamicClientWithCustomListKinds(scheme, lists)
	tracker := clienttesting.NewFieldManagedObjectTracker(scheme, serializer.NewCodecFactory(scheme).UniversalDecoder(), managedfields.NewDeducedTypeConverter())
	b.fake.PrependReactor("*", "*", clienttesting.ObjectReaction(tracker))
	b.fake.PrependReactor("*", "*", func(a clienttesting.Action) (bool, runtime.Object, error) {
		return b.away.Load() && a.GetVerb() != "watch", nil, apierrors.NewServiceUnavailable("the API server is away")
	})
	b.fake.PrependWatchReactor("*", func(a clienttesting.Action) (bool, watch.Interface, error) {
		defer b.open.Add(1)
		w, err := tracker.Watch(a.GetResource(), a.GetNamespace(), a.(clienttesting.WatchActionImpl).ListOptions)
		return true, w, err
	})
	b.dyn = b.fake
	api := fake.NewClientset()
	b.api, b.client = api, fakeClient{api}
	b.offer(true)
}

// offer has the fake API server know the operator's kinds, or not.
func (b *tidbFixture) offer(kinds bool) {
	list := &metav1.APIResourceList{GroupVersion: operatorAPI.String()}
	for _, k := range tidbKinds {
		if k.operators() {
			list.APIResources = append(list.APIResources, metav1.APIResource{Kind: string(k), Name: k.resource().Resource})
		}
	}
	d := b.api.Discovery().(*fakediscovery.FakeDiscovery)
	d.Resources = nil
	if kinds {
		d.Resources = []*metav1.APIResourceList{list}
	}
}

func (b *tidbFixture) driver(namespace string) *TiDB {
	b.t.Helper()
	d, err := NewTiDB(TiDBConfig{
		TiDBLayout: TiDBLayout{Namespace: namespace}, Client: b.client, Dynamic: b.dyn, Password: password,
	})
	if err != nil {
		b.t.Fatal(err)
	}
	d.databases = b.sql
	d.waitLimit = 2 * time.Second
	b.t.Cleanup(func() { d.Close(context.Background()) })
	return d
}

// installCRDs brings the operator's kinds into a real API server, once.
func (b *tidbFixture) installCRDs() {
	b.t.Helper()
	if o := (operator{api: b.client}); o.check(b.ctx) == nil {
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
	crds := b.dyn.Resource(schema.GroupVersionResource{Group: "apiextensions.k8s.io", Version: "v1", Resource: "customresourcedefinitions"})
	for _, file := range files {
		f, err := os.Open(file)
		if err != nil {
			b.t.Fatal(err)
		}
		defer f.Close()
		dec := yaml.NewYAMLOrJSONDecoder(f, 4096)
		for {
			o := &unstructured.Unstructured{}
			if err := dec.Decode(&o.Object); errors.Is(err, io.EOF) {
				break
			} else if err != nil {
				b.t.Fatal(err)
			}
			if len(o.Object) == 0 {
				continue
			}
			if _, err := crds.Apply(b.ctx, o.GetName(), o, metav1.ApplyOptions{FieldManager: "test", Force: true}); err != nil {
				b.t.Fatal(err)
			}
		}
	}
	b.eventually("the API server knows the operator's kinds", func() error {
		o := operator{api: b.client}
		return o.check(b.ctx)
	})
}

func (b *tidbFixture) eventually(what string, f func() error) {
	b.t.Helper()
	polltest.Until(b.t, what, f)
}

func storageSpec(pd, tikv, tidb int) wire.StorageSpec {
	s := wire.StorageSpec{NodeTag: "nowhere", Replicas: wire.StorageReplicas{PD: pd, TiKV: tikv, TiDB: tidb}}
	s.ApplyDefaults()
	return s
}

func (b *tidbFixture) apply(id wire.FrameDBID, s wire.StorageSpec) {
	b.t.Helper()
	if err := b.ApplyStorage(b.ctx, id, s, deploy.StoragePassword{}); err != nil {
		b.t.Fatal(err)
	}
}

func (b *tidbFixture) objects(k kind) dynamic.ResourceInterface {
	return b.dyn.Resource(k.resource()).Namespace(b.cfg.Namespace)
}

func (b *tidbFixture) object(id wire.FrameDBID, k kind) *unstructured.Unstructured {
	b.t.Helper()
	o, err := b.objects(k).Get(b.ctx, string(id), metav1.GetOptions{})
	if err != nil {
		b.t.Fatal(err)
	}
	return o
}

// create makes an object as somebody else does.
func (b *tidbFixture) create(o *unstructured.Unstructured) {
	b.t.Helper()
	if _, err := b.objects(kind(o.GetKind())).Create(b.ctx, o, metav1.CreateOptions{FieldManager: "kubectl"}); err != nil {
		b.t.Fatal(err)
	}
}

// theirs applies fields of an object as somebody else.
func (b *tidbFixture) theirs(id wire.FrameDBID, k kind, body content) {
	b.t.Helper()
	o := &unstructured.Unstructured{Object: body}
	o.SetAPIVersion(k.apiVersion())
	o.SetKind(string(k))
	o.SetName(string(id))
	if _, err := b.objects(k).Apply(b.ctx, string(id), o, metav1.ApplyOptions{FieldManager: "kubectl", Force: true}); err != nil {
		b.t.Fatal(err)
	}
}

func (b *tidbFixture) delete(id wire.FrameDBID, k kind) {
	b.t.Helper()
	if err := b.objects(k).Delete(b.ctx, string(id), metav1.DeleteOptions{}); err != nil {
		b.t.Fatal(err)
	}
}

// kinds are those of which there is an object under this ID.
func (b *tidbFixture) kinds(id wire.FrameDBID) (all []kind) {
	b.t.Helper()
	for _, k := range tidbKinds {
		switch _, err := b.objects(k).Get(b.ctx, string(id), metav1.GetOptions{}); {
		case err == nil:
			all = append(all, k)
		case !apierrors.IsNotFound(err):
			b.t.Fatal(err)
		}
	}
	return all
}

// setOperatorStatus writes a status as the operator does.
func (b *tidbFixture) setOperatorStatus(id wire.FrameDBID, k kind, status content) {
	b.t.Helper()
	o := b.object(id, k)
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
	if _, err := b.objects(k).UpdateStatus(b.ctx, o, metav1.UpdateOptions{}); err != nil {
		b.t.Fatal(err)
	}
}

func condition(kind string, holds bool, message string) content {
	status := metav1.ConditionFalse
	if holds {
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

// allWell has the operator say that all is as it is to be.
func (b *tidbFixture) allWell(id wire.FrameDBID, r wire.StorageReplicas) {
	b.t.Helper()
	b.setOperatorStatus(id, kindCluster, content{"conditions": []any{condition("Available", true, "")}})
	b.setOperatorStatus(id, kindPD, healthy(r.PD))
	b.setOperatorStatus(id, kindTiKV, healthy(r.TiKV))
	b.setOperatorStatus(id, kindTiDB, healthy(r.TiDB))
}

// observed waits until the driver sees what is wanted.
func (b *tidbFixture) observed(id wire.FrameDBID, what string, ok func(deploy.Storage) bool) (s deploy.Storage) {
	b.t.Helper()
	b.eventually(what, func() (err error) {
		if s, err = b.ObserveStorage(b.ctx, id); err == nil && !ok(s) {
			err = fmt.Errorf("observed %+v", s)
		}
		return err
	})
	return s
}

func isWell(s deploy.Storage) bool { return s.Exists && s.Reason == "" && !s.NeedsApply && s.Running }

// watching waits until the driver's watches are open.
func (b *tidbFixture) watching() {
	b.t.Helper()
	b.eventually("the watches are open", func() error {
		if n := b.open.Load(); int(n) < len(tidbKinds) {
			return fmt.Errorf("%d of %d", n, len(tidbKinds))
		}
		return nil
	})
}

// requests starts recording requests to the fake API server, except watches.
func (b *tidbFixture) requests() func() []string {
	begin, asked := len(b.fake.Actions()), len(b.api.(*fake.Clientset).Actions())
	return func() (all []string) {
		for _, a := range slices.Concat(b.fake.Actions()[begin:], b.api.(*fake.Clientset).Actions()[asked:]) {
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
	asked    []string
	address  string
}

func (s *scriptedSQL) ask(_ context.Context, address, password string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.address = address
	s.asked = append(s.asked, "ask "+password)
	return s.login(password)
}

func (s *scriptedSQL) set(_ context.Context, _, password, to string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.asked = append(s.asked, "set by "+password)
	if err := s.login(password); err != nil {
		return err
	}
	if s.refuses != nil {
		return s.refuses
	}
	s.password = to
	return nil
}

func (s *scriptedSQL) login(password string) error {
	if s.fails != nil {
		return s.fails
	}
	if s.password != password {
		return wire.Errorf(wire.CodeForbidden, "access denied")
	}
	return nil
}

func encoded(s string) string { return base64.StdEncoding.EncodeToString([]byte(s)) }
