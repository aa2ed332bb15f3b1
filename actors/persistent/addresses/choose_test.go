package addresses

import "testing"

func TestChoose(t *testing.T) {
	up := func(address string) node { return node{address: address, isGalera: true} }
	failed := func(address string, times int) node { return node{address: address, problem: "down", failures: times} }
	standalone := node{address: "b", isStandalone: true}
	empty := func(address string) node { return node{address: address, lacksTables: true} }

	for _, c := range []struct {
		name     string
		old      choice
		nodes    []node
		wasReady bool
		want     choice
	}{
		{"the first at first", choice{}, []node{up("a"), up("b")}, false, choice{"a", ""}},
		{"the first that is healthy", choice{}, []node{failed("a", 1), empty("b")}, false, choice{"b", ""}},
		{"the first if none is", choice{}, []node{failed("a", 1), failed("b", 1)}, false, choice{"a", ""}},
		{"one failure changes nothing", choice{"a", ""}, []node{failed("a", 1), up("b")}, true, choice{"a", ""}},
		{"two do", choice{"a", ""}, []node{failed("a", 2), up("b")}, true, choice{"b", "a: down"}},
		{"not to a doubtful one", choice{"a", ""}, []node{failed("a", 2), failed("b", 1), up("c")}, true, choice{"c", "a: down"}},
		{"no way back", choice{"b", "a: down"}, []node{up("a"), up("b")}, true, choice{"b", ""}},
		{"a fallback is down", choice{"a", ""}, []node{up("a"), failed("b", 2)}, true, choice{"a", "b: down"}},
		{"all are down", choice{"b", ""}, []node{failed("a", 2), failed("b", 2)}, true, choice{"b", "a: down; b: down"}},
		{"a restarted agent keeps the reason", choice{"b", "a: down"}, []node{failed("a", 1), up("b")}, true, choice{"b", "a: down"}},
		{"the active one was taken off the list", choice{"x", ""}, []node{failed("a", 1), empty("b")}, true, choice{"b", ""}},
		{"not to another database", choice{"a", ""}, []node{failed("a", 2), empty("b")}, true, choice{"a", "a: down; b: " + problemNoTables}},
		{"unless nothing is stored yet", choice{"a", ""}, []node{failed("a", 2), empty("b")}, false, choice{"b", "a: down"}},
		{"away from a node without Galera", choice{"b", ""}, []node{up("a"), standalone}, true, choice{"a", "b: " + problemStandalone}},
		{"servers without Galera", choice{"a", ""}, []node{failed("a", 2), standalone}, true, choice{"b", "a: down"}},
	} {
		if got := choose(c.old, c.nodes, c.wasReady); got != c.want {
			t.Errorf("%s: got %+v, want %+v", c.name, got, c.want)
		}
	}
}
