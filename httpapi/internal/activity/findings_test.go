package activity

import (
	"errors"
	"testing"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
)

func TestAStuckConsumerIsReportedOnce(t *testing.T) {
	got := stuckConsumers(wire.Group{
		Name:      "detector",
		Consumers: []wire.GroupConsumer{{ID: "a", Node: "n2", Client: "pid 7"}, {ID: "b"}},
		Sources: []wire.GroupSource{
			{Source: "cam-1", Consumer: "a", Pending: 1, PendingMS: 60_000},
			{Source: "cam-2", Consumer: "a", Pending: 1, PendingMS: 60_000},
			{Source: "cam-3", Consumer: "b", Pending: 1, PendingMS: 59_000},
		},
	})
	if len(got) != 1 || got[0].Notice || got[0].What != `consumer "pid 7" on n2 of group detector has held 1 frame of cam-1 for 60 s` {
		t.Errorf("%+v", got)
	}
}

func TestAnAbandonedGroupIsReported(t *testing.T) {
	now := time.Now()
	a := Sample{ends: []frames.GroupEnd{{Group: "g"}}, groups: map[wire.GroupName]frames.GroupState{
		"g": {Sources: []frames.GroupSource{{Source: "cam", Waiting: 1, Oldest: now.Add(-behindAfter)}}},
	}}
	if got := a.groupFindings("c", now); len(got) != 1 || got[0].Notice || got[0].What != "group g has no consumer, and frames of source cam wait for it" {
		t.Errorf("%+v", got)
	}
}

func TestOnlyARunningClusterHasToAnswer(t *testing.T) {
	a := Sample{Err: errors.New("connection refused")}
	for phase, want := range map[wire.Phase]int{wire.PhaseCreating: 0, wire.PhaseReady: 1, wire.PhaseRemoving: 0} {
		if got := a.Findings(nil, &wire.Cluster{Status: wire.ClusterStatus{Phase: phase}}, time.Now()); len(got) != want {
			t.Errorf("%s: %+v", phase, got)
		}
	}
}
