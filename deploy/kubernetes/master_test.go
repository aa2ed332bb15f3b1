package kubernetes

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/framedb/framedb/client/wire"
)

func (b *fixture) selected(by map[string]string) (all []wire.FrameDBID) {
	b.t.Helper()
	pods, err := b.api.CoreV1().Pods(b.cfg.Namespace).List(b.ctx, metav1.ListOptions{LabelSelector: labels.Set(by).String()})
	if err != nil {
		b.t.Fatal(err)
	}
	for _, p := range pods.Items {
		all = append(all, wire.FrameDBID(p.Name))
	}
	return all
}

// serveMaster does what a round does.
func (b *fixture) serveMaster(d *Driver, master wire.FrameDBID) wire.Endpoint {
	b.t.Helper()
	if _, err := d.Observe(b.ctx, "alpha"); err != nil {
		b.t.Fatal(err)
	}
	at, err := d.ServeMaster(b.ctx, master)
	if err != nil {
		b.t.Fatal(err)
	}
	return at
}

func TestMasterServiceSelectsMaster(t *testing.T) {
	b := newFixture(t)
	b.apply("alpha", spec(2))
	b.watching()
	b.run("alpha", 0, 1)
	service, err := b.api.CoreV1().Services(b.cfg.Namespace).Get(b.ctx, "alpha-redis-master", metav1.GetOptions{})
	if err != nil {
		t.Fatal(err)
	}
	nextOwner := b.driver(b.cfg.Namespace)
	for i, d := range []*Driver{b.Driver, nextOwner, b.Driver} {
		want := []wire.FrameDBID{wire.ClusterName("alpha").Member(i % 2)}
		b.serveMaster(d, want[0])
		if got := b.selected(service.Spec.Selector); !slices.Equal(got, want) {
			t.Fatalf("the Service selects %v, want %v", got, want)
		}
		b.watchedNow("alpha", func(s clusterView) bool { return slices.Equal(labelledMaster(podsOf("alpha", &s)), want) })
	}
	want := wire.Endpoint{Host: "alpha-redis-master." + b.cfg.Namespace + ".svc.cluster.local", Port: 6379}
	if b.fake != nil {
		b.outage() // a label that is in place needs no request
	}
	if got := b.serveMaster(b.Driver, "alpha-redis-node-0"); got != want {
		t.Errorf("the address is %v, want %v", got, want)
	}
}

func TestTagLabelOfFormerOwnerIsRemoved(t *testing.T) {
	const master = "alpha-redis-node-0"
	b := newFixture(t)
	b.apply("alpha", spec(1))
	b.watching()
	b.run("alpha", 0)
	for stays, by := range []*Driver{b.driver(b.cfg.Namespace), b.Driver} {
		b.watchedNow("alpha", func(clusterView) bool { return !b.isMarked(master, "nowhere") })
		if err := by.ServeTag(b.ctx, "nowhere", master); err != nil {
			t.Fatal(err)
		}
		b.watchedNow("alpha", func(clusterView) bool { return b.isMarked(master, "nowhere") })
		b.serveMaster(b.Driver, master)
		if got := b.selected(map[string]string{servesLabel: "nowhere"}); len(got) != stays {
			t.Fatalf("%v have the label, want %d pods", got, stays)
		}
	}
}

func TestClusterSocketFollowsLabel(t *testing.T) {
	l := newLinks(&newFixture(t).cfg)
	for _, c := range []struct{ label, want string }{{isMaster, "alpha-redis-node-1.sock"}, {"", ""}} {
		l.pods.GetStore().Add(podNamed("alpha-redis-node-1", map[string]string{masterLabel: c.label}))
		if err := l.align(); err != nil {
			t.Fatal(err)
		}
		if got, _ := os.Readlink(filepath.Join(l.dir, "_alpha.sock")); got != c.want {
			t.Errorf("the link leads to %q, want %q", got, c.want)
		}
	}
}
