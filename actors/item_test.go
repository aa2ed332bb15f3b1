package actors

import (
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// Files are on one node, whichever driver runs the database.
func TestBucketIsOwnedOnlyByTheNodeOfItsFiles(t *testing.T) {
	row := &wire.PersistentInstance{ID: "corpus"}
	row.NodeTag, row.External, row.Bodies = "site", &wire.ExternalStorage{}, &wire.Bodies{Node: "n2"}

	tags := []wire.NodeTag{"site"}
	plan := func(alive map[wire.NodeName]bool) ownersPlan {
		in := owners{
			now: time.Now(), alive: alive, items: []item{bindings{}.persistent(row)},
			nodes: []*wire.Node{{Name: "n1", Tags: tags}, {Name: "n2", Tags: tags}},
		}
		return planOwners(in)
	}

	if got := plan(map[wire.NodeName]bool{"n1": true, "n2": true}).assign; len(got) != 1 || got[0].Owner != "n2" {
		t.Errorf("got %v for a new bucket, want the owner n2", got)
	}

	row.Status.Owner = "n2"
	if got := plan(map[wire.NodeName]bool{"n1": true}); len(got.assign) > 0 || len(got.unattended) != 1 {
		t.Errorf("got %v and %v while n2 is down, want only a report", got.assign, got.unattended)
	}

	row.Status.Phase = wire.PhaseRemoving
	if got := plan(map[wire.NodeName]bool{"n1": true}).assign; len(got) != 1 || got[0].Owner != "n1" {
		t.Errorf("got %v for its removal, want the owner n1", got)
	}
}

func TestBucketWaitsForAFormerOwnerOnlyUntilItsAdoptionHasEnded(t *testing.T) {
	n := &node{a: &Actors{}}

	for name, c := range map[string]struct {
		node   wire.NodeName
		status wire.StorageStatus
		waits  bool
	}{
		"adopted long ago": {"n1", wire.StorageStatus{Phase: wire.PhaseReady}, false},
		"degraded since":   {"n1", wire.StorageStatus{Phase: wire.PhaseDegraded}, false},
		"being adopted":    {"n1", wire.StorageStatus{Phase: wire.PhaseCreating, Adoption: wire.AdoptionAsIs}, true},
		"being removed":    {"n1", wire.StorageStatus{Phase: wire.PhaseRemoving}, true},
		"of another node":  {"n2", wire.StorageStatus{Phase: wire.PhaseReady}, true},
		"in a store":       {"", wire.StorageStatus{Phase: wire.PhaseReady}, true},
	} {
		row := &wire.PersistentInstance{ID: "corpus", Status: c.status}
		row.Bodies = &wire.Bodies{Node: c.node}
		row.Status.Owner, row.Status.OwnerEpoch = "n1", 2

		i := bindings{}.persistent(row)
		if waits := !n.mayStart(&i).IsZero(); waits != c.waits {
			t.Errorf("%s: got a wait: %v, want %v", name, waits, c.waits)
		}
	}
}

func TestBucketWaitsForNoFormerOwnerAfterAMove(t *testing.T) {
	row := &wire.PersistentInstance{ID: "corpus", Move: &wire.BucketMove{From: "n1", To: "n2", Stage: wire.MoveChecking}}
	row.Bodies = &wire.Bodies{Node: "n2"}
	row.Status = wire.StorageStatus{Phase: wire.PhaseCreating, Adoption: wire.AdoptionAsIs, Owner: "n2", OwnerEpoch: 2}

	i := bindings{}.persistent(row)
	if begin := (&node{a: &Actors{}}).mayStart(&i); !begin.IsZero() {
		t.Errorf("got a wait until %v, want none", begin)
	}
}
