package kubernetes

import (
	"errors"
	"testing"

	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/applyconfigurations"
	fakediscovery "k8s.io/client-go/discovery/fake"
	"k8s.io/client-go/kubernetes/scheme"
	appsclient "k8s.io/client-go/kubernetes/typed/apps/v1"
	fakeapps "k8s.io/client-go/kubernetes/typed/apps/v1/fake"
	authorizationclient "k8s.io/client-go/kubernetes/typed/authorization/v1"
	fakeauthorization "k8s.io/client-go/kubernetes/typed/authorization/v1/fake"
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"
	fakecore "k8s.io/client-go/kubernetes/typed/core/v1/fake"
	policyclient "k8s.io/client-go/kubernetes/typed/policy/v1"
	fakepolicy "k8s.io/client-go/kubernetes/typed/policy/v1/fake"
	"k8s.io/client-go/rest"
	clienttesting "k8s.io/client-go/testing"
)

// clientset has the API groups that the tests use. client-go's Clientset and its fake would
// add two packages for each other group, which is over a hundred to compile.
type clientset interface {
	CoreV1() coreclient.CoreV1Interface
	AppsV1() appsclient.AppsV1Interface
	PolicyV1() policyclient.PolicyV1Interface
}

// realClientset is a clientset for an API server.
type realClientset struct {
	core   coreclient.CoreV1Interface
	apps   appsclient.AppsV1Interface
	policy policyclient.PolicyV1Interface
}

// newRealClientset returns a clientset whose groups share their connections.
func newRealClientset(t *testing.T, cfg *rest.Config) realClientset {
	t.Helper()

	// An API server names the owner of a field after the user agent, if the request names none.
	cfg = rest.CopyConfig(cfg)
	cfg.UserAgent = rest.DefaultKubernetesUserAgent()
	shared, err := rest.HTTPClientFor(cfg)
	if err != nil {
		t.Fatal(err)
	}

	core, coreErr := coreclient.NewForConfigAndClient(cfg, shared)
	apps, appsErr := appsclient.NewForConfigAndClient(cfg, shared)
	policy, policyErr := policyclient.NewForConfigAndClient(cfg, shared)
	if err := errors.Join(coreErr, appsErr, policyErr); err != nil {
		t.Fatal(err)
	}

	return realClientset{core, apps, policy}
}

func (c realClientset) CoreV1() coreclient.CoreV1Interface       { return c.core }
func (c realClientset) AppsV1() appsclient.AppsV1Interface       { return c.apps }
func (c realClientset) PolicyV1() policyclient.PolicyV1Interface { return c.policy }

// fakeClientset is client-go's fake Clientset with fewer groups. It has the same tracker and
// schemas, so server-side apply behaves the same.
type fakeClientset struct {
	clienttesting.Fake
	discovery *fakediscovery.FakeDiscovery
	tracker   clienttesting.ObjectTracker
}

func newFakeClientset() *fakeClientset {
	types := applyconfigurations.NewTypeConverter(scheme.Scheme)
	objects := clienttesting.NewFieldManagedObjectTracker(scheme.Scheme, scheme.Codecs.UniversalDecoder(), types)
	c := &fakeClientset{tracker: objects}
	c.discovery = &fakediscovery.FakeDiscovery{Fake: &c.Fake}

	c.AddReactor("*", "*", clienttesting.ObjectReaction(c.tracker))
	c.AddWatchReactor("*", func(a clienttesting.Action) (bool, watch.Interface, error) {
		w, err := c.tracker.Watch(a.GetResource(), a.GetNamespace(), a.(clienttesting.WatchActionImpl).ListOptions)
		return true, w, err
	})

	return c
}

func (c *fakeClientset) Tracker() clienttesting.ObjectTracker { return c.tracker }

// IsWatchListSemanticsUnSupported makes informers list first, because the tracker's watches
// do not begin with the existing objects.
func (c *fakeClientset) IsWatchListSemanticsUnSupported() bool { return true }

func (c *fakeClientset) CoreV1() coreclient.CoreV1Interface {
	return &fakecore.FakeCoreV1{Fake: &c.Fake}
}

func (c *fakeClientset) AppsV1() appsclient.AppsV1Interface {
	return &fakeapps.FakeAppsV1{Fake: &c.Fake}
}

func (c *fakeClientset) PolicyV1() policyclient.PolicyV1Interface {
	return &fakepolicy.FakePolicyV1{Fake: &c.Fake}
}

func (c *fakeClientset) AuthorizationV1() authorizationclient.AuthorizationV1Interface {
	return &fakeauthorization.FakeAuthorizationV1{Fake: &c.Fake}
}
