package placement

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

func TestSilenceIsADeathAfter12Or60Seconds(t *testing.T) {
	// Each letter is the probe of one second: the agent answers, only Redis does, or nothing does.
	for probes, want := range map[string]bool{
		strings.Repeat("-", 12):                                 false,
		strings.Repeat("-", 13):                                 true,
		strings.Repeat("r", 60):                                 false,
		strings.Repeat("r", 61):                                 true,
		strings.Repeat("r", 20) + strings.Repeat("-", 12):       false,
		strings.Repeat("r", 20) + strings.Repeat("-", 13):       true,
		strings.Repeat("-", 10) + "r" + strings.Repeat("-", 10): false,
		strings.Repeat("r", 50) + "a" + strings.Repeat("r", 50): false,
	} {
		var s silence
		now := time.Unix(0, 0)
		for _, probe := range probes {
			now = now.Add(time.Second)
			s = s.after(now, probe == 'a', probe != '-')
		}

		if got := s.isDeath(now); got != want {
			t.Errorf("%s: got %t, want %t", probes, got, want)
		}
	}
}

func TestDeathSpreadsOnlyWhatMayMove(t *testing.T) {
	s := newSite(t, 0)
	s.addCameras("c1", 11)
	s.setCamera("c1-0", "n1")
	s.do(state.CreateMapping{Source: "fixed", NodeTag: "site", Cluster: "c1"})
	s.addCluster("wide", "n1", wire.ClusterSpec{Replicas: 3, Quorum: 2, AcrossNodes: true})
	s.addCameras("wide", 1)

	s.dead["n1"] = true
	s.roundAt(0, "[12 0 0 1]")
	s.roundAt(11, "[12 0 0 1]")
	s.roundAt(12, "[2 5 5 1]")

	s.dead["n1"] = false
	s.roundAt(100, "[2 5 5 1]")
	if got := s.mover.Findings(); len(got) != 1 || !got[0].Notice || got[0].Sources != 2 {
		t.Errorf("got %+v, want a notice that two cameras could return", got)
	}
}

func TestDeathWaitsInANewTermAndInAMinority(t *testing.T) {
	s := newSite(t, 0)
	s.addCameras("c1", 2)
	s.dead["n1"] = true
	s.roundAt(0, "[2 0 0]")

	s.term++
	s.roundAt(12, "[2 0 0]")

	s.minority = true
	s.roundAt(100, "[2 0 0]")

	s.minority = false
	s.dead["n2"] = true
	s.roundAt(101, "[0 0 2]")
}

func TestDeathAvoidsASilentNodeThatGossipStillTrusts(t *testing.T) {
	s := newSite(t, 0)
	s.addCameras("c1", 2)
	allAlive := s.members()
	s.mover.Planner.members = func() []wire.Member { return allAlive }

	s.dead["n1"] = true
	s.roundAt(0, "[2 0 0]")

	s.dead["n2"] = true
	s.roundAt(12, "[0 0 2]")
}

func TestDeathIsReportedOnceToEachGroup(t *testing.T) {
	s := newSite(t, 0)
	s.addCameras("c1", 1)
	s.do(state.JoinGroup{Name: "stage", Sources: []string{"c1-*"}, KeepLast: 1, Forward: true})
	s.do(state.JoinGroup{Name: "reader", Sources: []string{"stage.*"}, KeepLast: 1})

	s.dead["n1"] = true
	s.roundAt(0, "[2 0 0]")
	s.roundAt(12, "[0 2 0]")
	death := s.View().Index()
	s.do(state.RemoveCluster{Name: "c1"})

	for _, group := range []wire.GroupName{"stage", "reader"} {
		if got := s.View().Handovers(group); len(got) != 1 || !got[0].Restarted || got[0].Index != death {
			t.Errorf("%s: got %d reports, want only that of the death", group, len(got))
		}
	}
}

func TestDrainMovesAFewCamerasAtATime(t *testing.T) {
	s := newSite(t, 0)
	s.addCameras("c1", 10)
	s.do(state.DrainNode{Name: "n1", Draining: true})
	s.roundAt(0, "[6 2 2]")
	s.roundAt(1, "[2 4 4]")

	s.do(state.DrainNode{Name: "n1"})
	s.roundAt(2, "[2 4 4]")
}

func TestDrainPassesRefusedCamerasAndReportsThem(t *testing.T) {
	s := newSite(t, 0)
	s.addCameras("c1", 6)
	refusal := errors.New("other settings")
	s.refusals = map[wire.SourceID]error{"c1-2": refusal, "c1-3": refusal, "c1-4": refusal, "c1-5": refusal}
	s.do(state.DrainNode{Name: "n1", Draining: true})

	s.roundAt(0, "[6 0 0]")
	if got := s.roundAt(1, "[4 1 1]"); len(got) != 1 || !strings.Contains(got[0].What, "other settings") {
		t.Errorf("got %+v, want the refusal", got)
	}
}

func TestFindingsNameTheNodesThatGetNoSources(t *testing.T) {
	s := newSite(t, 0)
	s.addCameras("c1", 1)
	for _, name := range []wire.NodeName{"n4", "n5", "n6"} {
		s.do(state.RegisterNode{Node: wire.Node{Name: name, Tags: []wire.NodeTag{"site"}}})
	}
	if got := s.mover.Findings(); len(got) > 0 {
		t.Errorf("got %+v, want nothing while no cluster belongs to a node", got)
	}

	s.addCluster("cameras-n4", "n4", wire.ClusterSpec{Replicas: 1, Quorum: 1, Node: "n4", TLS: true})
	s.do(state.DrainNode{Name: "n4", Draining: true})
	s.dead["n6"] = true

	var got []string
	for _, f := range s.mover.Findings() {
		got = append(got, string(f.Node)+": "+f.Command)
	}
	want := []string{"n4: framedb node drain n4 --undo", "n5: framedb cluster create cameras --node-tag site --each-node --tls"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestMoveIsRefusedIfTheMappingHasChanged(t *testing.T) {
	s := newSite(t, 0)
	s.addCameras("c1", 1)
	l := s.mover.Planner.fleet(s.View()).layout("site", nil)
	moves, _ := l.vacate(l[0])

	s.do(state.SetPlaced{Source: "c1-0", NodeTag: "site"})
	if err := s.mover.move(t.Context(), departure{move: moves[0]}); !errors.Is(err, wire.ErrConflict) {
		t.Errorf("got %v, want a conflict", err)
	}
	if s.View().HasPlaced("c1") {
		t.Error("c1 still counts as having a placed mapping")
	}
}
