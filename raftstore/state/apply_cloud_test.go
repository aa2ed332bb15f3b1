package state_test

import (
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

func TestNodeDrainsWhileItIsCordonedOrAUserAsks(t *testing.T) {
	cordon := state.RegisterNode{Node: wire.Node{Name: "n1", Cordoned: true}}
	uncordon := state.RegisterNode{Node: wire.Node{Name: "n1"}}
	drain, undo := state.DrainNode{Name: "n1", Draining: true}, state.DrainNode{Name: "n1"}
	steps := []state.Command{cordon, uncordon, drain, undo}

	// Each number stands for one order of four steps.
	for order := range 1 << 8 {
		l := newLog()
		must(t, l.do(t, uncordon))

		var cordoned, requested bool
		var done []state.Command
		for shift := 0; shift < 8; shift += 2 {
			step := order >> shift & 3
			if step < 2 {
				cordoned = step == 0
			} else {
				requested = step == 2
			}
			done = append(done, steps[step])

			n := value[wire.Node](t, l.do(t, steps[step]))
			if n.Draining != (cordoned || requested) || n.DrainRequested != (cordoned && requested) {
				t.Fatalf("got %+v after %+v", n, done)
			}
		}
	}
}

func TestNodeIsDeletedUntilItRegistersAgain(t *testing.T) {
	l := newLog()
	register := state.RegisterNode{Node: wire.Node{Name: "n1"}}
	must(t, l.do(t, register))

	if n := value[wire.Node](t, l.do(t, state.MarkNodeDeleted{Name: "n1"})); !n.Deleted {
		t.Errorf("got %+v, want it deleted", n)
	}
	if n := value[wire.Node](t, l.do(t, register)); n.Deleted {
		t.Errorf("got %+v after its return, want it not deleted", n)
	}
	if r := l.do(t, state.MarkNodeDeleted{Name: "n2"}); r.Err == nil || r.Err.Code != wire.CodeNotFound {
		t.Errorf("got %v for an unknown node, want not_found", r.Err)
	}
}
