package assign

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

// fleet is a group with one cluster on each of its first nodes.
type fleet struct {
	Group
	nodes map[string]wire.NodeName // of each consumer
}

func nodeName(i int) wire.NodeName { return wire.NodeName(fmt.Sprint("n", i)) }

// newFleet takes the number of sources on each cluster.
func newFleet(sources ...int) *fleet {
	f := &fleet{nodes: map[string]wire.NodeName{}}
	for i, n := range sources {
		c := Cluster{Name: wire.ClusterName(nodeName(i)), Homes: map[wire.SourceID]wire.NodeName{}}
		c.State.Consumers = map[string]json.RawMessage{}
		for j := range n {
			source := wire.SourceID(fmt.Sprintf("cam-%d-%d", i, j))
			c.State.Sources = append(c.State.Sources, groupstore.GroupSource{Source: source})
			c.Homes[source] = nodeName(i)
		}
		f.Clusters = append(f.Clusters, c)
	}

	return f
}

func (f *fleet) join(id string, node int, pattern string) {
	f.nodes[id] = nodeName(node)
	for _, c := range f.Clusters {
		c.State.Consumers[id] = fmt.Appendf(nil, `{"sources":[%q],"node":%q}`, pattern, nodeName(node))
	}
}

func (f *fleet) joinEach(nodes int) *fleet {
	for i := range nodes {
		f.join(fmt.Sprint("c", i), i, "*")
	}
	f.apply()

	return f
}

func (f *fleet) leave(id string) {
	delete(f.nodes, id)
	for _, c := range f.Clusters {
		delete(c.State.Consumers, id)
	}
}

// apply carries out a plan, and returns the number of its changes.
func (f *fleet) apply() (moved int) {
	changes := Plan(f.Group)
	for _, c := range f.Clusters {
		for i, s := range c.State.Sources {
			if owner, changed := changes[c.Name][s.Source]; changed {
				c.State.Sources[i].Owner = owner
				moved++
			}
		}
	}

	return moved
}

func (f *fleet) count() (loads map[string]int, total, local int) {
	loads = map[string]int{}
	for id := range f.nodes {
		loads[id] = 0
	}
	for _, c := range f.Clusters {
		for _, s := range c.State.Sources {
			loads[s.Owner]++
			total++
			if f.nodes[s.Owner] == c.Homes[s.Source] {
				local++
			}
		}
	}

	return loads, total, local
}

// mostLocal returns how many sources can be read at home while each consumer has fewest to most.
func (f *fleet) mostLocal(total, fewest, most int) int {
	needed, optional := 0, 0
	for i, c := range f.Clusters {
		here := 0
		for _, node := range f.nodes {
			if node == nodeName(i) {
				here++
			}
		}
		n := len(c.State.Sources)
		needed += min(n, here*fewest)
		optional += min(n, here*most) - min(n, here*fewest)
	}

	return needed + min(optional, total-len(f.nodes)*fewest)
}

func TestPlanIsEvenLocalAndStable(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		f := newFleet(rapid.SliceOfN(rapid.IntRange(0, 14), 1, 8).Draw(t, "sources")...)
		for step := range rapid.IntRange(1, 14).Draw(t, "steps") {
			if len(f.nodes) > 1 && rapid.IntRange(0, 3).Draw(t, "leaves") == 0 {
				f.leave(rapid.SampledFrom(slices.Sorted(maps.Keys(f.nodes))).Draw(t, "who"))
			} else {
				f.join(fmt.Sprint("c", step), rapid.IntRange(0, 9).Draw(t, "node"), "*")
			}
			moved := f.apply()

			loads, total, local := f.count()
			n := len(f.nodes)
			fewest, most := max(1, total/n-1), (total+n-1)/n+1
			if total < n {
				fewest, most = 0, 1
			}
			for id, load := range loads {
				if f.nodes[id] == "" || load < fewest || load > most {
					t.Fatalf("%q has %d sources, want %d to %d: %v", id, load, fewest, most, loads)
				}
			}
			sharing := n - len(slices.Compact(slices.Sorted(maps.Values(f.nodes)))) // see tryHome
			if want := f.mostLocal(total, fewest, most) - sharing; local < want {
				t.Fatalf("got %d local sources, want %d: %v", local, want, loads)
			}
			// One share changes hands, and may displace another. New bounds may cost each consumer one more.
			if limit := 2*most + n; moved > limit {
				t.Fatalf("%d sources moved, want at most %d", moved, limit)
			}
			if again := f.apply(); again > 0 {
				t.Fatalf("a second plan moves %d sources", again)
			}
		}
	})
}

func TestPlanGivesSourcesOnlyToConsumersThatNameThem(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		f := newFleet(rapid.SliceOfN(rapid.IntRange(0, 9), 1, 4).Draw(t, "sources")...)
		patterns := map[string]string{}
		for i := range rapid.IntRange(1, 8).Draw(t, "consumers") {
			id := fmt.Sprint("c", i)
			patterns[id] = rapid.SampledFrom([]string{"*", "cam-0-*", "cam-[12]-*", "cam-?-[0-2]"}).Draw(t, "pattern")
			f.join(id, rapid.IntRange(0, 4).Draw(t, "node"), patterns[id])
			f.apply()
		}

		for _, c := range f.Clusters {
			for _, s := range c.State.Sources {
				isWanted := slices.ContainsFunc(slices.Collect(maps.Values(patterns)), s.Source.Matches)
				if isWanted != (s.Owner != "") || (isWanted && !s.Source.Matches(patterns[s.Owner])) {
					t.Fatalf("%s has the owner %q; the patterns are %v", s.Source, s.Owner, patterns)
				}
			}
		}
		if again := f.apply(); again > 0 {
			t.Fatalf("a second plan moves %d sources", again)
		}
	})
}

func TestPlanMovesOneShareWhenAConsumerDiesAndReturns(t *testing.T) {
	t.Parallel()
	for consumers, wantLocal := range map[int]int{25: 250, 30: 215} {
		f := newFleet(slices.Repeat([]int{10}, 25)...).joinEach(consumers)
		loads, _, _ := f.count()

		f.leave("c3")
		if moved := f.apply(); moved < loads["c3"] || moved > 2*loads["c3"] || (consumers == 25 && moved != 10) {
			t.Errorf("%d consumers: %d sources moved, and the dead one had %d", consumers, moved, loads["c3"])
		}
		f.join("again", 3, "*")
		f.apply()
		if _, _, local := f.count(); local != wantLocal {
			t.Errorf("%d consumers: got %d local sources, want %d", consumers, local, wantLocal)
		}
	}
}

func TestPlanGivesNothingToAConsumerThatMayBeDead(t *testing.T) {
	t.Parallel()
	for name, fail := range map[string]func(*fleet){
		"it has expired on its own cluster": func(f *fleet) { delete(f.Clusters[0].State.Consumers, "c0") },
		"its node is silent":                func(f *fleet) { f.Clusters, f.Silent = f.Clusters[1:], map[wire.NodeName]bool{"n0": true} },
	} {
		f := newFleet(6, 6, 6).joinEach(3)
		fail(f)
		f.apply()
		if loads, _, local := f.count(); loads["c0"] != 0 || local != 12 {
			t.Errorf("%s: got %v with %d local sources, want none at c0 and 12", name, loads, local)
		}
	}
}

func TestPlanKeepsTheOwnerOfASourceThatMoves(t *testing.T) {
	t.Parallel()
	f := newFleet(1, 0)
	f.join("b", 5, "*")
	f.apply()
	f.join("a", 5, "*")
	f.Clusters[0].Left = map[wire.SourceID]bool{"cam-0-0": true}
	f.Clusters[1].State.Sources = []groupstore.GroupSource{{Source: "cam-0-0"}}

	f.apply()
	if loads, _, _ := f.count(); loads["b"] != 2 {
		t.Errorf("got %v, want both subscriptions at b", loads)
	}
}

func BenchmarkPlan(b *testing.B) {
	for _, size := range [][2]int{{30, 10}, {30, 100}, {30, 1000}, {300, 10}} {
		b.Run(fmt.Sprintf("%d nodes with %d sources", size[0], size[1]), func(b *testing.B) {
			f := newFleet(slices.Repeat([]int{size[1]}, size[0])...).joinEach(size[0])
			f.join("new", -1, "*")
			for b.Loop() {
				Plan(f.Group)
			}
		})
	}
}

// Each move alone would leave a consumer without a source.
func TestPlanSwapsSourcesToBringBothHome(t *testing.T) {
	t.Parallel()
	f := newFleet(1, 1).joinEach(2)
	f.Clusters[0].State.Sources[0].Owner = "c1"
	f.Clusters[1].State.Sources[0].Owner = "c0"

	f.apply()
	if _, _, local := f.count(); local != 2 {
		t.Errorf("got %d local sources, want 2", local)
	}
}
