package plan_test

import (
	"context"
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/groups/plan"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/test/testkit/storetest"
	"github.com/framedb/framedb/raftstore/state"
)

// log is a state with the clusters a1 and a2 on the node tag a, and b1 on b.
type log struct{ *storetest.Store }

func newLog() log {
	l := log{storetest.New()}
	for _, name := range []wire.ClusterName{"a1", "a2", "b1"} {
		l.do(state.CreateClusters{Names: []wire.ClusterName{name}, Spec: wire.ClusterSpec{NodeTag: wire.NodeTag(name[:1]), Replicas: 1, Quorum: 1}})
	}
	return l
}

// do applies a command, which may be refused.
func (l log) do(cmd state.Command) {
	l.Propose(context.Background(), "", cmd)
}

func mapping(source wire.SourceID, cluster wire.ClusterName) state.Command {
	return state.CreateMapping{Source: source, NodeTag: wire.NodeTag(cluster[:1]), Cluster: cluster, Metadata: []byte(`{"groups":true}`)}
}

func TestSubscriptionStartsAtExpectedPosition(t *testing.T) {
	join := state.JoinGroup{Name: "g", Sources: []string{"cam"}, KeepLast: 9, Last: 3}
	move := state.ReassignSource{Source: "cam", NodeTag: "a", Cluster: "a1"}
	for name, c := range map[string]struct {
		steps []state.Command
		want  groupstore.Subscription
	}{
		"a new pattern": {[]state.Command{mapping("cam", "a1"), join}, groupstore.Subscription{Last: 3}},
		"a new mapping": {[]state.Command{join, mapping("cam", "a1")}, groupstore.Subscription{Last: groupstore.FromStart}},
		"a move":        {[]state.Command{mapping("cam", "a2"), join, move}, groupstore.Subscription{Last: groupstore.FromStart, Held: true}},
		"a removed cluster": {[]state.Command{mapping("cam", "a2"), join, state.RemoveCluster{Name: "a2"}},
			groupstore.Subscription{Last: groupstore.FromStart, Reports: []groupstore.Report{{Index: 7, Restarted: true}}}},
		"another copy": {[]state.Command{join, mapping("cam", "b1"), mapping("cam", "a1"), state.RemoveMapping{Source: "cam", NodeTag: "b"}},
			groupstore.Subscription{Restart: true, Held: true, Stay: 8}},
	} {
		l := newLog()
		for _, cmd := range c.steps {
			l.do(cmd)
		}
		got := plan.Sources(l.View(), "cam")["a1"].Sources[0].Subscriptions[0]
		if c.want.Group, c.want.Since = "g", got.Since; !plan.Equal(got, c.want) {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestSubscriptionStaysClosedWhenMappingIsRecreated(t *testing.T) {
	l := newLog()
	for _, cmd := range []state.Command{
		state.JoinGroup{Name: "g", Sources: []string{"cam"}, KeepLast: 9}, mapping("cam", "b1"), mapping("cam", "a1"),
		state.RemoveMapping{Source: "cam", NodeTag: "b"}, mapping("cam", "b1"),
	} {
		l.do(cmd)
	}
	got := plan.Sources(l.View(), "cam")["b1"].Sources[0]
	if len(got.Subscriptions) > 0 || len(got.Closed) != 1 || got.Closed[0] != "g" {
		t.Errorf("got %+v, want the group closed: it has changed to the copy on a1", got)
	}
}

func drawCommand(t *rapid.T) state.Command {
	source := rapid.SampledFrom([]wire.SourceID{"cam-1", "cam-2", "door"}).Draw(t, "source")
	cluster := rapid.SampledFrom([]wire.ClusterName{"a1", "a2", "b1"}).Draw(t, "cluster")
	group := rapid.SampledFrom([]wire.GroupName{"g", "h"}).Draw(t, "group")
	patterns := []string{rapid.SampledFrom([]string{"cam-*", "cam-1", "*", "door"}).Draw(t, "pattern")}
	requested, tag := rapid.SampledFrom([]wire.NodeTag{"", "", "a", "b"}).Draw(t, "asked"), wire.NodeTag(cluster[:1])
	return rapid.SampledFrom([]state.Command{
		mapping(source, cluster),
		state.JoinGroup{Name: group, Sources: patterns, NodeTag: requested, Near: []wire.NodeTag{tag}, KeepLast: 1},
		state.ReassignSource{Source: source, NodeTag: tag, Cluster: cluster},
		state.RemoveMapping{Source: source, NodeTag: tag},
		state.UpdateMetadata{Source: source, NodeTag: tag, Metadata: fmt.Appendf(nil, `{"groups":%t}`, requested == "")},
		state.CreateGroup{CreateGroup: wire.CreateGroup{Name: group, Sources: patterns, NodeTag: requested, KeepLast: 5}},
		state.UpdateGroup{Name: group, UpdateGroup: wire.UpdateGroup{Sources: patterns, NodeTag: &requested}},
		state.RemoveGroup{Name: group},
		state.RemoveCluster{Name: "a2"},
	}).Draw(t, "command")
}

// Whichever views a Tracker sees, its plans add up to what is planned from the last view alone.
func TestIncrementalPlansMatchFullPlan(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l, tracker, applied := newLog(), plan.NewTracker("a1"), map[string]groupstore.Subscription{}
		forEach := func(p groupstore.Plan, f func(string, groupstore.Subscription)) {
			for _, s := range p.Sources {
				for _, sub := range s.Subscriptions {
					f(fmt.Sprint(sub.Group, " ", s.Source, " ", s.Stay), sub)
				}
			}
		}
		for range 30 {
			if l.do(drawCommand(t)); rapid.Bool().Draw(t, "skip") {
				continue
			}
			v, want := l.View(), 0
			forEach(tracker.Next(v), func(key string, s groupstore.Subscription) { applied[key] = s })
			check := func(key string, s groupstore.Subscription) {
				if want++; !plan.Equal(applied[key], s) {
					t.Fatalf("%s is %+v, want %+v", key, applied[key], s)
				}
			}
			forEach(plan.Sources(v, "cam-1", "cam-2", "door")["a1"], check)
			for group, sources := range tracker.Planned() {
				forEach(plan.WholeGroup(v, group)["a1"], check)
				want -= 2 * len(sources)
			}
			if want != 0 {
				t.Fatalf("the tracker plans other subscriptions: %v", tracker.Planned())
			}
		}
	})
}

func TestTrackerCostIsProportionalToChange(t *testing.T) {
	const groups = 50
	allocations := func(sources int) float64 {
		l, tracker := newLog(), plan.NewTracker("a1")
		for i := range groups {
			l.do(state.JoinGroup{Name: wire.GroupName(fmt.Sprint("g", i)), Sources: []string{"cam-*"}, KeepLast: 1})
		}
		add := func() {
			sources++
			l.do(mapping(wire.SourceID(fmt.Sprint("cam-", sources)), "a1"))
		}
		for range sources {
			add()
		}
		tracker.Next(l.View())
		return testing.AllocsPerRun(5, func() {
			add()
			if p := tracker.Next(l.View()); len(p.Sources) != 1 || len(p.Sources[0].Subscriptions) != groups {
				t.Fatalf("the plan is %+v", p)
			}
		})
	}
	if few, many := allocations(20), allocations(640); many > 1.5*few {
		t.Errorf("one more source costs %.0f allocations among 640, and %.0f among 20", many, few)
	}
}
