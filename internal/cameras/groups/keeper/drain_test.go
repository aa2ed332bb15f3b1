package keeper

import (
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit/storetest"
	"github.com/framedb/framedb/raftstore/state"
)

func TestDrainSettlesCamerasAndThenTheirStages(t *testing.T) {
	store := storetest.New()
	var tracker drainTracker
	expect := func(second int64, want wire.SourceID) {
		t.Helper()
		settled := tracker.settled(store.View(), "old", nil, time.Unix(second, 0))
		for _, source := range []wire.SourceID{"cam", "program", "stage.cam", "stage.program"} {
			if settled[source] != (source == want) {
				t.Errorf("at %d s: got %v, want only %q", second, settled, want)
			}
		}
	}

	grouped := []byte(`{"groups":true}`)
	store.Must(t,
		state.RegisterNode{Node: wire.Node{Name: "n", Tags: []wire.NodeTag{"site"}}},
		state.CreateClusters{Names: []wire.ClusterName{"old", "new"}, Spec: wire.ClusterSpec{NodeTag: "site", Replicas: 1, Quorum: 1}},
		state.AssignOwner{Item: state.Item{Cluster: "old"}, Owner: "n"},
		state.CreateMapping{Source: "cam", NodeTag: "site", Cluster: "old", Metadata: grouped, Placed: true},
		state.CreateMapping{Source: "program", NodeTag: "site", Cluster: "old", Metadata: grouped, Placed: true},
		state.PutIngestion{Source: "cam", Spec: wire.IngestionSpec{Camera: &wire.IngestCamera{URL: "rtsp://127.0.0.1:9/main"}}},
		state.JoinGroup{Name: "stage", Sources: []string{"*"}, KeepLast: 1, Forward: true},
		state.JoinGroup{Name: "reader", Sources: []string{"stage.*"}, KeepLast: 1},
		state.ReassignInstance{NodeTag: "site", Cluster: "old"},
	)
	retired := state.GroupReport{Kind: state.SourceRetired, Group: "stage", Source: "cam", Index: store.View().Index()}
	expect(0, "")
	expect(10, "")

	store.Must(t, state.DrainNode{Name: "n", Draining: true})
	expect(20, "")
	expect(25, "cam")

	store.Must(t, state.ReportGroups{Cluster: "old", Reports: []state.GroupReport{retired}})
	expect(30, "stage.cam")
}
