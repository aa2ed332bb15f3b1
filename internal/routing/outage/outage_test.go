package outage

import (
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

func TestCopyOnADeadNodeIsNotComplete(t *testing.T) {
	stored := &wire.PersistentInstance{Members: []wire.StorageMember{{Node: "n1", Complete: true}, {Node: "n2", Complete: true}}}
	stored.Status.Owner, stored.Status.CompleteCopies = "n1", 2

	nodes := []wire.Member{{Name: "n1", Alive: true}, {Name: "n2"}}
	got := Of(state.New().View(), nodes, "process").Storage(stored)
	if got.Status.CompleteCopies != 1 || !got.Members[0].Complete || got.Members[1].Complete {
		t.Errorf("got %d complete copies and %+v, want only that on n1", got.Status.CompleteCopies, got.Members)
	}
	if !stored.Members[1].Complete {
		t.Error("got a changed row in the store, want a corrected copy")
	}
}
