package placement

import (
	"fmt"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

func TestDrainStatusNamesDataThatIsOnlyOnTheNode(t *testing.T) {
	s := newSite(t, 1)
	external := &wire.ExternalStorage{Address: "db.example:4000"}
	bucket := wire.StorageSpec{NodeTag: "site", External: external, Exclusive: true, Bodies: &wire.Bodies{Node: "n1", Identity: "0123456789abcdef"}}
	s.Must(t, state.CreateStorage{ID: "bucket", Spec: bucket},
		state.CreateStorage{ID: "elsewhere", Spec: wire.StorageSpec{NodeTag: "site", External: external}},
		state.CreateStorage{ID: "rows", Spec: wire.StorageSpec{NodeTag: "site"}})
	for _, id := range []wire.FrameDBID{"elsewhere", "rows"} {
		s.Must(t, state.AssignOwner{Item: state.Item{Storage: id}, Owner: "n1"})
	}

	var got []string
	for _, item := range s.mover.Planner.DrainStatus(t.Context(), s.View(), "n1").Staying {
		if item.Instance != "" {
			got = append(got, item.Command)
		}
	}
	if want := "[framedb bucket adopt bucket --node NEW framedb object cp rows/ NEW/]"; fmt.Sprint(got) != want {
		t.Errorf("got %v, want %s", got, want)
	}
}

func TestDrainStatusNamesALinkOfTheNode(t *testing.T) {
	s := newSite(t, 1)
	external := &wire.ExternalStorage{Address: "db.example:4000"}
	bucket := wire.StorageSpec{NodeTag: "site", External: external, Exclusive: true, Bodies: &wire.Bodies{Store: "ceph", Identity: "0123456789abcdef"}}
	s.Must(t, state.CreateStorage{ID: "bucket", Spec: bucket},
		state.PutLink{Bucket: "bucket", Spec: wire.LinkSpec{Folder: "here/", Origin: "/data", Node: "n1"}},
		state.PutLink{Bucket: "bucket", Spec: wire.LinkSpec{Folder: "lake/", Origin: "lake:raw/"}})

	got := fmt.Sprint(s.mover.Planner.DrainStatus(t.Context(), s.View(), "n1").Staying)
	if !strings.Contains(got, `its link "here/"`) || strings.Contains(got, "lake") {
		t.Errorf("got %s, want only the link here/", got)
	}
}

func TestDrainWaitsForWhatTheNodeHasYetToSend(t *testing.T) {
	s := newSite(t, 1)
	s.addCameras("c1", 1)

	var status wire.DrainStatus
	AddUnsent(&status, s.View(), "n1", []wire.WaitingSegments{
		{Source: "c1-0", Instance: "archive", Segments: 1},
		{Source: "moved", Instance: "archive", Segments: 2},
		{Source: "detector.moved", Results: true, Instance: "gone", Segments: 1, Stranded: true},
	}, []wire.IngestLane{{Source: "spooled", SpoolFrames: 3}, {Source: "sent"}})

	if got := fmt.Sprint(status.Pending); len(status.Pending) != 2 || !strings.Contains(got, "2 segments") || !strings.Contains(got, "3 frames") {
		t.Errorf("got %s, want the sources moved and spooled", got)
	}
	if got := status.Staying; len(got) != 1 || got[0].Command != "framedb recording start --stage detector --to NEW" {
		t.Errorf("got %v, want the stranded results", got)
	}
}

func TestDrainWaitsForASharedLinkThatAnotherNodeTakesOver(t *testing.T) {
	s := newSite(t, 2)
	external := &wire.ExternalStorage{Address: "db.example:4000"}
	bucket := wire.StorageSpec{NodeTag: "site", External: external, Exclusive: true, Bodies: &wire.Bodies{Store: "ceph", Identity: "0123456789abcdef"}}
	s.Must(t, state.CreateStorage{ID: "bucket", Spec: bucket},
		state.PutLink{Bucket: "bucket", Spec: wire.LinkSpec{Folder: "nas/", Origin: "/nas", Node: "n1", Shared: true}})

	status := s.mover.Planner.DrainStatus(t.Context(), s.View(), "n1")
	if !strings.Contains(fmt.Sprint(status.Pending), `"nas/"`) {
		t.Errorf("got %+v, want the link pending", status)
	}
}

func TestDataOnlyOnNamesTheDatabaseInAnAgentsPod(t *testing.T) {
	s := newSite(t, 1)
	for id, bodies := range map[wire.FrameDBID]*wire.Bodies{
		"in-pod":  {Store: "ceph", Identity: "0123456789abcdef", Engine: wire.EngineMariaDB},
		"on-tidb": {Store: "ceph", Identity: "fedcba9876543210"},
	} {
		s.Must(t, state.CreateStorage{ID: id, Password: "its-own", Spec: wire.StorageSpec{NodeTag: "site", Exclusive: true, Bodies: bodies}},
			state.AssignOwner{Item: state.Item{Storage: id}, Owner: "n1"})
	}

	planner := NewPlanner("kubernetes", s.members, nil)
	if got := planner.DataOnlyOn(s.View(), "n1"); len(got) != 1 || got[0].ID != "in-pod" {
		t.Errorf("got %v, want only the bucket in-pod", got)
	}
	if got := planner.DataOnlyOn(s.View(), "n2"); len(got) > 0 {
		t.Errorf("got %v on another node, want nothing", got)
	}
}
