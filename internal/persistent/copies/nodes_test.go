package copies

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit/storetest"
	"github.com/framedb/framedb/raftstore/state"
)

// site returns a store with the nodes a to e, and facts in which each can take a member.
func site(t *testing.T) (*storetest.Store, Nodes) {
	store := storetest.New()
	nodes := Nodes{Alive: map[wire.NodeName]bool{}, WithGalera: map[wire.NodeName]bool{}, Room: map[wire.NodeName]int64{}}
	for _, name := range []wire.NodeName{"a", "b", "c", "d", "e"} {
		store.Must(t, state.RegisterNode{Node: wire.Node{Name: name, Address: "127.0.0.1:1", Tags: []wire.NodeTag{"site"}}})
		nodes.Alive[name], nodes.WithGalera[name], nodes.Room[name] = true, true, 10<<30
	}
	return store, nodes
}

func TestNodesWithoutRoomOrMemoryAreUnfit(t *testing.T) {
	store, nodes := site(t)
	a, _ := store.View().Node("a")

	nodes.Room["a"] = emptySize - 1
	if got := nodes.WhyUnfit(store.View(), a); !strings.Contains(got, "256 MiB of free disk") {
		t.Errorf("got %q, want the disk as the reason", got)
	}

	nodes.Room["a"] = emptySize
	for fit, want := range map[int]bool{0: true, 1: false} {
		nodes.DatabasesPerPod = &fit
		if got := nodes.WhyUnfit(store.View(), a); strings.Contains(got, "resources.limits.memory") != want {
			t.Errorf("with memory for %d databases: got %q, want a refusal: %v", fit, got, want)
		}
	}
}

func TestDatabasesInPodAreThoseOfBucketsAndMembers(t *testing.T) {
	rows := []*wire.PersistentInstance{
		{StorageSpec: wire.StorageSpec{Bodies: &wire.Bodies{Engine: wire.EngineMariaDB, Node: "a"}}},
		{Members: []wire.StorageMember{{Node: "a"}, {Node: "b"}}},
		{Status: wire.StorageStatus{Owner: "c"}}, // TiDB
	}
	for node, want := range map[wire.NodeName]int{"a": 2, "b": 1, "c": 0} {
		if got := DatabasesInPod(rows, node); got != want {
			t.Errorf("%s: got %d, want %d", node, got, want)
		}
	}
}

func TestCopyGoesOnlyWhereTheDatabaseFits(t *testing.T) {
	store, nodes := site(t)
	nodes.Room["c"], nodes.Room["d"] = 1<<30, 1<<30

	record, running := whole()
	active := running.Reports["a"]
	active.Size = 2 << 30
	running.Reports["a"] = active
	facts := nodes.Facts(store.View(), &Stored{
		Row: &wire.PersistentInstance{StorageSpec: wire.StorageSpec{NodeTag: "site"}}, Record: record, Reports: running.Reports,
	})
	if want := []wire.NodeName{"e"}; !slices.Equal(facts.Free, want) {
		t.Fatalf("got %v as free, want %v", facts.Free, want)
	}

	for _, to := range []wire.NodeName{"c", "d"} {
		if _, err := Move(record, facts, wire.MoveStorage{From: "c", To: to}, time.Now()); err == nil || !strings.Contains(err.Error(), "lacks the room") {
			t.Errorf("got %v for a move to %s, want a refusal", err, to)
		}
	}

	// A member that has its data needs no room. One that needs a full copy goes elsewhere, or waits.
	stop(facts, "c")
	if got := Decide(record, facts).Record.Members[2]; got.Node != "c" || got.Order.Action != Join {
		t.Errorf("with a ticket: got %+v, want that c joins", got)
	}

	record.Members[2].Ticket = ""
	if got := Decide(record, facts).Record.Members[2]; got.Node != "e" {
		t.Errorf("without a ticket: got %+v, want a member on e", got)
	}

	facts.Free = nil
	decision := Decide(record, facts)
	if got := Describe("rows", decision, facts).Members[2]; decision.Record.Members[2].Order.Action == Join || !strings.Contains(got.Reason, "lacks the room") {
		t.Errorf("without a free node: got %+v, want that c waits for room", got)
	}
}

func TestRoomToPublishIsNeverMoreThanThereIsAndSeldomChanges(t *testing.T) {
	var published int64
	changes := 0
	for step := range int64(2_000_000) {
		room := max(step-1_000_000, 1_000_000-step) // the disk fills, and is freed
		next := RoomToPublish(published, room)
		if next > room || next < room*3/4 {
			t.Fatalf("got %d for a room of %d", next, room)
		}
		if next != published {
			published, changes = next, changes+1
		}
	}

	if changes > 400 {
		t.Errorf("got %d changes, want a few hundred at most", changes)
	}
}

func TestRejoiningWaitsOnlyBesideRunningMembersAndOnlyOnce(t *testing.T) {
	rowsWith := func(complete int) []*wire.PersistentInstance {
		return []*wire.PersistentInstance{{
			ID: "rows", Members: []wire.StorageMember{{Node: "a", Complete: true}, {Node: "b", Synced: complete > 0}},
		}}
	}

	if new(Rejoining).Check(rowsWith(0), "a", 0) != nil || new(Rejoining).Check(rowsWith(2), "d", 0) != nil {
		t.Error("got a wait without a primary or without a member, want none")
	}

	var waiting Rejoining
	if waiting.Check(rowsWith(3), "a", rejoinTimeout-1) == nil || waiting.Check(rowsWith(3), "a", rejoinTimeout) != nil {
		t.Error("got no wait up to the timeout, want one although Raft calls the member complete")
	}

	waiting.Joined("rows")
	later := append(rowsWith(3), &wire.PersistentInstance{ID: "new", Members: []wire.StorageMember{{Node: "a"}}, Status: wire.StorageStatus{CompleteCopies: 1}})
	if waiting.Check(rowsWith(3), "a", 0) != nil || waiting.Check(later, "a", 0) != nil {
		t.Error("got a wait after the member has joined, want none")
	}
}
