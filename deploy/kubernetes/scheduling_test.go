package kubernetes

import (
	"fmt"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/framedb/framedb/client/wire"
)

type fakeFleet struct {
	nodes, drained []wire.NodeName
	single         bool
}

func (f fakeFleet) NodesOf(wire.NodeTag) []wire.NodeName { return f.nodes }
func (f fakeFleet) IsSingle(wire.ClusterName) bool       { return f.single }
func (f fakeFleet) MustLeave(_ wire.ClusterName, node wire.NodeName) bool {
	return slices.Contains(f.drained, node)
}

func TestBudgetFollowsTheNodesOfTheTag(t *testing.T) {
	fx := newFixture(t)
	fx.apply("alpha", spec(2))

	for _, c := range []struct {
		fleet fakeFleet
		want  bool
	}{
		{fakeFleet{nodes: []wire.NodeName{"n1"}}, false},
		{fakeFleet{nodes: []wire.NodeName{"n1", "n2"}}, true},
		{fakeFleet{nodes: []wire.NodeName{"n1", "n2"}, single: true}, false},
	} {
		fx.cfg.Fleet = c.fleet
		if seen, err := fx.Observe(fx.ctx, "alpha"); err != nil || !seen.FilesLost {
			t.Errorf("%+v: got %+v and %v, want a request for Apply", c.fleet, seen, err)
		}

		fx.apply("alpha", spec(2))
		if got := slices.Contains(fx.objectNames(), "PodDisruptionBudget alpha-redis-node"); got != c.want {
			t.Errorf("%+v: got a budget: %v, want %v", c.fleet, got, c.want)
		}
	}
}

func TestMembersOnOneNodeHaveABudgetIfTheTagHasAnother(t *testing.T) {
	fx := newFakeFixture(t)
	onFirst := &corev1.Pod{Spec: corev1.PodSpec{NodeName: "n1"}}
	view := clusterView{pods: []*corev1.Pod{onFirst, onFirst, onFirst}}

	for _, c := range []struct {
		tagged []wire.NodeName
		want   bool
	}{
		{[]wire.NodeName{"n1", "n2"}, true},
		{[]wire.NodeName{"n2"}, true},
		{[]wire.NodeName{"n1"}, false},
	} {
		fx.cfg.Fleet = fakeFleet{nodes: c.tagged}
		budget := design(t, func(d *Design) { d.scheduling = fx.schedulingOf(d.Name, &d.Spec, &view) }).budget()

		if got := budget != nil && budget.Spec.MaxUnavailable.IntValue() == 1; got != c.want {
			t.Errorf("with the tag on %v: got a budget of one eviction: %t, want %t", c.tagged, got, c.want)
		}
	}
}

func TestPodsAvoidTheDrainedNodeThatTheyWereOn(t *testing.T) {
	fx := newFakeFixture(t)
	var view clusterView
	for _, step := range []struct {
		on      string
		drained []wire.NodeName
		want    string
	}{
		{"n1", []wire.NodeName{"n3"}, ""},
		{"n1", []wire.NodeName{"n1", "n3"}, "[{metadata.name NotIn [n1]}]"},
		{"n2", []wire.NodeName{"n1", "n3"}, "[{metadata.name NotIn [n1]}]"},
		{"n2", nil, ""},
	} {
		fx.cfg.Fleet = fakeFleet{drained: step.drained}
		view.pods = []*corev1.Pod{{Spec: corev1.PodSpec{NodeName: step.on}}}
		view.set = design(t, func(d *Design) { d.scheduling = fx.schedulingOf(d.Name, &d.Spec, &view) }).set()

		got := ""
		if affinity := view.set.Spec.Template.Spec.Affinity; affinity != nil {
			got = fmt.Sprint(affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution.NodeSelectorTerms[0].MatchFields)
		}
		if got != step.want {
			t.Errorf("on %s with %v drained: got %q, want %q", step.on, step.drained, got, step.want)
		}
	}
}
