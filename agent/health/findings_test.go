package health

import (
	"testing"
	"time"

	"github.com/framedb/framedb/agent/config"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/cluster"
)

func TestAnonymousRoleRaisesNotice(t *testing.T) {
	for role, want := range map[string]int{"admin": 1, "reader": 1, "none": 0, "": 0} {
		got := (SecurityCheck{Config: &config.Config{Listen: "[::]:5000", AnonymousRole: role}}).Findings()
		if len(got) != want || (want > 0 && !got[0].Notice) {
			t.Errorf("%q: got %+v, want %d notices", role, got, want)
		}
	}
}

func TestExpiringCertificatesAreReported(t *testing.T) {
	now := time.Now()
	for remaining, want := range map[time.Duration]wire.Grade{renewBefore: "", time.Hour: wire.GradeWarning, -time.Second: wire.GradeWrong} {
		var got wire.Grade
		for _, f := range certificateFindings("n1", now.Add(remaining), now) {
			got = f.Grade
		}
		if got != want {
			t.Errorf("%v left: %q, want %q", remaining, got, want)
		}
	}
}

func TestMissedAgentNamesItselfOnlyIfItMissesSeveral(t *testing.T) {
	servers := []wire.RaftServer{{Name: "a", Alive: true}, {Name: "b", Alive: true}, {Name: "c", Alive: true}}
	self := cluster.Member{Name: "a", Alive: true}

	for want, members := range map[wire.NodeName][]cluster.Member{
		"a": {self, {Name: "b"}, {Name: "c"}},
		"b": {self, {Name: "b"}},
		"c": {self, {Name: "b", Alive: true}, {Name: "c"}},
	} {
		if got := missedByGossip("a", members, servers); len(got) != 1 || got[0].Node != want {
			t.Errorf("got %+v, want one finding about %s", got, want)
		}
	}
}
