package placement

import (
	"errors"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

// wantBalance plans as Balance does, with the simulated Redis. omitted is empty for a complete plan.
func (p *plant) wantBalance(moves int, omitted string) {
	p.t.Helper()
	f := p.planner().fleet(p.View())

	var open []*wire.Cluster
	for _, c := range p.View().Clusters() {
		if f.isOpen(c) {
			open = append(open, c)
		}
	}

	plan := f.balance([]wire.NodeTag{"site"}, p.probeRedis(open))
	err := plan.CheckComplete()
	isNamed := errors.Is(err, wire.ErrConflict) && strings.Contains(err.Error(), omitted)
	if len(plan.Moves) != moves || isNamed != (omitted != "") {
		p.t.Fatalf("got the moves %v and %v, want %d moves and the omission %q", plan.Moves, err, moves, omitted)
	}
}

// newUnevenPlant has two cameras on n1, none on n2, and one on n3.
func newUnevenPlant(t *testing.T) *plant {
	p := newPlant(t, 3)
	p.do(state.ReassignSource{Source: "c2-0", NodeTag: "site", Cluster: "c1"})
	return p
}

func TestBalanceIsIncompleteUntilTheLeaderNoticesAReturnedNode(t *testing.T) {
	p := newPlant(t, 3)
	p.do(state.DrainNode{Name: "n2", Draining: true})
	p.run(10)
	p.wantBalance(0, "")

	p.breakPart(poweredOff, "n2")
	p.run(7)
	p.breakPart("", "n2")
	p.do(state.DrainNode{Name: "n2"})
	p.wantBalance(0, "cluster c2, because "+string(raftPort))

	p.run(1)
	p.wantBalance(1, "")
}

func TestBalanceNamesTheClusterThatItLeavesOut(t *testing.T) {
	for omitted, cause := range map[string]func(*plant){
		"c2, because its node n2 does not answer": func(p *plant) { p.dead["n2"] = true },
		"c1, because its node n1 does not answer": func(p *plant) { p.dead["n1"] = true },
		"c2, because its Redis does not answer":   func(p *plant) { p.breakPart(hungRedis, "n2") },
		"c2, because it is not ready": func(p *plant) {
			p.do(state.ReportUnattended{Item: state.Item{Cluster: "c2"}, Epoch: 1, Reason: "down"})
		},
	} {
		t.Run(omitted, func(t *testing.T) {
			p := newUnevenPlant(t)
			cause(p)
			p.wantBalance(0, omitted)
		})
	}
}

func TestBalanceIsCompleteWithoutAClusterThatHasItsShare(t *testing.T) {
	p := newUnevenPlant(t)
	p.dead["n3"] = true
	p.wantBalance(1, "")
}
