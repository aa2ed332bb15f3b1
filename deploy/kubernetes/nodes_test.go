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

// ownNode is the node of the fixture's driver; a real cluster has other ones.
func (fx *fixture) ownNode(labels map[string]string) {
	fx.t.Helper()
	node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: string(fx.cfg.Node), Labels: labels}, Status: corev1.NodeStatus{
		NodeInfo:  corev1.NodeSystemInfo{KubeletVersion: "v1.37.2"},
		Addresses: []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: "10.0.0.1"}, {Type: corev1.NodeHostName, Address: "host1"}},
	}}
	if _, err := fx.fake.CoreV1().Nodes().Create(fx.ctx, node, metav1.CreateOptions{}); err != nil {
		fx.t.Fatal(err)
	}
}

// tagRecorder records the reported tags.
type tagRecorder struct {
	mu            sync.Mutex
	tags          []wire.NodeTag
	fail          error
	failedReports int // the number of reports while fail was set
}

func (h *tagRecorder) report(_ context.Context, tag wire.NodeTag) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.fail != nil {
		h.failedReports++
		return h.fail
	}
	h.tags = append(h.tags, tag)
	return nil
}

func (h *tagRecorder) last(fx *fixture, want wire.NodeTag) {
	fx.t.Helper()
	fx.eventually("the tag is told: "+string(want), func() error {
		h.mu.Lock()
		defer h.mu.Unlock()
		if len(h.tags) == 0 || h.tags[len(h.tags)-1] != want {
			return errors.New("not yet")
		}
		return nil
	})
}

// follow reports the tag on each change and at the given interval.
func (fx *fixture) follow(h *tagRecorder, interval time.Duration) {
	fx.t.Helper()
	ctx, cancel := context.WithCancel(fx.ctx)
	done := make(chan error, 1)
	reportTag := func(ctx context.Context, node NodeState) error {
		if !node.Exists {
			return nil
		}
		return h.report(ctx, node.Tag())
	}
	go func() { done <- fx.followNode(ctx, interval, reportTag) }()
	fx.t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			fx.t.Error(err)
		}
	})
}

func TestTagFollowsNodeLabel(t *testing.T) {
	fx := newFakeFixture(t)
	fx.ownNode(map[string]string{tagLabel: "node-1", "other": "kept"})
	var h tagRecorder
	fx.follow(&h, time.Hour)
	h.last(fx, "node-1")
	for _, tag := range []wire.NodeTag{"node-2", ""} {
		node, err := fx.LabelNode(fx.ctx, fx.cfg.Node, tag)
		if err != nil || node.Tag() != tag || node.Labels["other"] != "kept" {
			t.Fatalf("%+v, %v", node, err)
		}
		h.last(fx, tag)
	}
}

func TestFollowNodeRetriesAfterError(t *testing.T) {
	fx := newFakeFixture(t)
	fx.ownNode(map[string]string{tagLabel: "node-1"})
	h := tagRecorder{fail: errors.New("no leader")}
	fx.follow(&h, time.Millisecond)
	fx.eventually("it was told in vain", func() error {
		h.mu.Lock()
		defer h.mu.Unlock()
		if h.failedReports == 0 {
			return errors.New("not yet")
		}
		return nil
	})
	h.mu.Lock()
	h.fail = nil
	h.mu.Unlock()
	h.last(fx, "node-1")
}

func TestFollowNodeIgnoresMissingNode(t *testing.T) {
	fx := newFakeFixture(t)
	var h tagRecorder
	fx.follow(&h, time.Millisecond)
	fx.eventually("the watch is open", func() error {
		if fx.watches.Load() == 0 {
			return errors.New("not yet")
		}
		return nil
	})
	fx.ownNode(map[string]string{tagLabel: "node-1"})
	h.last(fx, "node-1")
	if err := fx.fake.CoreV1().Nodes().Delete(fx.ctx, string(fx.cfg.Node), metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	fx.ownNode(map[string]string{tagLabel: "node-2"})
	h.last(fx, "node-2")
	h.mu.Lock()
	defer h.mu.Unlock()
	if slices.Contains(h.tags, "") {
		t.Errorf("told %q: a Node that is gone has no label", h.tags)
	}
}

func TestLabelingMissingNodeFails(t *testing.T) {
	fx := newFakeFixture(t)
	if _, err := fx.LabelNode(fx.ctx, "nobody", "node-1"); !errors.Is(err, wire.ErrNotFound) {
		t.Error(err)
	}
	fx.outage()
	if _, err := fx.LabelNode(fx.ctx, "nobody", "node-1"); !errors.Is(err, wire.ErrUnavailable) {
		t.Error(err)
	}
}

func TestNodesAndPodsAreListed(t *testing.T) {
	fx := newFakeFixture(t)
	fx.ownNode(map[string]string{tagLabel: "node-1"})
	nodes, err := fx.Nodes(fx.ctx)
	if err != nil || len(nodes) != 1 {
		t.Fatal(nodes, err)
	}
	if n := nodes[0]; n.Name != "node1" || n.Tag() != "node-1" || n.Address != "10.0.0.1" || n.Hostname != "host1" || n.Info["kubeletVersion"] != "v1.37.2" {
		t.Errorf("%+v", n)
	}
	fx.apply("alpha", spec(2))
	fx.run("alpha", 1, 0)
	other := podNamed("somebody-elses", selector("alpha"))
	if _, err := fx.api.CoreV1().Pods(fx.cfg.Namespace).Create(fx.ctx, other, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	pods, err := fx.PodsOn(fx.ctx, "node1")
	if want := []Pod{{"alpha-redis-node-0", podIP(0)}, {"alpha-redis-node-1", podIP(1)}}; err != nil || !slices.Equal(pods, want) {
		t.Errorf("%v, %v", pods, err)
	}
}
