package state_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/framedb/framedb/raftstore/state"
)

// formerClustersIn lists the handovers that are no reports, as "group@cluster".
func formerClustersIn(v *state.View) string {
	var all []string
	for _, g := range v.Groups() {
		for _, h := range v.Handovers(g.Name) {
			if h.Cluster != "" {
				all = append(all, fmt.Sprintf("%s@%s", g.Name, h.Cluster))
			}
		}
	}
	return strings.Join(all, " ")
}

func TestStageReadersFollowTheStage(t *testing.T) {
	type steps = []state.Command
	var (
		fleet    = state.RecordFeatureLevel{Level: state.FleetLevel}
		onA, onB = grouped("cam", "a1"), grouped("cam", "b1")
		offA     = state.RemoveMapping{Source: "cam", NodeTag: "a"}
		move     = state.ReassignSource{Source: "cam", NodeTag: "a", Cluster: "a2"}
		d, e, g  = stage("d", "cam"), stage("e", "d.*"), joinFrom("a", "", "e.*")
		dOnA     = state.JoinGroup{Name: "d", Sources: []string{"cam"}, NodeTag: "a", Forward: true}
		dOnB     = state.JoinGroup{Name: "d", Sources: []string{"cam"}, NodeTag: "b", Forward: true}
	)
	const allOnB, allLeftA = "d.cam<cam@b1 e.cam<d.cam@b1", "d@a1 e@a1 g@a1"

	for name, c := range map[string]struct {
		steps             steps
		stages, handovers string
	}{
		"a move to another tag":      {steps{fleet, onA, d, e, g, offA, onB}, allOnB, allLeftA},
		"the new copy comes first":   {steps{fleet, onA, d, e, g, onB, offA}, allOnB, allLeftA},
		"format 4 keeps its rules":   {steps{onA, d, e, g, offA, onB}, "d.cam<cam@a1 d.cam<cam@b1 e.cam<d.cam@a1", "d@a1"},
		"format 4 inherits nothing":  {steps{onA, d, move, g, e}, "d.cam<cam@a2 e.cam<d.cam@a2", "d@a1"},
		"format 5 begins afterwards": {steps{onA, d, e, g, offA, onB, fleet}, allOnB, allLeftA},
		"the readers join late":      {steps{fleet, onA, d, offA, onB, e, g}, allOnB, allLeftA},
		"the last one joins first":   {steps{fleet, onA, d, move, g, e}, "d.cam<cam@a2 e.cam<d.cam@a2", allLeftA},
		"a reader of one tag":        {steps{fleet, onA, d, e, offA, onB, joinFrom("", "b", "e.*")}, allOnB, "d@a1 e@a1"},
		"a stage on each tag":        {steps{fleet, onA, dOnA, dOnB, e, g, offA, onB}, allOnB, allLeftA},
		"a stage has read both":      {steps{fleet, onA, onB, dOnA, dOnB, offA, e, g}, allOnB, "d@a1"},
		"the former cluster goes":    {steps{fleet, onA, d, e, g, offA, onB, state.RemoveCluster{Name: "a1"}}, allOnB, ""},
		"the new cluster goes":       {steps{fleet, onA, d, e, g, offA, onB, state.RemoveCluster{Name: "b1"}}, "d.cam<cam@a1 e.cam<d.cam@a1", "d@a1"},
	} {
		l := groupLog(t)
		l.all(t, c.steps...)

		if got := stagesIn(l.View()); got != c.stages {
			t.Errorf("%s: got the stages %q, want %q", name, got, c.stages)
		}
		if got := formerClustersIn(l.View()); got != c.handovers {
			t.Errorf("%s: got the handovers %q, want %q", name, got, c.handovers)
		}
	}
}
