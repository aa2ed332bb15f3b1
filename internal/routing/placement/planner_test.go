package placement

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

func TestChoiceCountsCamerasFirstAndSkipsWhatTakesNoFrames(t *testing.T) {
	s := newSite(t, 2)
	expect := func(why string, placed bool, want wire.ClusterName, wantErr error) {
		t.Helper()
		got, err := s.mover.Planner.Choose(s.View(), state.CreateMapping{Source: "new", NodeTag: "site", Placed: placed}, true)
		if got != want || !errors.Is(err, wantErr) {
			t.Errorf("%s: got %q and %v, want %q and %v", why, got, err, want, wantErr)
		}
	}
	expect("equal clusters are left to the store", true, "", nil)

	s.addCameras("c1", 2)
	s.addCameras("c2", 1)
	for _, source := range []wire.SourceID{"a", "b", "c"} {
		s.do(state.CreateMapping{Source: source, NodeTag: "site", Cluster: "c3"})
	}
	expect("fewest cameras", false, "c3", nil)

	s.do(state.ReassignSource{Source: "c2-0", NodeTag: "site", Cluster: "c3"})
	expect("a camera has moved", true, "c2", nil)

	s.dead["n2"] = true
	expect("a node is dead", false, "c3", nil)

	s.do(state.ReportUnattended{Item: state.Item{Cluster: "c3"}, Epoch: 1, Reason: "down"})
	expect("the tag is full", true, "", wire.ErrConflict)
	expect("the limit is for placed sources", false, "c1", nil)

	s.do(state.DrainNode{Name: "n1", Draining: true})
	expect("nothing takes frames", true, "", wire.ErrNoCluster)
	expect("a plain mapping is never refused", false, "", nil)
}

func TestFullNodeKeepsItsOwnCameraChangeable(t *testing.T) {
	s := newSite(t, 1)
	s.addCameras("c1", 1)
	if err := CheckRoom(s.View(), "c1-0", &wire.IngestionSpec{Camera: &wire.IngestCamera{}, FPS: 5}); err != nil {
		t.Error(err)
	}
}

func TestDrainStatusNamesPinnedAndStrandedCameras(t *testing.T) {
	s := newSite(t, 1)
	s.addCameras("c1", 4)
	s.setCamera("c1-0", "n1")

	status := s.mover.Planner.DrainStatus(t.Context(), s.View(), "n1")
	for _, want := range []string{"c1-0  its camera is pinned", "c1-1 c1 the available nodes of site have reached their max_cameras"} {
		if got := fmt.Sprint(status.Staying); len(status.Staying) != 2 || !strings.Contains(got, want) {
			t.Errorf("got %s, want two items, one with %q", got, want)
		}
	}
	for _, want := range []string{"c1-2 c1 it has yet to move", "c1 it does not answer"} {
		if got := fmt.Sprint(status.Pending); !strings.Contains(got, want) {
			t.Errorf("got %s, want %q", got, want)
		}
	}
}
