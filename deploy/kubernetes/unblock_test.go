package kubernetes

import (
	"fmt"
	"slices"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/framedb/framedb/client/wire"
)

// nameRevision gives a StatefulSet the revision "new", as its controller would.
func (fx *fixture) nameRevision(name wire.ClusterName) *appsv1.StatefulSet {
	fx.t.Helper()
	sets := fx.api.AppsV1().StatefulSets(fx.cfg.Namespace)
	set, err := sets.Get(fx.ctx, setName(name), metav1.GetOptions{})
	fx.succeeds(set, err)

	set.Status.ObservedGeneration, set.Status.UpdateRevision = set.Generation, "new"
	fx.succeeds(sets.UpdateStatus(fx.ctx, set, metav1.UpdateOptions{}))
	return set
}

func TestBlockedStatefulSetGetsItsLaterPods(t *testing.T) {
	fx := newFakeFixture(t)
	fx.apply("alpha", specWithBackup(3))
	fx.nameRevision("alpha")
	fx.run("alpha", 1, 3) // without volumes
	fx.setReplies("alpha", 1, redisFollowing(1), sentinelNaming(1, 1))
	fx.setReplies("alpha", 3, redisFollowing(1), sentinelNaming(1, 1))

	fx.apply("alpha", specWithBackup(3))

	// Pod 0 is left to the controller, which reaches it.
	got := slices.Sorted(slices.Values(fx.selected(selector("alpha"))))
	if want := "[alpha-redis-node-1 alpha-redis-node-2]"; fmt.Sprint(got) != want {
		t.Errorf("got the pods %v, want %s", got, want)
	}
	fx.wantClaims("alpha", "map[2:10Gi]")
}
