package placement

import (
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/raftstore/state"
)

// change applies a named step to the node n1 or its cluster c1.
func (s *site) change(step string) {
	switch step {
	case "drain", "undo":
		s.do(state.DrainNode{Name: "n1", Draining: step == "drain"})
	case "late":
		s.do(state.DrainNode{Name: "n1", Draining: true, Down: true})
	case "map":
		s.addCameras("c1", 1)
	case "move":
		s.do(state.ReassignSource{Source: "c1-0", NodeTag: "site", Cluster: "c2"})
	case "group":
		s.do(state.CreateGroup{CreateGroup: wire.CreateGroup{Name: "g", Sources: []string{"*"}, KeepLast: 10}})
	case "pin":
		s.addCameras("c2", 1)
		s.setCamera("c2-0", "n1")
	case "queue":
		s.addCameras("c2", 1)
		s.do(state.PutIngestion{Source: "c2-0", Spec: wire.IngestionSpec{Queue: &wire.IngestQueue{Kind: wire.QueueList, Cluster: "c1", Key: "pictures"}}})
	case "database":
		s.do(state.CreateStorage{ID: "archive", Spec: wire.StorageSpec{NodeTag: "site"}})
		s.do(state.AssignOwner{Item: state.Item{Storage: "archive"}, Owner: "n1"})
	case "owner":
		s.addCluster("wide", "n1", wire.ClusterSpec{Replicas: 3, Quorum: 2, AcrossNodes: true})
	case "member":
		s.addCluster("wide", "n2", wire.ClusterSpec{Replicas: 3, Quorum: 2, AcrossNodes: true})
		s.do(state.PlaceMembers{Name: "wide", Epoch: 1, Nodes: []wire.NodeName{"n1", "n2", "n3"}})
	default:
		s.t.Fatalf("unknown step %q", step)
	}
}

func TestOutageIsPlannedOnlyAfterCompleteDrain(t *testing.T) {
	for story, want := range map[string]bool{
		"drain down empty":                 true,
		"drain up empty":                   true,
		"map up drain move down empty":     true,
		"drain down empty undo map up":     true,
		"drain down undo down empty":       true,
		"drain down empty down empty":      true,
		"down empty drain hour down empty": true,
		"down empty drain down empty":      false,
		"down empty drain up":              false,
		"down drain down empty":            false,
		"map drain down move down empty":   false,
		"map drain up move empty":          false,
		"map group drain move down empty":  false,
		"drain down undo map empty":        false,
		"drain down empty undo down empty": false,
		"drain down recreated":             false,

		"up reboot late down down empty":                false,
		"reboot late down empty hour reboot down empty": true,
		"drain up reboot late down empty":               true,
		"drain down empty reboot up":                    true,
		"drain down empty reboot down empty":            true,
		"down empty drain reboot down empty":            false,
	} {
		s := newSite(t, 0)
		now := time.Unix(1, 0)
		outages := &Outages{}
		var loss wire.DataLoss

		for step := range strings.FieldsSeq(story) {
			now = now.Add(time.Second)
			switch step {
			case "hour":
				now = now.Add(time.Hour)
			case "reboot":
				outages = &Outages{}
			case "empty", "recreated":
				loss = wire.DataLoss{At: now}
				fallthrough
			case "up", "down":
				c, _ := s.View().Cluster("c1")
				outages.Observe(s.View(), Round{Cluster: c, NodeBound: true, HasMaster: step == "up" || step == "empty", Loss: loss, Restarted: step == "empty"})

				loss.Planned = outages.Planned("c1", loss)
				s.do(state.ReportCluster{Name: "c1", Status: wire.ClusterStatus{Phase: wire.PhaseReady, Owner: "n1", OwnerEpoch: 1, DataLoss: loss}})
			default:
				s.change(step)
			}
		}

		if got := outages.Planned("c1", loss); got != want {
			t.Errorf("%s: got planned %v, want %v", story, got, want)
		}
		if outages.Planned("c1", wire.DataLoss{At: now.Add(time.Second)}) {
			t.Errorf("%s: got another loss as planned, want an accident", story)
		}
	}
}

func TestMaintenanceExplainsOnlyWhatIsDrained(t *testing.T) {
	for _, c := range []struct {
		story, remedy string
		voter         bool
		problems      int
	}{
		{"drain", "no source needs it", false, 0},
		{"drain", "keep the other voters up", true, 1},
		{"pin drain", "Start it", false, 1},
		{"database drain", "unavailable meanwhile. When it is back", false, 1},
		{"owner drain", "Start it", false, 1},
		{"member drain", "Start it", false, 1},
		{"queue drain", "Start it", false, 2},
		{"map drain", "Start it", false, 2},
		{"map group drain move", "Start it", false, 2},
		{"drain undo", "Start it", false, 2},
	} {
		s := newSite(t, 0)
		for step := range strings.FieldsSeq(c.story) {
			s.change(step)
		}

		n, _ := s.View().Node("n1")
		status := &wire.Status{Driver: "process", Leader: "n2", Members: []wire.Member{{Name: "n1", Draining: n.Draining, Voter: c.voter}}}
		got := ExplainMaintenance(s.View(), status, findings.OfStatus(status, []string{"cluster c1: its node is down"}))
		if len(findings.Degraded(got)) != c.problems || !strings.Contains(got[1].Remedy, c.remedy) {
			t.Errorf("%s: got %+v, want %d problems and the remedy %q", c.story, got, c.problems, c.remedy)
		}
	}
}

func TestDrainStaysCompleteWhileNodeIsOff(t *testing.T) {
	for story, want := range map[string]int{"map drain move": 0, "map group drain move": 1} {
		s := newSite(t, 0)
		for step := range strings.FieldsSeq(story) {
			s.change(step)
		}

		s.dead["n1"] = true
		if got := s.mover.Planner.DrainStatus(t.Context(), s.View(), "n1"); len(got.Staying) != want {
			t.Errorf("%s: got %+v, want %d that stay", story, got, want)
		}
	}
}

func TestDrainWaitsForSlowClusterWithoutSources(t *testing.T) {
	s := newSite(t, 0)
	s.change("drain")

	if got := s.mover.Planner.DrainStatus(t.Context(), s.View(), "n1"); len(got.Pending) != 1 {
		t.Errorf("got %+v, want the cluster as pending", got)
	}
}

func TestMaintenanceKeepsOtherProblems(t *testing.T) {
	s := newSite(t, 0)
	s.change("drain")
	s.do(state.DrainNode{Name: "n2", Draining: true})
	status := &wire.Status{Driver: "process", Members: []wire.Member{{Name: "n1", Draining: true}, {Name: "n2", Draining: true, Alive: true}}}

	for _, f := range ExplainMaintenance(s.View(), status, []wire.Finding{
		{Grade: wire.GradeWrong, Check: findings.Frames, Cluster: "c1", What: "a loss before the drain"},
		{Grade: wire.GradeWrong, Check: findings.FrameDBs, Cluster: "c2", What: "a failure on a drained node that is up"},
		{Grade: wire.GradeWrong, Check: findings.FrameDBs, Storage: "archive", What: "a failure of a database"},
	}) {
		if f.Notice {
			t.Errorf("got a notice for %s, want a problem", f.What)
		}
	}
}

func TestLostEphemeralAgentIsANoticeUnlessItIsNeeded(t *testing.T) {
	for _, c := range []struct {
		story  string
		member wire.Member
		want   bool
	}{
		{"", wire.Member{Name: "spot", Ephemeral: true}, true},
		{"", wire.Member{Name: "spot"}, false},
		{"", wire.Member{Name: "spot", Ephemeral: true, Voter: true}, false},
		{"map", wire.Member{Name: "n1", Ephemeral: true}, false},
		{"database drain", wire.Member{Name: "n1", Ephemeral: true}, false},
	} {
		s := newSite(t, 0)
		for step := range strings.FieldsSeq(c.story) {
			s.change(step)
		}

		status := &wire.Status{Driver: "process", Leader: "n2", Members: []wire.Member{c.member}}
		got := ExplainMaintenance(s.View(), status, findings.OfStatus(status, nil))
		if len(got) != 1 || got[0].Notice != c.want {
			t.Errorf("after %q with %+v: got %+v, want one finding with Notice %t", c.story, c.member, got, c.want)
		}
	}
}
