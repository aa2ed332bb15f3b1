package placement

import (
	"context"
	"fmt"
	"slices"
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

func TestPortClosesNoNodeIfAllBlockItOrNobodyNeedsIt(t *testing.T) {
	for part, nodes := range map[breakage][]wire.NodeName{closedSentinel: {"n1", "n2", "n3"}, closedAPI: {"n2"}} {
		p := newPlant(t, 3)
		p.breakPart(part, nodes...)
		p.run(30)

		if got := p.mover.verdict.Load().Unwell; len(got) > 0 {
			t.Errorf("got the closed clusters %v for the %s of %v, want none", got, part, nodes)
		}
	}
}

func TestPortsAreNotCheckedInEachRound(t *testing.T) {
	p := newPlant(t, 3)
	checks := map[time.Time]bool{}
	for range 40 {
		p.run(1)
		checks[p.mover.checkedAt] = true
	}

	if got, most := len(checks), 11; got > most {
		t.Errorf("got %d checks in 40 s, want at most %d", got, most)
	}
}

func TestPortsAreCheckedByFourNeighbors(t *testing.T) {
	ring := []wire.NodeName{"a", "b", "c", "d", "e", "f", "g"}
	if got, want := fmt.Sprint(neighbors(ring, "b")), "[a c d g]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestHostReachesAPortIfOneMemberAnswersThere(t *testing.T) {
	p := newPlant(t, 3)
	p.do(state.ReportCluster{
		Name: "c2", Status: wire.ClusterStatus{Phase: wire.PhaseReady, Owner: "n2", OwnerEpoch: 1},
		Instances: []wire.Instance{{ID: "c2-redis-node-0", Cluster: "c2", Host: "down"}, {ID: "c2-redis-node-1", Cluster: "c2", Host: "up"}},
	})
	host := &Host{
		View:            p.View,
		APIAnswers:      func(_ context.Context, n *wire.Node) bool { return n.Name == "n2" },
		RedisAnswers:    func(_ context.Context, member *wire.Instance) bool { return member.Host == "up" },
		SentinelAnswers: func(context.Context, *wire.Instance) bool { return false },
	}

	for each, want := range map[port]bool{
		{"n2", "", apiPort}: true, {"n3", "", apiPort}: false, {"removed", "", apiPort}: false,
		{"n2", "c2", masterPort}: true, {"n2", "c2", sentinelPort}: false,
	} {
		got, err := ask[[]bool](t.Context(), hostNetwork{host}, "n1", request{Check: []port{each}})
		if err != nil || !slices.Equal(got, []bool{want}) {
			t.Errorf("got %v and %v for %v, want %t", got, err, each, want)
		}
	}
}
