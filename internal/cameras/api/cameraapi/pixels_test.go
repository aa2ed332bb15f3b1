package cameraapi

import (
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

func TestCameraMayBeLocalOnEachNodeThatCarriesItsTag(t *testing.T) {
	store := state.New()
	for i, cmd := range []state.Command{
		state.RegisterNode{Node: wire.Node{Name: "configured", Tags: []wire.NodeTag{"site"}}},
		state.RegisterNode{Node: wire.Node{Name: "labelled"}},
		state.LabelNode{Name: "labelled", Label: "site"},
		state.RegisterNode{Node: wire.Node{Name: "elsewhere", Tags: []wire.NodeTag{"office"}}},
		state.CreateClusters{Names: []wire.ClusterName{"cameras"}, Spec: wire.ClusterSpec{NodeTag: "site", Replicas: 1, Quorum: 1}},
	} {
		entry, err := state.Encode(cmd, "", time.Now())
		if err != nil {
			t.Fatal(err)
		}
		if result := store.Apply(uint64(i+1), entry); result.Err != nil {
			t.Fatal(result.Err)
		}
	}

	for node, want := range map[wire.NodeName]bool{"configured": true, "labelled": true, "elsewhere": false} {
		camera := wire.Camera{Cluster: "cameras", Status: wire.CameraStatus{Node: node}}
		if obstacle := localObstacle(store.View(), &camera); (obstacle == "") != want {
			t.Errorf("on the node %s: got the obstacle %q, want local: %v", node, obstacle, want)
		}
	}
}
