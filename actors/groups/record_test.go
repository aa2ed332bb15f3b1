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
	"github.com/framedb/framedb/internal/testkit/polltest"
	"github.com/framedb/framedb/raftstore/state"
)

// sourceReconciler returns a function that takes a census at once, as if unmapped sources had been
// gone for long, and stores its reports.
func (b *fixture) sourceReconciler() (take func()) {
	log, name := slog.New(slog.DiscardHandler), b.cluster.Name()
	reporter := newReporter(name, b.state, log)
	c := sourceReconciler{cluster: b.cluster, log: log, metrics: newGroupMetrics(name, false), subscriber: &subscriber{to: b.cluster, store: b.state, reporter: reporter, log: log}}
	return func() {
		b.t.Helper()
		c.strays = map[wire.SourceID]time.Time{"cam-1": time.Now().Add(-strayFor), "cam-2": time.Now().Add(-strayFor)}
		v := b.state.View()
		tracker := SourceTracker{index: v.Index()} // it has seen all moves long ago
		b.must(c.take(b.t.Context(), v, tracker.Read(v, name)))
		reports := reporter.next(0)
		b.do(state.ReportGroups{Cluster: name, Reports: reports})
		reporter.next(len(reports))
	}
}

// awaitRecord waits until the patterns and clusters of group g are as given.
func (b *fixture) awaitRecord(want string) {
	b.t.Helper()
	polltest.Until(b.t, "the record", func() error {
		got := "none"
		if g, ok := b.state.View().Group("g"); ok {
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

func (b *fixture) create(keepLast int, sources ...string) {
	b.request(state.CreateGroup{CreateGroup: wire.CreateGroup{Name: "g", Sources: sources, KeepLast: keepLast}})
}

// ingest stores frames as ingestion does.
func (b *fixture) ingest(source wire.SourceID, numbers ...int) {
	b.t.Helper()
	lane := frames.Lane{Groups: ForLane(b.state.View(), b.cluster, source)}
	for _, n := range numbers {
		f := frame(source, n)
		lane.Frames = append(lane.Frames, frames.LaneFrame{Frame: f.String(), Token: frames.FrameToken{byte(n)}, Announce: true,
			Pairs: []frames.Pair{{Key: f.Data("8x8"), Value: []byte("data " + f.String())}, {Key: f.Count(), Value: []byte("1")}}})
	}
	_, err := b.cluster.StoreOnce(b.t.Context(), []frames.Lane{lane}, frames.PutOptions{})
	b.must(err)
}

func TestConsumerNeedsNoLeader(t *testing.T) {
	t.Parallel()
	b := newFixture(t, "cam-1")
	b.state.leaderless.Store(true)
	c := b.join(recorder("cam-*"))
	defer c.Close(false)
	b.put("cam-1", 1)
	b.want(c, 1)
	b.awaitRecord("none")
	b.state.leaderless.Store(false)
	b.awaitRecord("[cam-*] []")
}

func TestRecordsWaitForOlderAgents(t *testing.T) {
	t.Parallel()
	b := newFixture(t, "cam-1")
	b.cfg.Older = func() []wire.NodeName { return []wire.NodeName{"n2", "n3"} }
	c := b.join(recorder("cam-*"))
	b.put("cam-1", 1)
	b.want(c, 1)
	c.Close(false)
	b.awaitRecord("none")
	if err := b.CheckRecords(); !errors.Is(err, wire.ErrConflict) || !strings.Contains(err.Error(), "n2, n3") {
		t.Errorf("got %v", err)
	}
	b.create(1, "cam-1")
	b.must(b.CheckRecords()) // gossip has not seen them since they agreed to that record
}

func TestRefusedConsumerLeavesRecordAlone(t *testing.T) {
	t.Parallel()
	b := newFixture(t, "cam-1")
	first := b.join(recorder("cam-1"))
	other := wire.Consume{Consumer: "ABCDEFGHIJKLMNOP", Sources: []string{"cam-*"}, Group: "g", KeepLast: 7}
	if _, _, err := b.Open(t.Context(), other); !errors.Is(err, wire.ErrConflict) {
		t.Fatalf("got %v", err)
	}
	b.awaitRecord("[cam-1] []")
	first.Close(false)
	defer b.join(other).Close(false)
	b.awaitRecord("[cam-1 cam-*] []")
	if g, _ := b.state.View().Group("g"); g.KeepLast != 7 {
		t.Errorf("the record has keep_last %d", g.KeepLast)
	}
}

func TestRecordedGroupStartsWithLastFrames(t *testing.T) {
	t.Parallel()
	b := newFixture(t, "cam-1")
	b.put("cam-1", 1, 2)
	b.do(state.JoinGroup{Name: "g", Sources: []string{"cam-1"}, KeepLast: 100, Last: 1})
	b.sourceReconciler()() // the Keeper is quicker than the consumer
	c := b.join(recorder("cam-1"))
	defer c.Close(false)
	if f := b.want(c, 2); f.Dropped != 0 || f.Restarted {
		t.Errorf("got %+v", f)
	}
}

func TestRecordEndsWithItsGroup(t *testing.T) {
	t.Parallel()
	b := newFixture(t, "cam-1")
	b.keep()
	b.join(recorder("cam-*")).Close(false)
	b.awaitRecord("[cam-*] [c1]")
	b.put("cam-1", 1, 2)
	b.must(b.rdb.ZIncrBy(t.Context(), "framedb:ends", -float64(time.Hour.Milliseconds()), "g").Err())
	b.awaitRecord("none")
	b.put("cam-1", 3)
	b.awaitKeys("framedb:waiting:g:*", 0)
}

func TestRecordWithoutSourcesExpires(t *testing.T) {
	t.Parallel()
	b := newFixture(t)
	b.join(recorder("door-*")).Close(false)
	b.request(state.CreateGroup{CreateGroup: wire.CreateGroup{Name: "kept", Sources: []string{"door-*"}, KeepLast: 1}})
	begin := time.Now()
	seen := b.expireRecords(t.Context(), nil, begin, true)
	b.do(state.JoinGroup{Name: "g"}) // a renewal
	seen = b.expireRecords(t.Context(), seen, begin.Add(keepRecord), true)
	seen = b.expireRecords(t.Context(), seen, begin.Add(2*keepRecord), false)
	b.awaitRecord("[door-*] []")
	b.expireRecords(t.Context(), seen, begin.Add(2*keepRecord), true)
	if all := b.state.View().Groups(); len(all) != 1 || all[0].Name != "kept" {
		t.Errorf("the records are %v", all)
	}
}

func TestPermanentGroupOverridesConsumers(t *testing.T) {
	t.Parallel()
	b := newFixture(t, "cam-1")
	b.put("cam-1", 1)
	b.create(5, "cam-*")
	b.put("cam-1", span(2, 9)...)
	c, answer, err := b.Open(t.Context(), wire.Consume{Consumer: "ABCDEFGHIJKLMNOP", Sources: []string{"cam-1"}, Group: "g", KeepLast: 2})
	b.must(err)
	defer c.Close(false)
	if len(answer.Notes) != 1 || !strings.Contains(answer.Notes[0], "keep_last 5, which overrides 2") {
		t.Errorf("the notes are %q", answer.Notes)
	}
	if f := b.want(c, span(5, 9)...); f.Dropped != 3 || f.Restarted {
		t.Errorf("got %+v", f)
	}
	for i, spread := range []bool{true, false} {
		b.put("cam-1", span(10*i+10, 10*i+14)...)
		b.request(state.UpdateGroup{Name: "g", UpdateGroup: wire.UpdateGroup{KeepLast: new(3 - i), Spread: &spread}})
		if f := b.want(c, span(11*i+12, 10*i+14)...); f.Dropped != int64(2+i) {
			t.Errorf("with spread %v: got %+v", spread, f)
		}
	}
}

func TestPermanentGroupEndsOnlyByRemoval(t *testing.T) {
	t.Parallel()
	b := newFixture(t, "cam-1")
	remove := func() (wire.RemovedGroup, error) {
		return b.RemoveGroup(t.Context(), "g", func() error { b.do(state.RemoveGroup{Name: "g"}); return nil })
	}
	c := b.join(recorder("cam-1"))
	b.put("cam-1", 1, 2)
	b.create(100, "cam-1")
	if _, err := remove(); !errors.Is(err, wire.ErrConflict) {
		t.Fatalf("with a consumer: %v", err)
	}
	c.Close(false)
	b.put("cam-1", 3)
	if ends, err := b.cluster.Groups(t.Context()); len(ends) != 1 || ends[0].In >= 0 {
		t.Fatalf("got %+v, %v", ends, err)
	}
	if removed, err := remove(); err != nil || removed.Frames != 3 {
		t.Fatalf("got %+v, %v", removed, err)
	}
	b.awaitRecord("none")
	b.awaitKeys("ref__*", 1)
	b.awaitKeys("*:g", 0)
	if _, err := remove(); !errors.Is(err, wire.ErrNotFound) {
		t.Errorf("the second time: %v", err)
	}
	b.create(100, "cam-1")
	b.put("cam-1", 4)
	c = b.join(recorder("cam-1"))
	if f := b.want(c, 4); f.Dropped != 0 || f.Restarted {
		t.Errorf("the new group got %+v", f)
	}
	c.Close(false)
	b.do(state.RemoveGroup{Name: "g"}) // as if the API could not reach the cluster
	b.sourceReconciler()()
	b.awaitKeys("*:g", 0)
}

// The owner announces the frames that were restored or written while it was down.
func TestKeeperSubscribesBeforeItAnnounces(t *testing.T) {
	t.Parallel()
	b := newFixture(t, "cam-1")
	b.create(100, "cam-*")
	b.sourceReconciler()()
	b.must(b.rdb.FlushAll(t.Context()).Err())
	b.write("cam-1", 1, span(1, 9)...)
	b.keep()
	b.await("g", "all are announced", func(s frames.GroupSource) bool { return s.Waiting == 9 })
	c := b.join(recorder("cam-*"))
	defer c.Close(false)
	if first, second := b.want(c, 1), b.want(c, span(2, 9)...); !first.Restarted || second.Restarted {
		t.Errorf("got %+v, then %+v", first, second)
	}
}

func TestKeeperRestoresSubscriptions(t *testing.T) {
	t.Parallel()
	b := newFixture(t, "cam-1")
	b.create(100, "cam-*")
	take := b.sourceReconciler()
	take()
	b.must(b.rdb.FlushAll(t.Context()).Err())
	b.put("cam-1", 1, 2, 3)
	take()
	b.awaitRecord("[cam-*] [c1]")
	c := b.join(recorder("cam-*"))
	defer c.Close(false)
	if f := b.want(c, 3); f.Dropped != 2 || !f.Restarted {
		t.Errorf("got %+v", f)
	}
}

func TestGroupGivesUpDisplacedCopy(t *testing.T) {
	t.Parallel()
	b := newFixture(t, "cam-1")
	far := b.another("c2", "t2", 1)
	b.do(state.CreateMapping{Source: "cam-1", NodeTag: "t2", Metadata: []byte(withGroups)})
	b.create(100, "cam-1")
	take := b.sourceReconciler()
	take()
	b.put("cam-1", 1)
	b.request(state.UpdateGroup{Name: "g", UpdateGroup: wire.UpdateGroup{NodeTag: new(wire.NodeTag("t2"))}})
	take()
	b.put("cam-1", 2)
	c := b.join(recorder("cam-1"))
	defer c.Close(false)
	b.want(c, 1)
	far.put("cam-1", 3)
	b.want(c, 3)
	take()
	b.awaitKeys("framedb:sources:g", 0)
}

func TestRetiredSubscriptionPassesDropsOn(t *testing.T) {
	t.Parallel()
	b := newFixture(t, "cam-1")
	second := b.another("c2", "t1", 1)
	c := b.join(recorder("cam-1"))
	b.lose(c, 1, 2)
	c.Close(false)
	b.request(state.RemoveMapping{Source: "cam-1", NodeTag: "t1"})
	b.sourceReconciler()()
	b.awaitKeys("framedb:sources:g", 0)
	second.remap("cam-1")
	second.put("cam-1", 3, 4)
	second.sourceReconciler()()
	c = b.join(recorder("cam-1"))
	defer c.Close(false)
	if first, next := b.want(c, 3), b.want(c, 4); first.Dropped != 2 || first.Restarted || next.Dropped != 0 {
		t.Errorf("got %+v, then %+v", first, next)
	}
	if left := b.state.View().Handovers("g"); len(left) > 0 {
		t.Errorf("%d handovers are left", len(left))
	}
}

func TestEmptiedFormerClusterIsReported(t *testing.T) {
	t.Parallel()
	b := newFixture(t, "cam-1")
	second := b.another("c2", "t1", 1)
	b.create(100, "cam-1")
	b.put("cam-1", 1)
	second.arrive("cam-1")
	second.put("cam-1", 2)
	b.must(b.rdb.FlushAll(t.Context()).Err())
	b.sourceReconciler()()
	c := b.join(recorder("cam-1"))
	defer c.Close(false)
	if f := b.want(c, 2); !f.Restarted {
		t.Errorf("got %+v", f)
	}
}
