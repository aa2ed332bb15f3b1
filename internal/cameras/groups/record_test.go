package groups

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/groups/keeper"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/raftstore/state"
)

// newReconciler returns a function that reconciles the sources at once, as if unmapped sources had been
// gone for long, and stores its reports.
func (fx *fixture) newReconciler() (reconcile func()) {
	subscriber := keeper.NewSubscriber(fx.cluster, fx.state, slog.New(slog.DiscardHandler))
	reconciler := keeper.NewReconciler(subscriber, false, 0)

	return func() {
		fx.t.Helper()
		v := fx.state.View()
		tracker := SourceTracker{index: v.Index()} // it has seen all moves long ago
		fx.must(reconciler.Reconcile(fx.t.Context(), v, keeperSources(tracker.Read(v, fx.cluster.Name()))))

		_, err := subscriber.Report(fx.t.Context())
		fx.must(err)
	}
}

// awaitRecord waits until the patterns and clusters of group g are as given.
func (fx *fixture) awaitRecord(want string) {
	fx.t.Helper()
	testkit.Until(fx.t, "the record", func() error {
		got := "none"
		if g, ok := fx.state.View().Group("g"); ok {
			var patterns []string
			for _, p := range g.Patterns {
				patterns = append(patterns, p.Sources)
			}
			got = fmt.Sprint(patterns, slices.Sorted(slices.Values(g.Clusters)))
		}
		if got != want {
			return fmt.Errorf("it is %s, want %s", got, want)
		}
		return nil
	})
}

func (fx *fixture) create(keepLast int, sources ...string) {
	fx.request(state.CreateGroup{CreateGroup: wire.CreateGroup{Name: "g", Sources: sources, KeepLast: keepLast}})
}

// ingest stores frames as ingestion does.
func (fx *fixture) ingest(source wire.SourceID, numbers ...int) {
	fx.t.Helper()
	lane := frames.Lane{Groups: ForLane(fx.state.View(), fx.cluster, source)}
	for _, n := range numbers {
		f := frame(source, n)
		lane.Frames = append(lane.Frames, frames.LaneFrame{Frame: f.String(), Token: frames.FrameToken{byte(n)}, Announce: true,
			Pairs: []frames.Pair{{Key: f.Data("8x8"), Value: []byte("data " + f.String())}, {Key: f.Count(), Value: []byte("1")}}})
	}
	fx.storeOnce(lane)
}

func TestConsumerNeedsNoLeader(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	fx.state.Refuse(wire.ErrNoLeader)
	c := fx.join(recorder("cam-*"))
	defer c.Close(false)
	fx.put("cam-1", 1)
	fx.want(c, 1)
	fx.awaitRecord("none")
	fx.state.Refuse(nil)
	fx.awaitRecord("[cam-*] []")
}

func TestRefusedConsumerDoesNotChangeGroupRecord(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	first := fx.join(recorder("cam-1"))
	other := wire.Consume{Consumer: "ABCDEFGHIJKLMNOP", Sources: []string{"cam-*"}, Group: "g", KeepLast: 7}
	if _, _, err := fx.Open(t.Context(), other); !errors.Is(err, wire.ErrConflict) {
		t.Fatalf("got %v", err)
	}
	fx.awaitRecord("[cam-1] []")
	first.Close(false)
	defer fx.join(other).Close(false)
	fx.awaitRecord("[cam-1 cam-*] []")
	if g, _ := fx.state.View().Group("g"); g.KeepLast != 7 {
		t.Errorf("the record has keep_last %d", g.KeepLast)
	}
}

func TestGroupCreatedFromRecordStartsWithLastFrames(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	fx.put("cam-1", 1, 2)
	fx.do(state.JoinGroup{Name: "g", Sources: []string{"cam-1"}, KeepLast: 100, Last: 1})
	fx.newReconciler()() // the Keeper is quicker than the consumer
	c := fx.join(recorder("cam-1"))
	defer c.Close(false)
	if f := fx.want(c, 2); f.Dropped != 0 || f.Restarted {
		t.Errorf("got %+v", f)
	}
}

func TestGroupRecordEndsWithItsGroup(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	fx.runKeeper()
	fx.join(recorder("cam-*")).Close(false)
	fx.awaitRecord("[cam-*] [c1]")
	fx.put("cam-1", 1, 2)
	fx.must(fx.rdb.ZIncrBy(t.Context(), "framedb:ends", -float64(time.Hour.Milliseconds()), "g").Err())
	fx.awaitRecord("none")
	fx.put("cam-1", 3)
	fx.awaitKeys("framedb:waiting:g:*", 0)
}

func TestGroupRecordWithoutSourcesExpires(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	fx.join(recorder("door-*")).Close(false)
	fx.request(state.CreateGroup{CreateGroup: wire.CreateGroup{Name: "kept", Sources: []string{"door-*"}, KeepLast: 1}})
	start := time.Now()
	seen := fx.expireRecords(t.Context(), nil, start, true)
	fx.do(state.JoinGroup{Name: "g"}) // a renewal
	seen = fx.expireRecords(t.Context(), seen, start.Add(recordTTL), true)
	seen = fx.expireRecords(t.Context(), seen, start.Add(2*recordTTL), false)
	fx.awaitRecord("[door-*] []")
	fx.expireRecords(t.Context(), seen, start.Add(2*recordTTL), true)
	if all := fx.state.View().Groups(); len(all) != 1 || all[0].Name != "kept" {
		t.Errorf("the records are %v", all)
	}
}

func TestPermanentGroupOverridesConsumers(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	fx.put("cam-1", 1)
	fx.create(5, "cam-*")
	fx.put("cam-1", span(2, 9)...)
	c, answer, err := fx.Open(t.Context(), wire.Consume{Consumer: "ABCDEFGHIJKLMNOP", Sources: []string{"cam-1"}, Group: "g", KeepLast: 2})
	fx.must(err)
	defer c.Close(false)
	if len(answer.Notes) != 1 || !strings.Contains(answer.Notes[0], "keep_last 5, which overrides 2") {
		t.Errorf("the notes are %q", answer.Notes)
	}
	if f := fx.want(c, span(5, 9)...); f.Dropped != 3 || f.Restarted {
		t.Errorf("got %+v", f)
	}
	for i, spread := range []bool{true, false} {
		fx.put("cam-1", span(10*i+10, 10*i+14)...)
		fx.request(state.UpdateGroup{Name: "g", UpdateGroup: wire.UpdateGroup{KeepLast: new(3 - i), Spread: &spread}})
		if f := fx.want(c, span(11*i+12, 10*i+14)...); f.Dropped != int64(2+i) {
			t.Errorf("with spread %v: got %+v", spread, f)
		}
	}
}

func TestPermanentGroupEndsOnlyByRemoval(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	remove := func() (wire.RemovedGroup, error) {
		return fx.RemoveGroup(t.Context(), "g", func() error { fx.do(state.RemoveGroup{Name: "g"}); return nil })
	}
	c := fx.join(recorder("cam-1"))
	fx.put("cam-1", 1, 2)
	fx.create(100, "cam-1")
	if _, err := remove(); !errors.Is(err, wire.ErrConflict) {
		t.Fatalf("with a consumer: %v", err)
	}
	c.Close(false)
	fx.put("cam-1", 3)
	if ends, err := clusterpool.Groups(fx.cluster).Groups(t.Context()); len(ends) != 1 || ends[0].In >= 0 {
		t.Fatalf("got %+v, %v", ends, err)
	}
	if removed, err := remove(); err != nil || removed.Frames != 3 {
		t.Fatalf("got %+v, %v", removed, err)
	}
	fx.awaitRecord("none")
	fx.awaitKeys("ref__*", 1)
	fx.awaitKeys("*:g", 0)
	if _, err := remove(); !errors.Is(err, wire.ErrNotFound) {
		t.Errorf("the second time: %v", err)
	}
	fx.create(100, "cam-1")
	fx.put("cam-1", 4)
	c = fx.join(recorder("cam-1"))
	if f := fx.want(c, 4); f.Dropped != 0 || f.Restarted {
		t.Errorf("the new group got %+v", f)
	}
	c.Close(false)
	fx.do(state.RemoveGroup{Name: "g"}) // as if the API could not reach the cluster
	fx.newReconciler()()
	fx.awaitKeys("*:g", 0)
}

func TestGroupLeavesOldClusterAfterNodeTagChange(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	remote := fx.addCluster("c2", "t2", 1)
	fx.do(state.CreateMapping{Source: "cam-1", NodeTag: "t2", Metadata: []byte(withGroups)})
	fx.create(100, "cam-1")
	reconcile := fx.newReconciler()
	reconcile()
	fx.put("cam-1", 1)
	fx.request(state.UpdateGroup{Name: "g", UpdateGroup: wire.UpdateGroup{NodeTag: new(wire.NodeTag("t2"))}})
	reconcile()
	fx.put("cam-1", 2)
	c := fx.join(recorder("cam-1"))
	defer c.Close(false)
	fx.want(c, 1)
	remote.put("cam-1", 3)
	fx.want(c, 3)
	reconcile()
	fx.awaitKeys("framedb:sources:g", 0)
}

func TestDropCountSurvivesRetiredSubscription(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	second := fx.addCluster("c2", "t1", 1)
	c := fx.join(recorder("cam-1"))
	fx.loseFrames(c, 1, 2)
	c.Close(false)
	fx.request(state.RemoveMapping{Source: "cam-1", NodeTag: "t1"})
	fx.newReconciler()()
	fx.awaitKeys("framedb:sources:g", 0)
	second.remap("cam-1")
	second.put("cam-1", 3, 4)
	second.newReconciler()()
	c = fx.join(recorder("cam-1"))
	defer c.Close(false)
	if first, next := fx.want(c, 3), fx.want(c, 4); first.Dropped != 2 || first.Restarted || next.Dropped != 0 {
		t.Errorf("got %+v, then %+v", first, next)
	}
	if left := fx.state.View().Handovers("g"); len(left) > 0 {
		t.Errorf("%d handovers are left", len(left))
	}
}

func TestEmptiedFormerClusterIsReported(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	second := fx.addCluster("c2", "t1", 1)
	fx.create(100, "cam-1")
	fx.put("cam-1", 1)
	second.moveSourceHere("cam-1")
	second.put("cam-1", 2)
	fx.must(fx.rdb.FlushAll(t.Context()).Err())
	fx.newReconciler()()
	c := fx.join(recorder("cam-1"))
	defer c.Close(false)
	if f := fx.want(c, 2); !f.Restarted {
		t.Errorf("got %+v", f)
	}
}
