package kubernetes

import (
	"errors"
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clienttesting "k8s.io/client-go/testing"

	"github.com/framedb/framedb/client/wire"
)

func specWithBackup(replicas int) wire.ClusterSpec {
	s := spec(replicas)
	s.Backup = true
	return s
}

// createClaims creates bound claims of the default size.
func (fx *fixture) createClaims(name wire.ClusterName, ordinals ...int) {
	fx.t.Helper()
	for _, i := range ordinals {
		claim := design(fx.t, func(d *Design) { d.Name = name }).claim()
		claim.Name, claim.Status.Phase = claimPrefix+string(name.Member(i)), corev1.ClaimBound
		fx.succeeds(fx.client.Claims(fx.cfg.Namespace).Create(fx.ctx, &claim, metav1.CreateOptions{}))
	}
}

// claimSizes prints the sizes of a cluster's claims by ordinal.
func (fx *fixture) claimSizes(name wire.ClusterName) string {
	fx.t.Helper()
	claims, err := fx.claimsOf(fx.ctx, name)
	fx.succeeds(claims, err)

	sizes := map[int]string{}
	for ordinal, c := range claims {
		sizes[ordinal] = c.Spec.Resources.Requests.Storage().String()
	}
	return fmt.Sprint(sizes)
}

func (fx *fixture) wantClaims(name wire.ClusterName, want string) {
	fx.t.Helper()
	if got := fx.claimSizes(name); got != want {
		fx.t.Errorf("got the claims %s, want %s", got, want)
	}
}

func TestClaimsAreReleasedOnlyAfterTheirPods(t *testing.T) {
	fx := newFakeFixture(t)
	fx.apply("alpha", specWithBackup(2))
	fx.createClaims("alpha", 0)
	fx.succeeds(nil, fx.createMember(fx.ctx, fx.nameRevision("alpha"), "alpha-redis-node-1", 1))

	fx.apply("alpha", specWithBackup(1))
	fx.succeeds(nil, fx.ReleaseVolumes(fx.ctx, "alpha"))
	fx.wantClaims("alpha", "map[0:10Gi 1:10Gi]")

	fx.deletePod("alpha", 1)
	fx.succeeds(nil, fx.ReleaseVolumes(fx.ctx, "alpha"))
	fx.wantClaims("alpha", "map[0:10Gi]")

	fx.apply("alpha", spec(1))
	fx.wantClaims("alpha", "map[0:10Gi]")
	fx.succeeds(nil, fx.ReleaseVolumes(fx.ctx, "alpha"))
	fx.wantClaims("alpha", "map[]")

	fx.outage() // nothing is left to ask
	fx.succeeds(nil, fx.ReleaseVolumes(fx.ctx, "alpha"))
}

func TestClaimsGrowWhereTheirClassAllowsIt(t *testing.T) {
	fx := newFakeFixture(t)
	fx.fake.PrependReactor("patch", claimResource.Resource, func(a clienttesting.Action) (bool, runtime.Object, error) {
		name := a.(clienttesting.PatchAction).GetName()
		refusal := apierrors.NewForbidden(claimResource.GroupResource(), name, errors.New("its class does not expand"))
		return name == "redis-data-alpha-redis-node-1", nil, refusal
	})
	fx.createClaims("alpha", 0, 1)

	s := specWithBackup(2)
	for _, size := range []string{"20Gi", "5Gi"} {
		s.Kubernetes.StorageSize = size
		fx.apply("alpha", s)
		fx.wantClaims("alpha", "map[0:20Gi 1:10Gi]")
	}
}
