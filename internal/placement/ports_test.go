package placement

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

// The last check of n2 fails, and then nobody is left who could repeat it.
func TestPortOpensAgainWhenItsLastWitnessDies(t *testing.T) {
	p := newPlant(t, 3)
	p.breakPart(poweredOff, "n3")
	p.awaitPicture("c3-0", 30)

	p.breakPart(noCalls, "n2")
	p.run(int(checkInterval / time.Second))
	p.breakPart(poweredOff, "n2")

	p.awaitPicture("c2-0", 30)
	p.wantAt("c2-0", "n1", 1)
}

func TestPortStaysBlockedWhileItsBusyNodeMissesACheck(t *testing.T) {
	p := newPlant(t, 3)
	p.breakPart(closedSentinel, "n2")
	p.run(10)

	p.breakPart(hungReport, "n2")
	p.run(int(checkInterval / time.Second))
	if got := p.mover.verdict.Load().Unwell["c2"]; got != sentinelPort {
		t.Errorf("got the fault %q, want %q", got, sentinelPort)
	}
}

func TestPortsAreCheckedByFourNeighbors(t *testing.T) {
	ring := []wire.NodeName{"a", "b", "c", "d", "e", "f", "g"}
	if got, want := fmt.Sprint(neighbors(ring, "b")), "[a c d g]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestPortsAreNotCheckedBesideOlderAgents(t *testing.T) {
	s := newSite(t, 1)
	all := &probes{alive: map[wire.NodeName]bool{"n1": true}, running: runs{"c1": {}}}
	if got := neededPorts(s.View(), all); len(got) > 0 {
		t.Errorf("got the ports %v, want none", got)
	}
}

func TestHostChecksAnAPIPortAtItsAddress(t *testing.T) {
	v := newPlant(t, 3).View()
	host := &Host{
		View:       func() *state.View { return v },
		APIAnswers: func(_ context.Context, n *wire.Node) bool { return n.Name == "n2" },
	}

	check := []port{{Node: "n2", Part: apiPort}, {Node: "n3", Part: apiPort}, {Node: "removed", Part: apiPort}}
	got, err := ask[[]bool](t.Context(), hostNetwork{host}, "n1", request{Check: check})
	if want := "[true false false]"; fmt.Sprint(got) != want || err != nil {
		t.Errorf("got %v and %v, want %s", got, err, want)
	}
}
