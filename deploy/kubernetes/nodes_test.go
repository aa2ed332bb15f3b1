package kubernetes

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/framedb/framedb/client/wire"
)

// ownNode is the node of the bed's driver; a real cluster has other ones.
func (b *fixture) ownNode(labels map[string]string) {
	b.t.Helper()
	node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: string(b.cfg.Node), Labels: labels}, Status: corev1.NodeStatus{
		NodeInfo:  corev1.NodeSystemInfo{KubeletVersion: "v1.37.2"},
		Addresses: []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: "10.0.0.1"}, {Type: corev1.NodeHostName, Address: "host1"}},
	}}
	if _, err := b.fake.CoreV1().Nodes().Create(b.ctx, node, metav1.CreateOptions{}); err != nil {
		b.t.Fatal(err)
	}
}

// heard records the reported tags.
type heard struct {
	mu   sync.Mutex
	tags []wire.NodeTag
	fail error
	vain int // the number of reports while fail was set
}

func (h *heard) tell(_ context.Context, tag wire.NodeTag) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.fail != nil {
		h.vain++
		return h.fail
	}
	h.tags = append(h.tags, tag)
	return nil
}

func (h *heard) last(b *fixture, want wire.NodeTag) {
	b.t.Helper()
	b.eventually("the tag is told: "+string(want), func() error {
		h.mu.Lock()
		defer h.mu.Unlock()
		if len(h.tags) == 0 || h.tags[len(h.tags)-1] != want {
			return errors.New("not yet")
		}
		return nil
	})
}

// follow reports the tag on each change and at the given interval.
func (b *fixture) follow(h *heard, every time.Duration) {
	b.t.Helper()
	ctx, cancel := context.WithCancel(b.ctx)
	done := make(chan error, 1)
	go func() { done <- b.followTag(ctx, every, h.tell) }()
	b.t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			b.t.Error(err)
		}
	})
}

func TestTagFollowsNodeLabel(t *testing.T) {
	b := newFakeFixture(t)
	b.ownNode(map[string]string{tagLabel: "node-1", "other": "kept"})
	var h heard
	b.follow(&h, time.Hour)
	h.last(b, "node-1")
	for _, tag := range []wire.NodeTag{"node-2", ""} {
		node, err := b.LabelNode(b.ctx, b.cfg.Node, tag)
		if err != nil || node.Tag() != tag || node.Labels["other"] != "kept" {
			t.Fatalf("%+v, %v", node, err)
		}
		h.last(b, tag)
	}
}

func TestFollowTagRetriesAfterError(t *testing.T) {
	b := newFakeFixture(t)
	b.ownNode(map[string]string{tagLabel: "node-1"})
	h := heard{fail: errors.New("no leader")}
	b.follow(&h, time.Millisecond)
	b.eventually("it was told in vain", func() error {
		h.mu.Lock()
		defer h.mu.Unlock()
		if h.vain == 0 {
			return errors.New("not yet")
		}
		return nil
	})
	h.mu.Lock()
	h.fail = nil
	h.mu.Unlock()
	h.last(b, "node-1")
}

func TestFollowTagIgnoresMissingNode(t *testing.T) {
	b := newFakeFixture(t)
	var h heard
	b.follow(&h, time.Millisecond)
	b.eventually("the watch is open", func() error {
		if b.watches.Load() == 0 {
			return errors.New("not yet")
		}
		return nil
	})
	b.ownNode(map[string]string{tagLabel: "node-1"})
	h.last(b, "node-1")
	if err := b.fake.CoreV1().Nodes().Delete(b.ctx, string(b.cfg.Node), metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	b.ownNode(map[string]string{tagLabel: "node-2"})
	h.last(b, "node-2")
	h.mu.Lock()
	defer h.mu.Unlock()
	if slices.Contains(h.tags, "") {
		t.Errorf("told %q: a Node that is gone has no label", h.tags)
	}
}

func TestLabelOfMissingNode(t *testing.T) {
	b := newFakeFixture(t)
	if _, err := b.LabelNode(b.ctx, "nobody", "node-1"); !errors.Is(err, wire.ErrNotFound) {
		t.Error(err)
	}
	b.outage()
	if _, err := b.LabelNode(b.ctx, "nobody", "node-1"); !errors.Is(err, wire.ErrUnavailable) {
		t.Error(err)
	}
}

func TestNodesAndPods(t *testing.T) {
	b := newFakeFixture(t)
	b.ownNode(map[string]string{tagLabel: "node-1"})
	nodes, err := b.Nodes(b.ctx)
	if err != nil || len(nodes) != 1 {
		t.Fatal(nodes, err)
	}
	if n := nodes[0]; n.Name != "node1" || n.Tag() != "node-1" || n.Address != "10.0.0.1" || n.Hostname != "host1" || n.Info["kubeletVersion"] != "v1.37.2" {
		t.Errorf("%+v", n)
	}
	b.apply("alpha", spec(2))
	b.run("alpha", 1, 0)
	other := podNamed("somebody-elses", selector("alpha"))
	if _, err := b.api.CoreV1().Pods(b.cfg.Namespace).Create(b.ctx, other, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	pods, err := b.PodsOn(b.ctx, "node1")
	if want := []Pod{{"alpha-redis-node-0", podIP(0)}, {"alpha-redis-node-1", podIP(1)}}; err != nil || !slices.Equal(pods, want) {
		t.Errorf("%v, %v", pods, err)
	}
}
