package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/rest"
	clienttesting "k8s.io/client-go/testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy/redisacl"
	"github.com/framedb/framedb/internal/memory/redisdial"
	"github.com/framedb/framedb/internal/test/testkit"
)

func TestMain(m *testing.M) { testkit.RunAndCheckLeaks(m) }

// kubeconfigVariable names the kubeconfig of an API server to test against,
// such as the lab's. Without it the same tests run against client-go's fake.
const kubeconfigVariable = "FRAMEDB_TEST_KUBECONFIG"

const password = "deployment-secret"

// fixture is a driver with an API server and scripted Redis servers.
type fixture struct {
	*Driver
	t       *testing.T
	ctx     context.Context
	api     clientset      // the test's own client
	client  Client         // the driver's
	fake    *fakeClientset // nil with a real API server
	servers *scriptedServers
	watches atomic.Int32 // open at the fake
	apiDown atomic.Bool  // the fake fails
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	t.Cleanup(cancel)
	fx := &fixture{t: t, ctx: ctx, servers: &scriptedServers{members: map[string]memberState{}}}
	namespace := "framedb"
	if config := os.Getenv(kubeconfigVariable); config != "" {
		fx.api, fx.client, namespace = realAPI(t, ctx, config)
	} else {
		fx.fakeAPI()
	}
	fx.Driver = fx.driver(namespace)
	return fx
}

// newFakeFixture always uses client-go's fake. It is for tests that must not change a real API
// server's objects, such as its nodes.
func newFakeFixture(t *testing.T) *fixture {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	t.Cleanup(cancel)
	fx := &fixture{t: t, ctx: ctx, servers: &scriptedServers{members: map[string]memberState{}}}
	fx.fakeAPI()
	fx.Driver = fx.driver("framedb")
	return fx
}

func (fx *fixture) fakeAPI() {
	fx.fake = newFakeClientset()
	fx.api, fx.client = fx.fake, fakeClient{fx.fake}
	fx.fake.PrependWatchReactor("*", fx.openWatch)
	fx.fake.PrependReactor("*", "*", fx.fail)
}

// openWatch counts the fake's watches, so that a test can wait until the informers have listed.
func (fx *fixture) openWatch(a clienttesting.Action) (bool, watch.Interface, error) {
	defer fx.watches.Add(1)
	opts := a.(clienttesting.WatchActionImpl).ListOptions
	w, err := fx.fake.Tracker().Watch(a.GetResource(), a.GetNamespace(), opts)
	return true, w, err
}

// watching waits until the driver's watches are open.
func (fx *fixture) watching() {
	fx.t.Helper()
	fx.eventually("the watches are open", func() error {
		if n := fx.watches.Load(); fx.fake != nil && n < 6 {
			return fmt.Errorf("%d of 6", n)
		}
		return nil
	})
}

// driver returns another driver for the same API server.
func (fx *fixture) driver(namespace string) *Driver {
	fx.t.Helper()
	dir, err := os.MkdirTemp("", "fdb") // t.TempDir is too long for sockets
	if err != nil {
		fx.t.Fatal(err)
	}
	fx.t.Cleanup(func() { os.RemoveAll(dir) })
	d, err := New(Config{
		Client: fx.client, Node: "node1", Password: password,
		Layout: Layout{Namespace: namespace, SocketDir: dir},
	})
	if err != nil {
		fx.t.Fatal(err)
	}
	d.servers = fx.servers
	fx.t.Cleanup(func() { d.Close(context.Background()) })
	return d
}

// realAPI makes a namespace that is removed with the test.
func realAPI(t *testing.T, ctx context.Context, config string) (set clientset, client Client, namespace string) {
	t.Helper()
	cfg, err := clientConfig(config)
	if err != nil {
		t.Fatal(err)
	}
	set = newRealClientset(t, cfg)
	if client, err = NewClient(config); err != nil {
		t.Fatal(err)
	}
	ns, err := set.CoreV1().Namespaces().Create(ctx, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{GenerateName: "framedb-test-"}}, metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		set.CoreV1().Namespaces().Delete(context.Background(), ns.Name, metav1.DeleteOptions{})
		// They keep connections for the next request.
		utilnet.CloseIdleConnectionsFor(set.CoreV1().RESTClient().(*rest.RESTClient).Client.Transport)
		client.(*api).http.CloseIdleConnections()
	})
	return set, client, ns.Name
}

// fakeClient is client-go's fake as a Client.
type fakeClient struct{ *fakeClientset }

func (c fakeClient) Secrets(ns string) SecretResource           { return c.CoreV1().Secrets(ns) }
func (c fakeClient) ConfigMaps(ns string) ConfigMapResource     { return c.CoreV1().ConfigMaps(ns) }
func (c fakeClient) Services(ns string) ServiceResource         { return c.CoreV1().Services(ns) }
func (c fakeClient) Pods(ns string) PodResource                 { return c.CoreV1().Pods(ns) }
func (c fakeClient) Claims(ns string) ClaimResource             { return c.CoreV1().PersistentVolumeClaims(ns) }
func (c fakeClient) Nodes() NodeResource                        { return c.CoreV1().Nodes() }
func (c fakeClient) StatefulSets(ns string) StatefulSetResource { return c.AppsV1().StatefulSets(ns) }
func (c fakeClient) Budgets(ns string) BudgetResource           { return c.PolicyV1().PodDisruptionBudgets(ns) }
func (c fakeClient) Reviews() ReviewResource {
	return c.AuthorizationV1().SelfSubjectAccessReviews()
}

func (c fakeClient) Kinds(ctx context.Context, version schema.GroupVersion) (*metav1.APIResourceList, error) {
	return c.discovery.ServerResourcesForGroupVersion(version.String())
}

// spec's tag is on no node, so that a real cluster starts no pod.
func spec(replicas int) wire.ClusterSpec {
	s := wire.ClusterSpec{NodeTag: "nowhere", Replicas: replicas, Quorum: replicas/2 + 1}
	s.ApplyDefaults()
	return s
}

func (fx *fixture) apply(name wire.ClusterName, s wire.ClusterSpec) {
	fx.t.Helper()
	if err := fx.Apply(fx.ctx, name, s); err != nil {
		fx.t.Fatal(err)
	}
}

// run marks the members' pods as running. With the fake, it creates them first.
func (fx *fixture) run(name wire.ClusterName, ordinals ...int) {
	fx.t.Helper()
	pods := fx.api.CoreV1().Pods(fx.cfg.Namespace)
	for _, i := range ordinals {
		id := string(name.Member(i))
		if fx.fake != nil {
			pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: id, Namespace: fx.cfg.Namespace,
				Labels: mergeLabels(objectLabels(name, "nowhere"), selector(name))}}
			if _, err := pods.Create(fx.ctx, pod, metav1.CreateOptions{}); err != nil && !apierrors.IsAlreadyExists(err) {
				fx.t.Fatal(err)
			}
		}
		fx.eventually("pod "+id+" is there", func() error {
			pod, err := pods.Get(fx.ctx, id, metav1.GetOptions{})
			if err != nil {
				return err
			}
			pod.Status = runningStatus(i)
			_, err = pods.UpdateStatus(fx.ctx, pod, metav1.UpdateOptions{})
			return err
		})
	}
}

func runningStatus(ordinal int) corev1.PodStatus {
	ip := podIP(ordinal)
	running := corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: metav1.Now()}}
	return corev1.PodStatus{
		Phase: corev1.PodRunning, PodIP: ip, PodIPs: []corev1.PodIP{{IP: ip}},
		ContainerStatuses: []corev1.ContainerStatus{
			{Name: redisContainer, State: running}, {Name: sentinelContainer, State: running},
		},
	}
}

func podIP(ordinal int) string { return fmt.Sprintf("10.0.0.%d", ordinal+1) }

func (fx *fixture) deletePod(name wire.ClusterName, ordinal int) {
	fx.t.Helper()
	now := int64(0)
	err := fx.api.CoreV1().Pods(fx.cfg.Namespace).Delete(fx.ctx, string(name.Member(ordinal)), metav1.DeleteOptions{GracePeriodSeconds: &now})
	if err != nil && !apierrors.IsNotFound(err) {
		fx.t.Fatal(err)
	}
}

// setReplies sets the replies of a member's servers.
func (fx *fixture) setReplies(name wire.ClusterName, ordinal int, set ...func(*memberState)) {
	m := memberState{ordinal: ordinal}
	for _, f := range set {
		f(&m)
	}
	for i := range 10 { // the names of this namespace
		for _, e := range []*wire.Endpoint{&m.master, &m.claim.Master} {
			if *e == at(i) {
				*e = fx.cfg.redis(name, i)
			}
		}
	}
	fx.servers.mu.Lock()
	defer fx.servers.mu.Unlock()
	fx.servers.members[podIP(ordinal)] = m
}

func (fx *fixture) eventually(desc string, f func() error) {
	fx.t.Helper()
	testkit.Until(fx.t, desc, f)
}

// awaitWatches waits until the driver's watches show what the API server has.
func (fx *fixture) awaitWatches(name wire.ClusterName, ok func(clusterView) bool) {
	fx.t.Helper()
	fx.watching()
	fx.eventually("the watches show it", func() error {
		if s, synced := fx.watched(name); !synced || !ok(s) {
			return errors.New("not yet")
		}
		return nil
	})
}

// requests records the requests to the fake API server from now on, except for watches.
func (fx *fixture) requests() (count func() []string) {
	begin := len(fx.fake.Actions())
	return func() []string {
		var all []string
		for _, a := range fx.fake.Actions()[begin:] {
			if a.GetVerb() != "watch" {
				all = append(all, a.GetVerb()+" "+a.GetResource().Resource)
			}
		}
		return all
	}
}

// outage has the fake API server fail from now on.
func (fx *fixture) outage() { fx.apiDown.Store(true) }

// fail is there from the start: client-go's fake takes no reactor while it is
// in use.
func (fx *fixture) fail(a clienttesting.Action) (bool, runtime.Object, error) {
	return fx.apiDown.Load() && a.GetVerb() != "watch", nil, apierrors.NewServiceUnavailable("the API server is away")
}

func (s *scriptedServers) withDialer(redisdial.Dialer) servers { return s }

// scriptedServers implements servers with preset replies.
type scriptedServers struct {
	mu         sync.Mutex
	members    map[string]memberState // by IP
	reported   []string
	peerReply  string // the peer password that they give away
	peers      map[string]bool
	logins     redisacl.Logins // of applications, all of them; nil is not asked
	introduced map[string]bool // the strangers who were introduced
}

// refusal is an answer of Redis.
type refusal string

func (r refusal) Error() string { return string(r) }
func (refusal) RedisError()     {}

func (s *scriptedServers) redis(_ context.Context, ip, peer string, m *memberState) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.recordPeer(peer)
	is, ok := s.members[ip]
	if !ok || is.redis == serverSilent {
		return errors.New("timeout")
	}
	m.redis, m.master, m.data, m.redisLogins = is.redis, is.master, is.data, s.logins
	m.loading = is.loading
	if is.redisForeign && !s.introduced[fmt.Sprintf("%d:%d", m.ordinal, redisPort)] {
		m.redis = serverSilent
		return refusal("WRONGPASS invalid username-password pair or user is disabled.")
	}
	return nil
}

func (s *scriptedServers) sentinel(_ context.Context, ip, peer string, m *memberState) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.recordPeer(peer)
	is, ok := s.members[ip]
	if !ok || is.sentinel == serverSilent {
		return errors.New("timeout")
	}
	m.sentinel, m.claim, m.sentinelLogins = is.sentinel, is.claim, s.logins
	return nil
}

func (s *scriptedServers) recordPeer(peer string) {
	if s.peers == nil {
		s.peers = map[string]bool{}
	}
	s.peers[peer] = true
}

func (s *scriptedServers) assignRole(_ context.Context, ip, _ string, o order, _ *wire.ClusterSpec) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reported = append(s.reported, ip+": "+o.String())
	return nil
}

func (s *scriptedServers) allowWritesAlone(_ context.Context, ip, _ string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reported = append(s.reported, ip+": unguard")
	return nil
}

func (s *scriptedServers) createUsers(_ context.Context, host string, port int, deployment, peer string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if deployment != password || peer == "" || !strings.Contains(host, "-redis-headless.") {
		return errors.New("refused")
	}
	if s.introduced == nil {
		s.introduced = map[string]bool{}
	}
	pod, _, _ := strings.Cut(host, ".")
	_, ordinal, _ := wire.FrameDBID(pod).SplitMember()
	s.introduced[fmt.Sprintf("%d:%d", ordinal, port)] = true
	return nil
}

func (s *scriptedServers) setLogins(_ context.Context, ip, _ string, port int, hashes redisacl.Logins) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reported = append(s.reported, fmt.Sprintf("%s:%d: takes %d passwords", ip, port, len(hashes)))
	return nil
}

func (s *scriptedServers) peerPassword(_ context.Context, _ wire.ClusterName, host, deployment string) (string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if deployment != password || !strings.Contains(host, "-redis-headless.") {
		return "", errors.New("refused")
	}
	return s.peerReply, nil
}

func (s *scriptedServers) takeOrders() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	reported := s.reported
	s.reported = nil
	return reported
}
