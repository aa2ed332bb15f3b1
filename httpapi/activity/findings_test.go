package activity

import (
	"encoding/json"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/recording"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/persistent/recorded"
	"github.com/framedb/framedb/raftstore/state"
)

func TestStuckConsumerIsReportedOnce(t *testing.T) {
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

func TestAbandonedGroupIsReported(t *testing.T) {
	now := time.Now()
	a := Sample{ends: []groupstore.GroupEnd{{Group: "g"}}, groups: map[wire.GroupName]groupstore.GroupState{
		"g": {Sources: []groupstore.GroupSource{{Source: "cam", Waiting: 1, Oldest: now.Add(-behindAfter)}}},
	}}
	if got := a.groupFindings("c", now); len(got) != 1 || got[0].Notice || got[0].What != "group g has no consumer, and frames of source cam wait for it" {
		t.Errorf("%+v", got)
	}
}

func TestFindingsDoNotAgeWithTheirSample(t *testing.T) {
	sampled := time.Now().Add(-time.Minute)
	for waited, want := range map[time.Duration]int{time.Second: 0, behindAfter: 1} {
		a := Sample{at: sampled, ends: []groupstore.GroupEnd{{Group: "g"}}, groups: map[wire.GroupName]groupstore.GroupState{
			"g": {Sources: []groupstore.GroupSource{{Source: "cam", Waiting: 1, Oldest: sampled.Add(-waited)}}},
		}}
		if got := a.Findings(state.New().View(), &wire.Cluster{Name: "c"}, nil); len(got) != want {
			t.Errorf("a frame that had waited for %v: got %+v, want %d findings", waited, got, want)
		}
	}
}

func TestRecordingThatLagsGetsItsOwnRemedy(t *testing.T) {
	now, name := time.Now(), recorded.Group("cam")
	a := Sample{ends: []groupstore.GroupEnd{{Group: name}}, groups: map[wire.GroupName]groupstore.GroupState{
		name: {Sources: []groupstore.GroupSource{{Source: "cam", Waiting: 1, Oldest: now.Add(-behindAfter)}}},
	}}
	if got := a.groupFindings("c", now); len(got) != 1 || got[0].Command != "framedb doctor" {
		t.Errorf("%+v", got)
	}
}

func TestUnreachableFindingRequiresReadyCluster(t *testing.T) {
	a := Sample{Err: errors.New("connection refused")}
	for phase, want := range map[wire.Phase]int{wire.PhaseCreating: 0, wire.PhaseReady: 1, wire.PhaseRemoving: 0} {
		if got := a.Findings(nil, &wire.Cluster{Status: wire.ClusterStatus{Phase: phase}}, nil); len(got) != want {
			t.Errorf("%s: %+v", phase, got)
		}
	}
}

func TestMemoryAdviceEndsItsFinding(t *testing.T) {
	v, cluster := state.New().View(), &wire.Cluster{Name: "c"}
	for _, a := range []Sample{{Used: 29 << 20, Limit: 32 << 20}, {Used: 52 << 20, Limit: 32 << 20}, {Used: 1 << 20, Limit: 1 << 20}} {
		advice := a.Findings(v, cluster, nil)[0].Command
		if _, err := fmt.Sscanf(advice, "framedb cluster update c --max-memory %dMiB", &a.Limit); err != nil {
			t.Fatal(err)
		}

		a.Limit <<= 20
		if got := a.Findings(v, cluster, nil); len(got) != 0 {
			t.Errorf("after %s: got %+v, want nothing", advice, got)
		}
	}
}

func TestMissedFramesAreReportedForTenMinutes(t *testing.T) {
	now := time.Now()
	recent, old := now.Add(-missedWindow+time.Second), now.Add(-missedWindow)
	for _, c := range []struct {
		keep    int
		sources []groupstore.GroupSource
		want    string
		notice  bool
	}{
		{1, []groupstore.GroupSource{{Source: "a", Failed: 1, Skipped: old}, {Source: "b", Dropped: 9, Reported: recent}, {Source: "c"}}, "", false},
		{1, []groupstore.GroupSource{{Source: "a", Failed: 1, Skipped: recent}, {Source: "b", Lost: 2, WithoutSize: 3, Skipped: now}},
			"group g has skipped frames of source a and 1 other in the last 10 min (so far: 1 failed, 2 lost, 3 without the size)", false},
		{5, []groupstore.GroupSource{{Source: "a", Dropped: 9, Reported: recent}, {Source: "b", Dropped: 1, Reported: old}},
			"group g has dropped frames of source a in the last 10 min (so far: 9)", true},
	} {
		got := missedFrames("c", "g", groupstore.GroupState{KeepLast: c.keep, Sources: c.sources}, now)
		if c.want == "" && len(got) > 0 || c.want != "" && (len(got) != 1 || got[0].What != c.want || got[0].Notice != c.notice) {
			t.Errorf("got %+v, want %q", got, c.want)
		}
	}
}

func TestDropsOfARecordingAreLeftToItsRecorder(t *testing.T) {
	now := time.Now()
	g := groupstore.GroupState{KeepLast: recording.KeepLast, Sources: []groupstore.GroupSource{{Source: "a", Dropped: 9, Reported: now}}}
	for name, want := range map[wire.GroupName]int{recorded.Group("a"): 0, "recording-all": 1} {
		if got := missedFrames("c", name, g, now); len(got) != want {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

func TestSilentSourceDetectionIgnoresCaptureTime(t *testing.T) {
	now := time.Now()
	s := state.New()
	for i, cmd := range []state.Command{
		state.RegisterNode{Node: wire.Node{Name: "n", Tags: []wire.NodeTag{"t"}}},
		state.CreateClusters{Names: []wire.ClusterName{"c"}, Spec: wire.ClusterSpec{NodeTag: "t", Replicas: 1, Quorum: 1}},
		state.CreateMapping{Source: "cam", NodeTag: "t", Cluster: "c"},
	} {
		text, _ := state.Encode(cmd, "", now)
		if res := s.Apply(uint64(i+1), text); res.Err != nil {
			t.Fatal(res.Err)
		}
	}
	f, _ := parseEntry(fmt.Sprintf("%d 0 0 5000 cam?0?0__1 8x8  ", now.UnixMicro())) // a camera without a clock
	a := Sample{Sources: map[wire.SourceID]Frame{"cam": f}}
	if early, late := a.silentSources(s.View(), "c", nil, now), a.silentSources(s.View(), "c", nil, now.Add(time.Minute)); len(early) != 0 || len(late) != 1 {
		t.Errorf("got %+v, and a minute later %+v", early, late)
	}

	onlyRecorded := wire.IngestionSpec{Camera: &wire.IngestCamera{URL: "rtsp://127.0.0.1:9"}, Record: &wire.IngestRecord{Instance: "disk", Only: true}}
	for i, cmd := range []state.Command{state.CreateStorage{ID: "disk", Spec: wire.StorageSpec{NodeTag: "t"}}, state.PutIngestion{Source: "cam", Spec: onlyRecorded}} {
		text, _ := state.Encode(cmd, "", now)
		s.Apply(uint64(i+10), text)
	}
	if got := a.silentSources(s.View(), "c", map[wire.NodeName]bool{"n": true}, now.Add(time.Minute)); len(got) != 0 {
		t.Errorf("got %+v, want nothing for a camera that is only recorded", got)
	}
}

func TestStageThatForwardsNothingIsWellWhileItRuns(t *testing.T) {
	store, now := state.New(), time.Now()
	for i, cmd := range []state.Command{
		state.RegisterNode{Node: wire.Node{Name: "n", Tags: []wire.NodeTag{"t"}}},
		state.CreateClusters{Names: []wire.ClusterName{"c"}, Spec: wire.ClusterSpec{NodeTag: "t", Replicas: 1, Quorum: 1}},
		state.CreateMapping{Source: "cam", NodeTag: "t", Cluster: "c", Metadata: []byte(`{"groups":true}`)},
		state.JoinGroup{Name: "d", Sources: []string{"cam"}, Forward: true},
	} {
		text, err := state.Encode(cmd, "", now)
		if res := store.Apply(uint64(i+1), text); err != nil || res.Err != nil {
			t.Fatal(err, res.Err)
		}
	}

	a := Sample{Sources: map[wire.SourceID]Frame{"cam": {Stored: now}, "d.cam": {Stored: now.Add(-time.Minute)}}}
	const want = "the stage d has no consumer, and has forwarded nothing to d.cam for 60 s"
	if got := a.silentSources(store.View(), "c", nil, now); len(got) != 1 || got[0].What != want {
		t.Errorf("got %+v, want %q", got, want)
	}

	a.groups = map[wire.GroupName]groupstore.GroupState{"d": {Consumers: map[string]json.RawMessage{"x": nil}}}
	if got := a.silentSources(store.View(), "c", nil, now); len(got) > 0 {
		t.Errorf("got %+v, want no finding", got)
	}
}
