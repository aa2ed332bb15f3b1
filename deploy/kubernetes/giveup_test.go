package kubernetes

import (
	"slices"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/framedb/framedb/client/wire"
)

func TestGiveUpEndsTheWaitOnlyForADeletedNode(t *testing.T) {
	fx := newFakeFixture(t)
	fx.succeeds(fx.api.CoreV1().Nodes().Create(fx.ctx, &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "present"}}, metav1.CreateOptions{}))
	fx.apply("alpha", specWithBackup(3))
	for ordinal := range 2 {
		fx.run("alpha", ordinal)
		fx.setReplies("alpha", ordinal, inState(serverHeld, serverActive), withData, sentinelNaming(2, 1))
	}

	promotion := podIP(0) + ": " + order{master: fx.cfg.redis("alpha", 0)}.String()
	for _, node := range []wire.NodeName{"present", "deleted", "present"} {
		fx.succeeds(fx.GiveUp(fx.ctx, "alpha", []wire.Instance{{ID: "alpha-redis-node-2", Node: node}}))
		fx.apply("alpha", specWithBackup(3))

		if got, want := fx.servers.takeOrders(), node == "deleted"; slices.Contains(got, promotion) != want {
			t.Errorf("the master's node is %s: got the orders %q, want a promotion: %v", node, got, want)
		}
	}
}

func TestOrderedStatefulSetWithBackupStartsItsPodsTogether(t *testing.T) {
	fx := newFakeFixture(t)
	fx.apply("alpha", specWithBackup(3))

	sets := fx.api.AppsV1().StatefulSets(fx.cfg.Namespace)
	set := fx.nameRevision("alpha")
	set.Spec.PodManagementPolicy, set.UID = appsv1.OrderedReadyPodManagement, "adopted"
	fx.succeeds(sets.Update(fx.ctx, set, metav1.UpdateOptions{}))

	fx.Driver = fx.driver(fx.cfg.Namespace)
	fx.apply("alpha", specWithBackup(3))

	set, err := sets.Get(fx.ctx, setName("alpha"), metav1.GetOptions{})
	fx.succeeds(set, err)
	if got := set.Spec.PodManagementPolicy; got != appsv1.ParallelPodManagement || set.UID == "adopted" {
		t.Errorf("got the policy %s and the UID %q, want Parallel in a new StatefulSet", got, set.UID)
	}
}
