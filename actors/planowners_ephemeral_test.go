package actors

import (
	"testing"

	"github.com/framedb/framedb/client/wire"
)

func TestDatabaseOfABucketInAStoreAvoidsEphemeralNodes(t *testing.T) {
	row := &wire.PersistentInstance{ID: "corpus"}
	row.Bodies = &wire.Bodies{Store: "ceph", Engine: wire.EngineMariaDB}

	plan := planOwners(owners{
		items: []item{bindings{}.persistent(row)},
		nodes: []*wire.Node{{Name: "n1", Ephemeral: true}, {Name: "n2", ControlPlane: true}, {Name: "n3"}},
		alive: map[wire.NodeName]bool{"n1": true, "n2": true, "n3": true},
	})

	if len(plan.assign) != 1 || plan.assign[0].Owner != "n3" {
		t.Errorf("got %v, want the owner n3", plan.assign)
	}
}
