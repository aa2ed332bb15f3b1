package groups

import (
	"context"
	"crypto/rand"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/raftstore/state"
)

// moveFixture has two sources with frames 1 to 20 waiting on c1. cam-2 has moved to c2.
type moveFixture struct {
	*fixture // of c2
	// checker has no goroutine that checks the order, so the test decides when that happens.
	checker *Consumer
}

// newMoveFixture returns a fixture that calls onRead each time the checker reads a cluster. If onRead
// returns an error, that reading fails. isSecond is true once the first reading is over.
func newMoveFixture(t *testing.T, onRead func(m *moveFixture, name wire.ClusterName, isSecond bool) error) *moveFixture {
	former := newFixture(t, "cam-1", "cam-2")
	m := &moveFixture{fixture: former.addCluster("c2", "t1", 1)}
	in := recorder("cam-*")
	former.join(in).Close(false)
	former.put("cam-1", span(1, 20)...)
	former.put("cam-2", span(1, 20)...)
	m.moveSourceHere("cam-2")

	hub := m.hub("n1")
	in.Consumer = rand.Text()
	m.checker = hub.newConsumer(in)
	t.Cleanup(func() { m.checker.Close(false) })
	matcher := newMatcher("n1", &in)
	matcher.advance(m.state.View())
	m.must(m.checker.syncMemberships(m.state.View(), matcher))

	var readings atomic.Int64
	path := hub.cfg.Path
	hub.cfg.Path = func(v *state.View, name wire.ClusterName) (*frames.Cluster, error) {
		if err := onRead(m, name, readings.Add(1) > 2); err != nil {
			return nil, err
		}
		return path(v, name)
	}
	return m
}

// expectOpen checks whether c2 may deliver the frames of a source.
func (m *moveFixture) expectOpen(source wire.SourceID, want bool) {
	m.t.Helper()
	list, err := clusterpool.Groups(m.cluster).Backlogs(m.t.Context(), "g", []wire.SourceID{source})
	m.must(err)
	for _, b := range list {
		if b.Source == source && b.Waiting > 0 && b.Open == want {
			return
		}
	}
	m.t.Fatalf("c2 has %+v; want frames of %s with Open %v", list, source, want)
}

// The second reading finds cam-1 held back on c2, but has not asked c1 for it.
func TestOrderHoldsBackASourceThatArrivesDuringTheCheck(t *testing.T) {
	t.Parallel()
	var once sync.Once
	move := state.ReassignSource{Source: "cam-1", NodeTag: "t1", Cluster: "c2"}
	m := newMoveFixture(t, func(m *moveFixture, _ wire.ClusterName, isSecond bool) error {
		if isSecond {
			once.Do(func() { m.Committed(t.Context(), move, m.state.View().Index()) })
		}
		return nil
	})
	m.do(move)
	m.checker.moves.order(t.Context())
	m.put("cam-1", 21)
	m.expectOpen("cam-1", false)
}

func TestOrderWaitsForAFormerClusterThatFails(t *testing.T) {
	t.Parallel()
	for name, inFirstReading := range map[string]bool{"first reading": true, "second reading": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := newMoveFixture(t, func(_ *moveFixture, name wire.ClusterName, isSecond bool) error {
				if name == "c1" && (inFirstReading || isSecond) {
					return wire.Errorf(wire.CodeUnavailable, "the agent is stopping")
				}
				return nil
			})
			m.put("cam-2", 21)
			for range 2 {
				if !m.checker.moves.order(t.Context()) {
					t.Fatal("the check is not repeated")
				}
				m.expectOpen("cam-2", false)
			}

			m.checker.moves.failing["c1"] = time.Now().Add(-m.checker.hub.clusterTimeout)
			m.checker.moves.order(t.Context())
			m.expectOpen("cam-2", true)
			if m.checker.moves.order(t.Context()) || len(m.checker.moves.failing) > 0 {
				t.Errorf("after the move, the check is repeated or remembers the failures %v", m.checker.moves.failing)
			}
		})
	}
}

// Another cluster may delay the first reading. That time does not count for one that fails afterwards.
func TestOrderTimesAFailureFromItsOwnReading(t *testing.T) {
	t.Parallel()
	var answered time.Time
	m := newMoveFixture(t, func(_ *moveFixture, name wire.ClusterName, isSecond bool) error {
		if name == "c1" && isSecond {
			return wire.ErrUnavailable
		}
		if name == "c1" {
			answered = time.Now()
		}
		return nil
	})
	m.put("cam-2", 21)
	m.checker.moves.order(t.Context())
	if since := m.checker.moves.failing["c1"]; since.Before(answered) {
		t.Errorf("c1 counts as failing since %v, but it answered at %v", since, answered)
	}
}

// A source comes and goes on another node tag before the consumer has joined its cluster.
func TestOrderReadsAFormerClusterThatIsNotJoinedYet(t *testing.T) {
	t.Parallel()
	m := newMoveFixture(t, func(*moveFixture, wire.ClusterName, bool) error { return nil })
	m.do(state.RegisterNode{Node: wire.Node{Name: "n2", Tags: []wire.NodeTag{"t2"}}})
	remote := m.addCluster("c3", "t2", 1)
	m.request(state.CreateMapping{Source: "cam-3", NodeTag: "t2", Cluster: "c3", Metadata: []byte(withGroups)})
	remote.put("cam-3", 1)
	m.request(state.RemoveMapping{Source: "cam-3", NodeTag: "t2"})
	m.remap("cam-3")
	m.put("cam-3", 2)
	m.checker.moves.order(t.Context())
	m.expectOpen("cam-3", false)
}

// A source returns to a cluster, which ends its handover there, before the consumer has joined it.
func TestOrderReadsTheCurrentClusterBeforeTheTargetsFollow(t *testing.T) {
	t.Parallel()
	m := newMoveFixture(t, func(*moveFixture, wire.ClusterName, bool) error { return nil })
	third := m.addCluster("c3", "t1", 1)
	m.request(state.CreateMapping{Source: "cam-3", NodeTag: "t1", Cluster: "c3", Metadata: []byte(withGroups)})
	third.put("cam-3", 1)
	m.moveSourceHere("cam-3")
	m.put("cam-3", 2)
	third.moveSourceHere("cam-3")

	m.checker.moves.order(t.Context())
	m.expectOpen("cam-3", false)
}

func TestOrderLeavesTheReportOfARetiredBacklogToItsOwner(t *testing.T) {
	t.Parallel()
	m := newMoveFixture(t, func(*moveFixture, wire.ClusterName, bool) error { return nil })
	m.put("cam-2", 21)

	// The check has read a report on a cluster that has no such subscription any more.
	retired := backlog{cluster: m.addCluster("c3", "t1", 1).cluster}
	retired.Source, retired.Unreported = "cam-2", groupstore.Report{Index: 1, Dropped: 3}
	held := backlog{Backlog: groupstore.Backlog{Source: "cam-2"}, cluster: m.cluster}
	m.must(m.checker.moves.perform(t.Context(), openStep(held, m.state.View().Index(), []backlog{retired})))

	list, err := clusterpool.Groups(m.cluster).Backlogs(t.Context(), "g", []wire.SourceID{"cam-2"})
	m.must(err)
	if len(list) != 1 || !list[0].Open || list[0].Unreported.Dropped != 0 {
		t.Errorf("got %+v, want an open backlog without a report", list)
	}
}

func TestOrderKeepsAReportThatItCannotReadAgain(t *testing.T) {
	t.Parallel()
	m := newMoveFixture(t, func(*moveFixture, wire.ClusterName, bool) error { return nil })
	drained := backlog{cluster: m.addCluster("c3", "t1", 1).cluster}
	drained.Source, drained.Unreported = "cam-2", groupstore.Report{Index: 1, Dropped: 3}

	// A key of another type fails each reading. An ended context does not, if the answer is quick.
	rdb, err := drained.cluster.Redis(t.Context())
	m.must(err)
	m.must(rdb.Set(t.Context(), "framedb:moved:g", "text", 0).Err())

	if got := m.checker.moves.stillUnreported(t.Context(), []backlog{drained}); len(got) != 1 {
		t.Errorf("got %+v, want the report of three drops", got)
	}
}

func TestOrderMovesAReportWholeAlthoughItsConsumerCloses(t *testing.T) {
	t.Parallel()
	m := newMoveFixture(t, func(*moveFixture, wire.ClusterName, bool) error { return nil })
	m.put("cam-2", 21)
	read := func(cluster *frames.Cluster) backlog {
		list, err := clusterpool.Groups(cluster).Backlogs(t.Context(), "g", []wire.SourceID{"cam-2"})
		m.must(err)
		return backlog{Backlog: list[0], cluster: cluster}
	}

	// A former cluster has no frame left, but three drops to report.
	former := m.addCluster("c3", "t1", 1).cluster
	m.must(clusterpool.Groups(m.cluster).CopyGroups(t.Context(), "cam-2", clusterpool.Groups(former)))
	_, err := clusterpool.Groups(former).OpenSource(t.Context(), "g", "cam-2", 1, groupstore.Report{Dropped: 3})
	m.must(err)

	closed, cancel := context.WithCancel(t.Context())
	cancel()
	m.must(m.checker.moves.perform(closed, openStep(read(m.cluster), m.state.View().Index(), []backlog{read(former)})))

	if left, moved := read(former).Unreported.Dropped, read(m.cluster).Unreported.Dropped; left != 0 || moved != 3 {
		t.Errorf("got %d drops on the former cluster and %d on the new one, want 0 and 3", left, moved)
	}
}
