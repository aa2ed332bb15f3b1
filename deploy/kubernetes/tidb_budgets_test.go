package kubernetes

import (
	"fmt"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
)

func (fx *tidbFixture) wantBudgets(want string) {
	fx.t.Helper()
	list, err := fx.client.Budgets(fx.cfg.Namespace).List(fx.ctx, metav1.ListOptions{})
	if err != nil {
		fx.t.Fatal(err)
	}

	got := map[string]int{}
	for _, b := range list.Items {
		got[b.Name] = b.Spec.MinAvailable.IntValue()
	}
	if fmt.Sprint(got) != want {
		fx.t.Errorf("got the budgets %v, want %s", got, want)
	}
}

func TestTiDBBudgetsNeedANodeForEachServer(t *testing.T) {
	fx := newTiDBFixture(t)
	fx.cfg.Fleet = fakeFleet{nodes: []wire.NodeName{"n1", "n2"}}
	fx.apply("disk", storageSpec(3, 3, 1))
	fx.wantBudgets("map[]")

	fx.cfg.Fleet = fakeFleet{nodes: []wire.NodeName{"n1", "n2", "n3"}}
	fx.observed("disk", "it asks for Apply", func(s deploy.Storage) bool { return s.NeedsApply })
	fx.apply("disk", storageSpec(3, 3, 1))
	fx.wantBudgets("map[disk-pd:2 disk-tikv:2]")

	fx.apply("disk", storageSpec(3, 4, 1))
	fx.wantBudgets("map[disk-pd:2]")
}

func TestTiDBBudgetsYieldToTheUsersOwn(t *testing.T) {
	fx := newTiDBFixture(t)
	fx.cfg.Fleet = fakeFleet{nodes: []wire.NodeName{"n1", "n2", "n3"}}
	theirs := tidbDesign(t, nil).budget(kindTiKV, 2)
	theirs.ObjectMeta = metav1.ObjectMeta{Name: "theirs"}
	if _, err := fx.client.Budgets(fx.cfg.Namespace).Create(fx.ctx, theirs, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}

	fx.apply("disk", storageSpec(3, 3, 1))
	fx.wantBudgets("map[disk-pd:2 theirs:1]")

	if err := fx.RemoveStorage(fx.ctx, "disk"); err != nil {
		t.Fatal(err)
	}
	fx.wantBudgets("map[theirs:1]")
}
