package placement

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/raftstore/state"
)

func TestDarkCameraLeavesWhateverPartHasFailed(t *testing.T) {
	for _, c := range []struct {
		part      breakage
		named     string
		restarted bool
	}{
		{hungRedis, "Redis", true},
		{redisPort, "Redis", true},
		{leadersRedis, "Redis's port", true},
		{closedSentinel, "Sentinel", true},
		{refusing, "not stored", false},
		{closedRaft, "Raft port", true},
		{fullDisk, "disk is full", false},
		{frozenDisk, "disk hangs", false},
		{noRoute, "unreachable", false},
		{noFFmpeg, "ffmpeg", false},
	} {
		t.Run(string(c.part), func(t *testing.T) {
			p := newPlant(t, 3)
			p.breakPart(c.part, "n2")
			p.run(15)
			p.wantAt("c2-0", "n2", 0) // a short failure moves nothing

			t.Logf("it delivers again after %d s", 15+p.awaitPicture("c2-0", 50))
			p.wantFinding("n2", c.named)
			if got := p.View().MappingsOf("c2-0")[0].RestartIndex != 0; got != c.restarted {
				t.Errorf("got restarted %t, want %t", got, c.restarted)
			}

			p.run(100)
			if got := fmt.Sprint(p.moves); got != "map[c2-0:1]" {
				t.Errorf("got the moves %s, want one of c2-0", got)
			}
		})
	}
}

// No probe shows the first fault, and it leaves its node the emptiest.
func TestDarkCameraAvoidsANodeThatHasFailedAnother(t *testing.T) {
	for part, apart := range map[breakage]int{noFFmpeg: 60, refusing: 0} {
		t.Run(string(part), func(t *testing.T) {
			p := newPlant(t, 3)
			p.breakPart(part, "n1")
			p.run(apart)

			p.breakPart(hungRedis, "n2")
			t.Logf("it delivers again after %d s", p.awaitPicture("c2-0", 100))
			p.wantAt("c2-0", "n3", 1)
		})
	}
}

func TestDarkCameraStaysIfNoNodeDoesBetter(t *testing.T) {
	for _, part := range []breakage{hungRedis, redisPort, closedSentinel, fullDisk, frozenDisk, noRoute, noFFmpeg, wrongLogin} {
		t.Run(string(part), func(t *testing.T) {
			p := newPlant(t, 3)
			p.breakPart(part, "n1", "n2", "n3")
			p.run(150)
			p.breakPart("", "n1", "n2", "n3")
			p.run(30)

			if len(p.moves) > 0 {
				t.Errorf("got the moves %v, want none", p.moves)
			}
		})
	}
}

func TestLocalCameraLeavesOnlyAnAPIPortThatIsItsNodesFault(t *testing.T) {
	for name, c := range map[string]struct {
		part  breakage
		nodes []wire.NodeName
		want  string
	}{
		"one port":        {closedAPI, []wire.NodeName{"n2"}, "map[c2-0:1]"},
		"two ports":       {closedAPI, []wire.NodeName{"n1", "n2"}, "map[c1-0:1 c2-0:1]"},
		"no local camera": {closedAPI, []wire.NodeName{"n3"}, "map[]"},
		"all ports":       {closedAPI, []wire.NodeName{"n1", "n2", "n3"}, "map[]"},
		"the caller's":    {noCalls, []wire.NodeName{"n2"}, "map[]"},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPlant(t, 3)
			for _, source := range []wire.SourceID{"c1-0", "c2-0"} {
				p.do(state.UpdateMetadata{Source: source, NodeTag: "site", Metadata: []byte(`{"groups":true,"local_source":true}`)})
			}

			p.breakPart(c.part, c.nodes...)
			for _, seconds := range []int{30, 200} {
				p.run(seconds)
				if got := fmt.Sprint(p.moves); got != c.want {
					t.Fatalf("at %d s: got the moves %s, want %s", p.second, got, c.want)
				}
			}
			if len(p.moves) > 0 {
				p.wantFinding("n2", "API port")
			}

			p.breakPart("", c.nodes...)
			p.run(5)
			if got := p.mover.verdict.Load().Unwell; len(got) > 0 {
				t.Errorf("got the closed clusters %v after the repair, want none", got)
			}
		})
	}
}

func TestDarkCameraMovesFewTimesIfEveryClusterRefusesItsFrames(t *testing.T) {
	p := newPlant(t, 6)
	p.breakPart(refusing, "n1", "n2", "n3", "n4", "n5", "n6")
	p.run(300)

	for source, got := range p.moves {
		if got > maxRescues {
			t.Errorf("%s has moved %d times, want at most %d", source, got, maxRescues)
		}
	}
}

func TestDarkCameraWithARefusedLoginIsNotTriedElsewhere(t *testing.T) {
	p := newPlant(t, 3)
	p.breakPart(wrongLogin, "n2")
	for range 60 {
		p.run(1)
		if len(p.mover.trials) > 0 {
			t.Fatalf("got the trials %v, want none", p.mover.trials)
		}
	}
}

func TestCameraThatIsDarkEverywhereStaysOnAHungDisk(t *testing.T) {
	p := newPlant(t, 3)
	p.dark["c2-0"] = true
	p.breakPart(frozenDisk, "n2")
	p.run(100)
	p.wantAt("c2-0", "n2", 0)
}

// The disks are slow in turns, so that some node always looks well.
func TestRecordedCameraMovesFewTimesIfEveryDiskIsSlow(t *testing.T) {
	p := newPlant(t, 3)
	for _, node := range []wire.NodeName{"n1", "n2", "n3"} {
		p.breakPart(slowDisk, node)
		p.run(slowWrite / 3)
	}

	p.run(600)
	for source, moves := range p.moves {
		if moves > maxRescues {
			t.Errorf("got %d moves of %s, want at most %d", moves, source, maxRescues)
		}
	}
}

func TestUnrecordedCameraStaysOnAHungDisk(t *testing.T) {
	p := newPlant(t, 3)
	p.do(state.PutIngestion{Source: "c2-0", Spec: wire.IngestionSpec{Camera: &wire.IngestCamera{URL: "rtsp://127.0.0.1:9/main"}}})
	p.breakPart(frozenDisk, "n2")
	p.run(100)
	p.wantAt("c2-0", "n2", 0)
}

func TestDarkCameraWaitsForItsStop(t *testing.T) {
	p := newPlant(t, 3)
	p.breakPart(deafToStops, "n2")
	p.run(100)

	p.wantAt("c2-0", "n2", 0)
	p.wantFinding("n2", "cannot move")
}

func TestNodeThatGivesNoReportKeepsItsCamera(t *testing.T) {
	p := newPlant(t, 3)
	p.breakPart(hungReport, "n2")
	p.run(100)

	p.wantAt("c2-0", "n2", 0)
}

func TestLeaderThatReachesNoOtherRedisMovesNothing(t *testing.T) {
	p := newPlant(t, 3)
	p.breakPart(redisPort, "n2", "n3")
	p.run(100)

	if len(p.moves) > 0 {
		t.Errorf("got the moves %v, want none", p.moves)
	}
}

func TestMoveWithoutAPictureGoesToAnotherNode(t *testing.T) {
	p := newPlant(t, 3)
	p.breakPart(noRoute, "n2")
	p.dark["c2-0"] = true

	p.do(state.DrainNode{Name: "n1", Draining: true})
	p.run(1)
	p.wantAt("c1-0", "n2", 1)

	t.Logf("it delivers again after %d s", p.awaitPicture("c1-0", 35))
	p.wantAt("c1-0", "n3", 2)
}

func TestMoveWithoutAPictureIsUndoneAndHoldsTheDrain(t *testing.T) {
	t.Run("one leader", func(t *testing.T) { testUndoneDrain(t, false) })
	t.Run("the leader is drained", func(t *testing.T) { testUndoneDrain(t, true) })
}

func testUndoneDrain(t *testing.T, leaderChanges bool) {
	p := newPlant(t, 3)
	p.do(state.DeleteIngestion{Source: "c2-0"})
	p.do(state.DeleteIngestion{Source: "c3-0"})
	clear(p.nodes["n2"].cameras)
	clear(p.nodes["n3"].cameras)
	p.breakPart(noRoute, "n2", "n3")
	listed := func(items []wire.DrainItem, words string) bool {
		return slices.ContainsFunc(items, func(item wire.DrainItem) bool { return item.Source == "c1-0" && strings.Contains(item.Reason, words) })
	}
	drain := func() wire.DrainStatus { return p.planner().DrainStatus(t.Context(), p.View(), "n1") }

	p.do(state.DrainNode{Name: "n1", Draining: true})
	for p.moves["c1-0"] < 2 && p.second < 100 {
		p.run(1)
		if leaderChanges && p.term == 0 {
			p.term++
			p.mover.verdict.Store(nil)
		}
		if got := drain(); len(got.Pending) == 0 {
			t.Fatalf("at %d s: got %+v, want the drain to wait for the camera", p.second, got)
		}
	}
	p.awaitPicture("c1-0", int(10+35-p.second))

	p.run(700)
	p.wantAt("c1-0", "n1", 2)
	p.wantFinding("n1", "no other node gets a picture")
	if got := drain(); !listed(got.Staying, "no other node gets a picture") {
		t.Fatalf("got %+v, want the camera to stay", got)
	}

	p.breakPart("", "n3")
	p.run(20)
	p.wantAt("c1-0", "n3", 3)
	if got := drain(); listed(got.Pending, "") || listed(got.Staying, "") {
		t.Errorf("got %+v, want the drain to be done with the camera", got)
	}
}

func TestCameraThatAUserMovesStopsFirstIfTheMoveCanSucceed(t *testing.T) {
	p := newPlant(t, 3)
	p.addCluster("beside", "n2", wire.ClusterSpec{Replicas: 1, Quorum: 1})

	for _, c := range []struct {
		to       wire.ClusterName
		noLeader error
		stops    bool
	}{
		{to: "c2"},
		{to: "beside"},
		{to: "unknown"},
		{to: "c3", noLeader: wire.ErrNoLeader},
		{to: "c3", stops: true},
	} {
		p.noLeader = c.noLeader
		p.planner().StopCamera(t.Context(), "c2-0", "site", c.to)
		if got := p.nodes["n2"].cameras["c2-0"] == nil; got != c.stops {
			t.Errorf("%+v: got stopped %t", c, got)
		}
	}
}

func TestCameraThatAUserMovesStopsOnANodeWithAFullDisk(t *testing.T) {
	p := newPlant(t, 3)
	p.breakPart(fullDisk, "n2")
	p.do(state.ReassignSource{Source: "c2-0", NodeTag: "site", Cluster: "c3"})

	p.mover.round(t.Context(), time.Unix(p.second, 0))
	p.awaitPicture("c2-0", 10)
}

func TestUnwellNodeGetsNoSources(t *testing.T) {
	for _, part := range []breakage{hungRedis, closedSentinel, closedRaft, fullDisk, frozenDisk} {
		t.Run(string(part), func(t *testing.T) {
			p := newPlant(t, 3)
			p.breakPart(part, "n1")
			p.run(60)
			p.wantFinding("n1", "gets no sources")

			// Without the notice about the move, only the node's health keeps a balance from being advised.
			p.mover.left = nil
			p.do(state.ReassignSource{Source: "c1-0", NodeTag: "site", Cluster: "c2"})
			p.run(1)
			if list := p.mover.Findings(); slices.ContainsFunc(list, func(f wire.Finding) bool { return strings.Contains(f.What, "uneven") }) {
				t.Errorf("got %+v, want no advice to balance", list)
			}

			mapping := state.CreateMapping{Source: "new", NodeTag: "site", Placed: true}
			if got, err := p.planner().Choose(p.View(), mapping, true); got != "c3" || err != nil {
				t.Errorf("got the cluster %q and %v, want c3", got, err)
			}
			if err := p.planner().CheckMove(p.View(), "c1-0", "site", "c1"); !errors.Is(err, wire.ErrConflict) {
				t.Errorf("got %v for a move there, want a conflict", err)
			}

			p.breakPart("", "n1")
			p.run(int(checkInterval / time.Second))
			if got, err := p.planner().Choose(p.View(), mapping, true); got != "c1" || err != nil {
				t.Errorf("got the cluster %q and %v after the repair, want c1", got, err)
			}
		})
	}
}

// Each phase repairs all nodes, and breaks a random part of one or two. The plant itself checks that no
// camera runs twice.
func TestCamerasDeliverAndComeToRestUnderRandomFaults(t *testing.T) {
	testkit.Slow(t)
	parts := []breakage{hungRedis, redisPort, closedRaft, fullDisk, noRoute, noFFmpeg}
	for seed := range uint64(4) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			random := rand.New(rand.NewPCG(seed, 0))
			p := newPlant(t, 6)
			p.dark["c6-0"] = true

			for range 3 {
				for _, i := range random.Perm(6)[:1+random.IntN(2)] {
					p.breakPart(parts[random.IntN(len(parts))], wire.NodeName(fmt.Sprint("n", i+1)))
				}
				p.run(random.IntN(5))
				p.term += uint64(random.IntN(2))
				p.run(61)

				for _, row := range p.View().Ingestions() {
					if !p.dark[row.Source] && p.litAt[row.Source] != p.second {
						node := p.nodeOf(row.Source)
						t.Fatalf("at %d s: %s is dark on %s, whose %s is broken", p.second, row.Source, node, p.nodes[node].broken)
					}
				}

				before := fmt.Sprint(p.moves)
				p.run(30)
				p.breakPart("", "n1", "n2", "n3", "n4", "n5", "n6")
				p.run(20)
				if got := fmt.Sprint(p.moves); got != before {
					t.Fatalf("got the moves %s, want them to end at %s", got, before)
				}
			}
		})
	}
}

func TestWatchGivesASlowCameraTime(t *testing.T) {
	now := time.Unix(0, 0)
	r := reading{Streaming: true, Decoded: 7} // its idle partition is gone
	w := newWatch("c1", r, now)

	for second := range 300 {
		switch second % 100 {
		case 98:
			r.Decoded++
		case 99:
			r.Stored++
		}

		now = now.Add(time.Second)
		w.observe(r, delivering, now)
		if w.gloom != delivering {
			t.Fatalf("at %d s: got gloom %d, want a camera that delivers", second, w.gloom)
		}
	}
}

func TestWatchBlamesNoNodeForDamagedVideo(t *testing.T) {
	now := time.Unix(0, 0)
	w := newWatch("c1", reading{Streaming: true}, now)
	w.observe(reading{Streaming: true, Decoded: 50, Damaged: 1}, delivering, now)

	if !w.needsTrial() {
		t.Errorf("got gloom %d, want a move only after a trial", w.gloom)
	}
}

func TestCameraUnderBackPressureStays(t *testing.T) {
	p := newPlant(t, 3)
	p.do(state.UpdateMetadata{Source: "c2-0", NodeTag: "site", Metadata: []byte(`{"back_pressure":true}`)})
	p.breakPart(refusing, "n2")
	p.run(60)

	p.wantAt("c2-0", "n2", 0)
}

func TestDarknessThatNobodySawDoesNotCount(t *testing.T) {
	p := newPlant(t, 3)
	p.breakPart(refusing, "n2")
	p.run(3)
	p.breakPart(hungReport, "n2")
	p.run(30)

	p.breakPart(fullDisk, "n2")
	p.run(5)
	p.wantAt("c2-0", "n2", 0)
}

// The leader's verdict leaves out a cluster whose owner has reported the failure.
func TestMoveOfAPlacedSourceIsRefusedIfTheClusterHasLostItsMaster(t *testing.T) {
	for phase, want := range map[wire.Phase]error{wire.PhaseDegraded: wire.ErrConflict, wire.PhaseCreating: nil} {
		p := newPlant(t, 3)
		p.breakPart(hungRedis, "n1")
		p.do(state.ReportCluster{Name: "c1", Status: wire.ClusterStatus{Phase: phase, Owner: "n1", OwnerEpoch: 1}})
		p.run(10)

		if err := p.planner().CheckMove(p.View(), "c2-0", "site", "c1"); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", phase, err, want)
		}
	}
}
