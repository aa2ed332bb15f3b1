package kubernetes

import (
	"slices"
	"sync"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/watch"
	clienttesting "k8s.io/client-go/testing"
)

// replayingTracker tells each new watch of the objects that have been deleted.
//
// An API server sends a watch all changes since the list before it. client-go's tracker leaves
// out the deletions, so an informer would keep such an object forever. The tracker gives a
// deletion no resource version, so a watch also gets the deletions from before its list.
type replayingTracker struct {
	clienttesting.ObjectTracker

	mu        sync.Mutex
	deletions []trackedDeletion
}

type trackedDeletion struct {
	resource        schema.GroupVersionResource
	namespace, name string
	object          runtime.Object
}

func (r *replayingTracker) Delete(
	resource schema.GroupVersionResource, namespace, name string, opts ...metav1.DeleteOptions,
) error {
	r.mu.Lock()
	defer r.mu.Unlock()

	object, err := r.Get(resource, namespace, name)
	if err != nil {
		return err
	}

	r.deletions = append(r.deletions, trackedDeletion{resource, namespace, name, object})
	return r.ObjectTracker.Delete(resource, namespace, name, opts...)
}

func (r *replayingTracker) Watch(
	resource schema.GroupVersionResource, namespace string, opts ...metav1.ListOptions,
) (watch.Interface, error) {
	r.mu.Lock()
	defer r.mu.Unlock()

	w, err := r.ObjectTracker.Watch(resource, namespace, opts...)
	if err != nil {
		return nil, err
	}

	for _, d := range r.deletions {
		if d.resource != resource || d.namespace != namespace {
			continue
		}

		// The object may have been created again.
		if _, err := r.Get(resource, namespace, d.name); apierrors.IsNotFound(err) {
			w.(*watch.RaceFreeFakeWatcher).Delete(d.object.DeepCopyObject())
		}
	}
	return w, nil
}

func TestFakeWatchReportsDeletionsSinceItsList(t *testing.T) {
	ctx, api := t.Context(), newFakeClientset().CoreV1()
	pods := api.Pods("framedb")
	create := func(name string) {
		pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name}}
		if _, err := pods.Create(ctx, pod, metav1.CreateOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	create("kept")
	create("deleted")
	create("replaced")

	list, err := pods.List(ctx, metav1.ListOptions{})
	if err != nil {
		t.Fatal(err)
	}

	for _, name := range []string{"deleted", "replaced"} {
		if err := pods.Delete(ctx, name, metav1.DeleteOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	create("replaced")

	events := func(w watch.Interface, err error) (all []string) {
		if err != nil {
			t.Fatal(err)
		}

		w.Stop() // the queued events stay in the channel
		for event := range w.ResultChan() {
			all = append(all, string(event.Type)+" "+event.Object.(metav1.Object).GetName())
		}
		return all
	}

	sinceList := metav1.ListOptions{ResourceVersion: list.ResourceVersion}
	want := []string{"ADDED replaced", "DELETED deleted"}
	if got := events(pods.Watch(ctx, sinceList)); !slices.Equal(got, want) {
		t.Errorf("pods: got %q, want %q", got, want)
	}
	if got := events(api.Pods("other").Watch(ctx, sinceList)); len(got) > 0 {
		t.Errorf("pods of another namespace: got %q, want no events", got)
	}
	if got := events(api.Secrets("framedb").Watch(ctx, sinceList)); len(got) > 0 {
		t.Errorf("secrets: got %q, want no events", got)
	}
}
