package links

import (
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit/storetest"
	"github.com/framedb/framedb/raftstore/state"
)

func TestStandbyTakesOverOnlyWithACause(t *testing.T) {
	store := storetest.New()
	for _, name := range []wire.NodeName{"self", "holder", "drained", "drained-too"} {
		store.Must(t, state.RegisterNode{Node: wire.Node{Name: name, Address: "127.0.0.1:1"}})
	}
	store.Must(t, state.DrainNode{Name: "drained", Draining: true}, state.DrainNode{Name: "drained-too", Draining: true})

	var s standby
	start := time.Unix(1e9, 0)
	for _, look := range []struct {
		second       int
		self, holder wire.NodeName
		isDown       bool
		want         takeoverCause
	}{
		{0, "self", "holder", false, mountLost},
		{5, "self", "holder", false, ""},
		{10, "self", "holder", true, ""},
		{15, "self", "holder", false, ""}, // a restart
		{20, "self", "holder", true, ""},
		{25, "self", "holder", true, ""},
		{30, "self", "holder", true, nodeDown},
		{35, "drained", "holder", true, nodeDown},
		{40, "self", "drained", false, nodeDraining},
		{45, "drained-too", "drained", false, ""},
		{50, "self", "gone", false, nodeRemoved},
		{55, "gone", "drained", false, ""},
		{60, "self", "holder", false, mountLost},
	} {
		now := start.Add(time.Duration(look.second) * time.Second)
		s.observe(store.View(), map[wire.NodeName]bool{"self": true, "drained": true, "drained-too": true, "holder": !look.isDown}, now)

		if got := s.cause(store.View(), look.self, look.holder, now); got != look.want {
			t.Errorf("%+v: got %q", look, got)
		}
	}
}
