package groups

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/groups/membership"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/test/testkit"
)

// newImpatientFleet returns a fleet whose first Hub has an agent's patience. No call times out, so
// a request that waited for a stalled cluster would never end.
func newImpatientFleet(t *testing.T, nodes int) fleet {
	f := newFleet(t, nodes, 1)
	f[0].clusterTimeout = time.Hour
	f[0].patience = membership.Patience{Healthy: membership.HealthyPatience, Slow: membership.SlowPatience}

	return f
}

// stall stops the fixture's Redis until resume is called, which may be done twice.
func (fx *fixture) stall() (resume func()) {
	fx.servers.Servers[0].Pause()
	return fx.servers.Servers[0].Resume
}

// fetchLate has a frame of the second cluster arrive after the answer for which it was asked.
func (f fleet) fetchLate(c *Consumer, number int) {
	t := f[0].t
	t.Helper()
	f[1].put("cam-2a", number)
	resume := f[1].stall()
	defer resume()
	testkit.Until(t, "a call to the stalled cluster", testkit.Holds(func() bool {
		c.memberships.On("c2").MarkDue()
		f[0].put("cam-1a", 0)
		f[0].want(c, 0)
		return progress(c, "c2").Fetching
	}))

	resume()
	testkit.Until(t, "its end", testkit.Holds(func() bool { return !progress(c, "c2").Fetching }))
}

func progress(c *Consumer, cluster wire.ClusterName) membership.Progress {
	all := c.memberships.Lock()
	defer all.Unlock()

	return all.Progress(c.memberships.On(cluster))
}

func (h *Hub) listenerOf(m *membership.Membership) *listener {
	h.mu.Lock()
	defer h.mu.Unlock()

	return h.listeners[m.Cluster()]
}

func TestStalledClustersDelayOnlyTheirOwnSources(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	f := newImpatientFleet(t, 3)
	c := f[0].joinAs("a")
	defer c.Close(false)
	f[1].put("cam-2a", 100, 101, 102)
	_, held := f[0].take(c, 1)
	resumeSecond, resumeThird := f[1].stall(), f[2].stall()
	defer resumeSecond()
	defer resumeThird()

	f[0].put("cam-1a", 0)
	f[0].must(c.End(t.Context(), held, nil))
	for n := range 10 {
		f[0].put("cam-1a", n+1)
		f[0].want(c, n)
	}
	f[0].want(c, 10)

	resumeSecond()
	resumeThird()
	f[0].want(c, 101, 102)
	f[1].await("g", "each frame is acknowledged", func(s groupstore.GroupSource) bool { return s.Acknowledged == 3 && s.Pending == 0 })
}

func TestTakeAsksTheNextClusterAtOnceIfOneOwesAnUpdate(t *testing.T) {
	t.Parallel()
	f := newImpatientFleet(t, 2)
	c := f[0].joinAs("a")
	defer c.Close(false)

	all := c.memberships.Lock()
	defer all.Unlock()
	now := time.Now()
	all.Flush(now.Add(-time.Second)) // both have yet to reconcile after their first join
	all.Sweep()

	take := &taking{Want: Want{Frames: 1, Wait: time.Minute}, consumer: c, answer: &Frames{}, until: now.Add(time.Minute)}
	take.advance(all, now)
	for _, m := range c.memberships.List() {
		if !all.Progress(m).Fetching {
			t.Errorf("the Take sleeps although cluster %s has a frame", m.Cluster().Name())
		}
	}
}

func TestTakeGetsANewFrameWhileItWaitsForAStalledCluster(t *testing.T) {
	t.Parallel()
	f := newImpatientFleet(t, 2)
	c := f[0].joinAs("a")
	defer c.Close(false)
	defer f[1].stall()()

	answers := make(chan *Frames, 1)
	go func() {
		got, _ := c.Take(t.Context(), Want{Frames: 1})
		answers <- got
	}()
	testkit.Until(t, "the healthy cluster has no frame", testkit.Holds(func() bool { return progress(c, "c1").Exhausted }))

	f[0].put("cam-1a", 1)
	got := <-answers
	if got == nil {
		t.Fatal("the Take has failed")
	}
	defer got.Release()
	f[0].wantFirstDelivery(got.List, 1)
}

func TestLateFrameIsNotTheSecondOfItsSourceInALiveBatch(t *testing.T) {
	t.Parallel()
	f := newImpatientFleet(t, 2)
	c := f[0].join(wire.Consume{Sources: []string{"cam-*"}, Group: "g", KeepLast: 1})
	defer c.Close(false)
	f.fetchLate(c, 100)

	batch := &Frames{List: []Frame{{ConsumedFrame: wire.ConsumedFrame{Source: "cam-2a"}}}}
	defer batch.Release()
	take := &taking{Want: Want{Frames: 2}, consumer: c, answer: batch}
	c.locked(func(all membership.Locked) { take.fill(all, time.Now()) })
	if len(batch.List) != 1 {
		t.Fatalf("the batch has %d frames of one source, want 1", len(batch.List))
	}
	f[0].want(c, 100)
}

func TestForwardGoesOnWhileAClusterIsStalled(t *testing.T) {
	t.Parallel()
	f := newImpatientFleet(t, 2)
	stage := f[0].join(wire.Consume{Sources: []string{"cam-*"}, Group: "d", KeepLast: 10, Forward: true})
	defer stage.Close(false)
	defer f[0].join(recorder("d.*")).Close(false)
	f[1].put("cam-2a", 1)
	_, stuck := f[0].take(stage, 1)
	resume := f[1].stall()
	defer resume()

	f[0].put("cam-1a", 2)
	f[0].must(stage.forward(t.Context(), &wire.Forward{ID: stuck[0]}, nil))
	_, healthy := f[0].take(stage, 1)
	f[0].must(stage.forward(t.Context(), &wire.Forward{ID: healthy[0]}, nil))
	f[0].await("g", "the healthy camera's frame", func(s groupstore.GroupSource) bool { return s.Waiting == 1 })

	resume()
	f[1].await("g", "the other frame, without a further request", func(s groupstore.GroupSource) bool { return s.Waiting == 1 })
	f[1].await("d", "it is forwarded once", func(s groupstore.GroupSource) bool { return s.Forwarded == 1 && s.Pending+s.Waiting == 0 })
}

func TestForwardWaitsInTheAgentWhileAClusterIsDown(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	f := newFleet(t, 2, 1)
	stage := f[0].join(wire.Consume{Sources: []string{"cam-*"}, Group: "d", KeepLast: 10, Forward: true})
	defer stage.Close(false)
	f[1].put("cam-2a", 1)
	_, ids := f[0].take(stage, 1)

	f[1].must(f[1].rdb.HSet(t.Context(), "framedb:group:d", "ending", 1).Err()) // Redis refuses the renewals
	testkit.Until(t, "the cluster is down", testkit.Holds(func() bool { return stage.downClusters()["c2"] }))
	f[0].must(stage.forward(t.Context(), &wire.Forward{ID: ids[0]}, nil))

	f[1].must(f[1].rdb.HDel(t.Context(), "framedb:group:d", "ending").Err())
	f[1].await("d", "it is forwarded once", func(s groupstore.GroupSource) bool { return s.Forwarded == 1 && s.Pending+s.Waiting == 0 })
}

func TestLateFrameDoesNotOvertakeAReturnedOne(t *testing.T) {
	t.Parallel()
	f := newImpatientFleet(t, 2)
	c := f[0].joinAs("a")
	defer c.Close(false)
	f[1].put("cam-2a", 100)
	_, held := f[0].take(c, 1)

	f.fetchLate(c, 101)
	f[0].must(c.Return(t.Context(), held, membership.Unused))
	f[0].want(c, 100, 101)
}

func TestFrameOnItsWayDoesNotOvertakeAReturnedOne(t *testing.T) {
	t.Parallel()
	f := newImpatientFleet(t, 2)
	c := f[0].joinAs("a")
	defer c.Close(false)
	f[1].put("cam-2a", 100, 101)
	_, held := f[0].take(c, 1)
	resume := f[1].stall()
	defer resume()

	fetch := &membership.Fetch{Demand: groupstore.Demand{Frames: 1, Most: wire.MinHeld}}
	c.locked(func(all membership.Locked) { all.Ask(c.memberships.On("c2"), fetch, time.Now()) })
	testkit.Until(t, "a call", testkit.Holds(func() bool { return progress(c, "c2").Calling }))
	c.noteReturns(held, membership.Unused)

	resume()
	f[0].want(c, 100, 101)
}

func TestAcknowledgementDuringACallIsSentAfterIt(t *testing.T) {
	t.Parallel()
	f := newImpatientFleet(t, 2)
	c := f[0].joinAs("a")
	defer c.Close(false)
	f[1].put("cam-2a", 100, 101)
	_, held := f[0].take(c, 2)
	resume := f[1].stall()
	defer resume()

	f[0].must(c.End(t.Context(), held[:1], nil))
	f[0].must(c.End(t.Context(), held[1:], nil))

	resume()
	f[1].await("g", "both are acknowledged", func(s groupstore.GroupSource) bool { return s.Acknowledged == 2 })
}

func TestLateFrameGoesBackIfTheProgramDoesNotAsk(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	f := newImpatientFleet(t, 2)
	c := f[0].joinAs("a")
	defer c.Close(false)

	f.fetchLate(c, 100)
	f[1].await("g", "the frame waits again", func(s groupstore.GroupSource) bool { return s.Waiting == 1 && s.Pending == 0 })
	f[0].want(c, 100)
}

// A new subscription makes the consumer ask once more, so the median counts.
func TestTakeMakesTwoCallsForAFrameOnAnyNumberOfClusters(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 3, 1)
	c := f[0].joinAs("a")
	defer c.Close(false)
	monitors := []func() []string{f[0].monitor(), f[1].monitor(), f[2].monitor()}
	sources := []wire.SourceID{"cam-1a", "cam-2a", "cam-3a"}

	var counts []int
	var done []string
	for n := range 30 {
		f[n%3].put(sources[n%3], n)
		got, err := c.Take(t.Context(), Want{Frames: 1, Wait: time.Minute, Done: done})
		f[0].must(err)
		done = []string{f[0].wantFirstDelivery(got.List, n)}
		got.Release()

		calls := 0
		for _, commands := range monitors {
			text := strings.Join(commands(), "\n")
			calls += strings.Count(text, "group_await") + strings.Count(text, "group_ack")
		}
		counts = append(counts, calls)
	}

	slices.Sort(counts)
	if counts[len(counts)/2] != 2 {
		t.Errorf("got %v calls for each frame, want 2", counts)
	}
}

func TestTakeFindsFramesWhoseNotificationWasLost(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	f := newFleet(t, 2, 1)
	c := f[0].joinAs("a")
	defer c.Close(false)
	testkit.Until(t, "the consumer listens", testkit.Holds(func() bool {
		return len(f[1].rdb.PubSubChannels(t.Context(), c.self.RunChannel()).Val()) > 0
	}))
	m := c.memberships.On("c2")
	f[0].listenerOf(m).unsubscribe(t.Context(), m)

	for n := range 2 { // by a renewal
		f[1].put("cam-2a", n)
		f[0].want(c, n)
	}

	f[1].put("cam-2a", 2)
	got, err := c.Take(t.Context(), Want{Frames: 1}) // by asking all clusters
	f[0].must(err)
	defer got.Release()
	f[0].wantFirstDelivery(got.List, 2)
}
