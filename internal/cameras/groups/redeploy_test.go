package groups

import (
	"crypto/rand"
	"errors"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/raftstore/state"
)

func newRedeployFixture(t *testing.T) *fixture {
	t.Parallel()
	fx := newFixture(t, "cam-1", "cam-2")
	return fx
}

func keeping(keepLast int, sources ...string) wire.Consume {
	return wire.Consume{Group: "g", Sources: sources, KeepLast: keepLast}
}

func stageOn(name wire.GroupName, sources ...string) wire.Consume {
	return wire.Consume{Group: name, Sources: sources, KeepLast: 10, Forward: true}
}

// joinWithNote connects a consumer whose only note has the words, or that has none.
func (fx *fixture) joinWithNote(in wire.Consume, words string) *Consumer {
	fx.t.Helper()
	in.Consumer = rand.Text()
	c, answer, err := fx.Open(fx.t.Context(), in)
	fx.must(err)
	fx.t.Cleanup(func() { c.Close(false) })

	if len(answer.Notes) != min(len(words), 1) || !strings.Contains(strings.Join(answer.Notes, ""), words) {
		fx.t.Fatalf("got the notes %q, want %q", answer.Notes, words)
	}
	return c
}

// wantRefusal checks that a consumer is not admitted, and that this changes nothing in the store.
func (fx *fixture) wantRefusal(in wire.Consume, waits bool, words string) {
	fx.t.Helper()
	in.Consumer = rand.Text()
	before := fx.state.View().Index()

	_, _, err := fx.Open(fx.t.Context(), in)
	if err == nil || mustWait(err) != waits || !strings.Contains(err.Error(), words) {
		fx.t.Fatalf("got %v (waits: %t), want %q (waits: %t)", err, mustWait(err), words, waits)
	}
	if fx.state.View().Index() != before {
		fx.t.Fatal("the refusal has changed the store")
	}
}

func TestRedeployKeepsFramesUpToTheNewKeepLast(t *testing.T) {
	fx := newRedeployFixture(t)
	other := fx.addCluster("c2", "t1", 1)
	other.mapSource("far", withGroups)
	fx.join(keeping(10, "cam-1", "far")).Close(false)
	fx.put("cam-1", span(1, 5)...)
	other.put("far", span(1, 5)...)

	fx.wantPassed(fx.joinWithNote(keeping(2, "cam-1"), ""), "4 dropped 3", "5")

	other.runKeeper()
	other.await("g", "the other cluster follows", func(s groupstore.GroupSource) bool { return s.Waiting == 2 })
	fx.wantPassed(fx.joinWithNote(keeping(2, "far"), ""), "4 dropped 3", "5")
}

func TestRedeployKeepsWhatIsNotNamed(t *testing.T) {
	fx := newRedeployFixture(t)
	first := keeping(10, "cam-1", "cam-2")
	fx.join(first).Close(false)
	fx.put("cam-1", 1, 2, 3)
	fx.put("cam-2", 4, 5)

	// Released clients send a keep_last of 1 that nobody has named.
	fx.want(fx.joinWithNote(keeping(1, "cam-1"), "keeps its keep_last 10"), 1, 2, 3)
	fx.want(fx.joinWithNote(keeping(0, "cam-2"), "keeps its keep_last 10"), 4, 5)
}

func TestRedeployKeepsSettingsThatOnlyRedisHas(t *testing.T) {
	fx := newRedeployFixture(t)
	fx.state.Refuse(wire.ErrNoLeader)
	fx.join(keeping(10, "cam-1")).Close(false)
	fx.put("cam-1", 1, 2, 3)
	fx.wantRefusal(keeping(2, "cam-1"), true, "until the agents have a leader")

	fx.state.Refuse(nil)
	fx.want(fx.joinWithNote(keeping(0, "cam-1"), "keeps its keep_last 10"), 1, 2, 3)
}

func TestRedeployWaitsForTheFormerConsumer(t *testing.T) {
	fx := newRedeployFixture(t)
	old := fx.join(wire.Consume{Group: "g", Sources: []string{"cam-1"}, KeepLast: 10, Spread: true, Client: "pid 7"})
	fx.put("cam-1", 1, 2)

	next := stageOn("g", "cam-*")
	fx.wantRefusal(next, true, `forward false, not true, until its consumers have stopped, such as "pid 7" on n1`)
	next.Explicit = []string{"spread", "keep_last"}
	fx.wantRefusal(next, true, "spread true, not false")
	next.KeepLast = 1
	fx.wantRefusal(next, true, "keep_last 10, not 1")

	old.Close(false)
	reader := fx.joinWithNote(wire.Consume{Group: "r", Sources: []string{"g.cam-1"}}, "waiting for the stage g to read cam-1")
	fx.wantPassed(fx.joinWithNote(next, ""), "2 dropped 1")
	fx.wantPassed(reader, "2 before 1")
}

func TestRedeployIsNotUndoneByAConsumerThatResumes(t *testing.T) {
	fx := newRedeployFixture(t)
	old := keeping(2, "cam-1")
	fx.join(old).Close(false)
	fx.join(keeping(10, "cam-1")).Close(false)
	fx.put("cam-1", 1, 2, 3)

	old.Resumed = true
	fx.want(fx.joinWithNote(old, "keeps its keep_last 10"), 1, 2, 3)
}

func TestRedeployLetsConsumersResumeThatDifferByCluster(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	fx.addCluster("c2", "t1", 1).mapSource("far", withGroups)

	fx.state.Refuse(wire.ErrNoLeader)
	consumers := []*Consumer{fx.join(keeping(10, "cam-1")), fx.join(keeping(1, "far"))}
	for _, c := range consumers {
		c.Close(true)
	}
	fx.state.Refuse(nil)

	for _, former := range consumers {
		in := former.spec
		in.Resumed = true
		c, answer, err := fx.Open(t.Context(), in)
		fx.must(err)
		defer c.Close(false)

		if answer.KeepLast != in.KeepLast {
			t.Errorf("got keep_last %d, want %d", answer.KeepLast, in.KeepLast)
		}
	}
}

func TestRedeployDoesNotEndAStage(t *testing.T) {
	fx := newRedeployFixture(t)
	fx.join(stageOn("g", "cam-1")).Close(false)

	plain := keeping(3, "cam-*")
	fx.wantRefusal(plain, false, "framedb group remove g")
	plain.Resumed = true
	fx.wantRefusal(plain, true, "has forward true")
}

func TestReaderOfAnUnmappedOriginIsRefused(t *testing.T) {
	fx := newRedeployFixture(t)
	fx.joinUntilEnd(stageOn("d", "cam-1"))

	for _, name := range []string{"d.cam-9", "cam-9", "e.d.cam-1"} {
		fx.wantRefusal(keeping(1, name), false, "has no mapping")
	}
}

// awaitParent waits until the stage e has a queue for a source.
func (fx *fixture) awaitParent(parent wire.SourceID) {
	fx.t.Helper()
	testkit.Until(fx.t, "e reads "+string(parent), testkit.Holds(func() bool {
		return fx.rdb.HExists(fx.t.Context(), groupstore.GroupsKey(parent), "e").Val()
	}))
}

func TestRerouteInsertsAStageInAnyOrder(t *testing.T) {
	testkit.Slow(t)
	for order, note := range map[string]string{
		"tracker stop start": "",
		"stop start tracker": "no source matches t.* yet",
		"tracker start stop": "the stage e reads d.cam-1 until its consumers of that source have stopped",
	} {
		t.Run(order, func(t *testing.T) {
			fx := newRedeployFixture(t)
			d := fx.joinUntilEnd(stageOn("d", "cam-1"))
			old := fx.join(stageOn("e", "d.*"))
			last := fx.joinUntilEnd(recorder("e.*"))
			fx.put("cam-1", 1, 2)
			fx.wantPassed(d, "1", "2")
			fx.wantPassed(old, "1")

			var tracker, e *Consumer
			steps := map[string]func(){
				"tracker": func() { tracker = fx.joinUntilEnd(stageOn("t", "d.*")) },
				"stop":    func() { old.Close(false) },
				"start":   func() { e = fx.joinWithNote(stageOn("e", "t.*"), note) },
			}
			for name := range strings.FieldsSeq(order) {
				steps[name]()
			}
			fx.awaitParent("t.cam-1")

			fx.put("cam-1", 3)
			fx.wantPassed(d, "3")
			fx.wantPassed(tracker, "3")
			fx.wantPassed(e, "3 restarted")
			fx.wantPassed(last, "1", "3 restarted")

			reconcile := fx.newReconciler()
			testkit.Until(t, "the former queue ends", testkit.Holds(func() bool {
				reconcile()
				return fx.rdb.Exists(t.Context(), groupstore.WaitingKey("e", "d.cam-1")).Val() == 0
			}))
		})
	}
}

func TestRerouteTakesOutAStageThatWasRemoved(t *testing.T) {
	fx := newRedeployFixture(t)
	fx.join(stageOn("t", "cam-1")).Close(false)
	fx.join(stageOn("e", "t.*")).Close(false)
	fx.do(state.RemoveGroup{Name: "t"})

	e := fx.joinWithNote(stageOn("e", "cam-1"), "")
	fx.put("cam-1", 1)
	fx.wantPassed(e, "1 restarted")
}

func TestRerouteOfAPermanentStageSparesItsProgram(t *testing.T) {
	fx := newRedeployFixture(t)
	fx.joinUntilEnd(stageOn("t", "cam-1"))
	fx.request(state.CreateGroup{CreateGroup: wire.CreateGroup{Name: "e", Sources: []string{"cam-1"}, KeepLast: 10, Forward: true}})
	old := fx.joinUntilEnd(stageOn("e", "cam-1"))
	fx.put("cam-1", 1)
	_, ids := fx.take(old, 1)

	fx.request(state.UpdateGroup{Name: "e", UpdateGroup: wire.UpdateGroup{Sources: []string{"t.*"}}})
	testkit.Until(t, "the frame is finished", func() error {
		err := old.forwardIfRouted(t.Context(), &wire.Forward{ID: ids[0]}, nil)
		if err != nil && !errors.Is(err, wire.ErrUnavailable) {
			t.Fatalf("got %v, want no error that ends the program", err)
		}
		return err
	})
}

func TestRerouteSparesAPermanentRoute(t *testing.T) {
	fx := newRedeployFixture(t)
	fx.joinUntilEnd(stageOn("t", "cam-1"))
	fx.request(state.CreateGroup{CreateGroup: wire.CreateGroup{Name: "e", Sources: []string{"cam-1"}, KeepLast: 10, Forward: true}})
	fx.wantRouteKept()
}

// wantRouteKept checks that the stage e keeps its frames of cam-1 when a consumer names t instead.
func (fx *fixture) wantRouteKept() {
	fx.t.Helper()
	fx.join(stageOn("e", "cam-1")).Close(false)
	fx.put("cam-1", 1)

	next := stageOn("e", "t.*")
	fx.join(next).Close(false)
	v := fx.state.View()
	if routes := formerRoutes(v, &next); len(routes) > 0 || !recordOf(v, &next).Has("cam-1", "") {
		fx.t.Errorf("got the patterns %+v and %d routes to give up, want cam-1 and none", recordOf(v, &next).Patterns, len(routes))
	}
	fx.wantPassed(fx.join(stageOn("e", "cam-1")), "1")
}
