package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clienttesting "k8s.io/client-go/testing"
)

func TestNodeStateFollowsCordonsTaintsAndDeletion(t *testing.T) {
	fx := newFakeFixture(t)
	fx.ownNode(nil)

	var last atomic.Pointer[NodeState]
	ctx, cancel := context.WithCancel(fx.ctx)
	done := make(chan error, 1)
	go func() {
		done <- fx.followNode(ctx, time.Hour, func(_ context.Context, node NodeState) error {
			last.Store(&node)
			return nil
		})
	}()
	t.Cleanup(func() {
		cancel()
		<-done
	})

	await := func(want NodeState) {
		t.Helper()
		fx.eventually("the state is reported", func() error {
			got := last.Load()
			if got == nil || fx.watches.Load() == 0 || fmt.Sprint(*got) != fmt.Sprint(want) {
				return fmt.Errorf("got %+v, want %+v", got, want)
			}
			return nil
		})
	}
	tainted := func(key string, effect corev1.TaintEffect) corev1.NodeSpec {
		return corev1.NodeSpec{Taints: []corev1.Taint{{Key: key, Effect: effect}}}
	}

	usual, cordoned := NodeState{Exists: true}, NodeState{Exists: true, Cordoned: true}
	await(usual)
	for _, step := range []struct {
		spec corev1.NodeSpec
		want NodeState
	}{
		{corev1.NodeSpec{Unschedulable: true}, cordoned},
		{corev1.NodeSpec{}, usual},
		{tainted("ToBeDeletedByClusterAutoscaler", corev1.TaintEffectNoSchedule), cordoned},
		{tainted("DeletionCandidateOfClusterAutoscaler", corev1.TaintEffectPreferNoSchedule), usual},
		{tainted("karpenter.sh/disrupted", corev1.TaintEffectNoSchedule), cordoned},
		{tainted("nvidia.com/gpu", corev1.TaintEffectNoSchedule), usual},
		{tainted("node-role.kubernetes.io/control-plane", corev1.TaintEffectNoSchedule), NodeState{Exists: true, ControlPlane: true}},
	} {
		node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: string(fx.cfg.Node)}, Spec: step.spec}
		if _, err := fx.fake.CoreV1().Nodes().Update(fx.ctx, node, metav1.UpdateOptions{}); err != nil {
			t.Fatal(err)
		}
		await(step.want)
	}

	if err := fx.fake.CoreV1().Nodes().Delete(fx.ctx, string(fx.cfg.Node), metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	await(NodeState{})

	fx.ownNode(nil)
	await(usual)
}

func TestNodeStateTellsAFailedCallFromADeletion(t *testing.T) {
	fx := newFakeFixture(t)
	var fails atomic.Bool
	fx.fake.PrependReactor("list", "nodes", func(clienttesting.Action) (bool, runtime.Object, error) {
		return fails.Load(), nil, errors.New("connection refused")
	})
	fx.ownNode(nil)

	if got, err := fx.NodeState(fx.ctx, fx.cfg.Node); err != nil || !got.Exists {
		t.Errorf("got %+v and %v, want the node", got, err)
	}
	if got, err := fx.NodeState(fx.ctx, "other"); err != nil || got.Exists {
		t.Errorf("got %+v and %v, want no node", got, err)
	}

	fails.Store(true)
	if _, err := fx.NodeState(fx.ctx, "other"); err == nil {
		t.Error("got no error for a failed call")
	}
}
