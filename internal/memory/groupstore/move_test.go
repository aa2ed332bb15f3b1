package groupstore_test

import (
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

func TestReportOfFormerClusterIsTakenOverOnce(t *testing.T) {
	t.Parallel()
	const stay = 7
	rdb, former := single(t)
	_, next := single(t)
	must(t, former.Subscribe(t.Context(), groupstore.Plan{Index: 3, Sources: []groupstore.SourcePlan{{Source: "cam-1", Stay: 3}}}))
	join(t, former, "g", "A", 1)
	must(t, next.Subscribe(t.Context(), groupstore.Plan{Index: stay, Sources: []groupstore.SourcePlan{{Source: "cam-1", Stay: stay}}}))
	must(t, former.CopyGroups(t.Context(), "cam-1", next.Store))
	write(t, next, "cam-1", 1)
	sources := []wire.SourceID{"cam-1"}
	unreported := func(st *cluster) groupstore.Report {
		list, err := st.Backlogs(t.Context(), "g", sources)
		must(t, err)
		return list[0].Unreported
	}
	for drops := int64(1); drops <= 2; drops++ {
		must(t, rdb.HIncrBy(t.Context(), "framedb:group:g", "dcam-1", 1).Err())
		report := unreported(former)
		for consumer := range 2 { // both have read the report, and a plan holds the queue back in between
			must(t, next.HoldSource(t.Context(), "g", "cam-1"))
			taken, err := next.OpenSource(t.Context(), "g", "cam-1", stay, report)
			if must(t, err); taken != (consumer == 0) {
				t.Fatalf("consumer %d with %+v: taken is %v", consumer, report, taken)
			}
		}
		must(t, former.ForgetReport(t.Context(), "g", "cam-1", report))
		if got := unreported(next).Dropped; got != drops {
			t.Fatalf("the next frame would report %d drops, want %d", got, drops)
		}
	}
}

// openStay lets the group g have the frames of a source up to a stay.
func openStay(t *testing.T, c *cluster, source wire.SourceID, stay uint64) {
	t.Helper()
	_, err := c.OpenSource(t.Context(), "g", source, stay, groupstore.Report{})
	must(t, err)
}

func TestCopiedGroupIsHeldBackUntilItsSourceHasArrived(t *testing.T) {
	t.Parallel()
	_, former := single(t)
	_, next := single(t)
	consume(t, former, "g", "A", 2, source)

	must(t, former.CopyGroups(t.Context(), source, next.Store))
	write(t, next, source, 1, 2, 3)
	wantCounters(t, next, "g", counters{Dropped: 1, Waiting: 2})
	m := consume(t, next, "g", "A", 2, source)
	wantTaken(t, next, m)

	if _, err := next.OpenSource(t.Context(), "g", source, maxStay, groupstore.Report{}); err != nil {
		t.Fatal(err)
	}
	wantTaken(t, next, m, 2, 3)
}

func TestOpenSourceDeliversOneStayAfterTheOther(t *testing.T) {
	t.Parallel()
	_, c := single(t)
	m := consume(t, c, "g", "A", 10, source)
	beginStay(t, c, source, 3)
	write(t, c, source, 1, 2)
	beginStay(t, c, source, 7) // the source has returned from another cluster
	write(t, c, source, 5)

	must(t, c.HoldSource(t.Context(), "g", source))
	wantTaken(t, c, m)

	openStay(t, c, source, 3)
	wantTaken(t, c, m, 1, 2)
	got, err := c.Backlogs(t.Context(), "g", nil)
	must(t, err)
	if len(got) != 1 || got[0].Stay != 7 || got[0].Open || got[0].Waiting != 1 || got[0].Pending != 2 {
		t.Errorf("got %+v, want 2 pending frames, and 1 of stay 7 that is held back", got)
	}

	openStay(t, c, source, 7)
	wantTaken(t, c, m, 5)
}

func TestUnsubscribeLosesNeitherFramesNorReports(t *testing.T) {
	t.Parallel()
	_, c := single(t)
	beginStay(t, c, source, 3)
	m := consume(t, c, "g", "A", 10, source)
	wantKept := func(reason string, index uint64, handOver bool) {
		t.Helper()
		if _, retired, err := c.Unsubscribe(t.Context(), "g", source, index, handOver); retired || err != nil {
			t.Fatalf("%s: got %v, %v, want the subscription to stay", reason, retired, err)
		}
	}

	wantKept("with a later stay", 2, true)
	write(t, c, source, 1)
	wantKept("with a waiting frame", 3, true)
	marks := wantTaken(t, c, m, 1)
	wantKept("with a pending frame", 3, true)
	_, err := c.EndFrames(t.Context(), m, groupstore.Lost, marks)
	must(t, err)
	wantKept("with a report that nobody takes over", 3, false)

	report, retired, err := c.Unsubscribe(t.Context(), "g", source, 3, true)
	if !retired || report.Dropped != 1 || err != nil {
		t.Errorf("got %+v, %v, %v, want it retired with a report of 1 drop", report, retired, err)
	}
	if got := stateOf(t, c, "g").Sources; len(got) != 0 {
		t.Errorf("got the sources %+v, want none", got)
	}
}

func TestExpiredGroupCountsMissedFramesOfBothClusters(t *testing.T) {
	t.Parallel()
	rdb, former := single(t)
	_, next := single(t)
	leave(t, former, consume(t, former, "g", "A", 10, source))
	expireGroup(t, rdb, former, "g")

	write(t, former, source, 1, 2)
	must(t, former.CopyGroups(t.Context(), source, next.Store))
	write(t, next, source, 3)

	m := consume(t, next, "g", "B", 10, source)
	write(t, next, source, 4)
	wantNext(t, next, m, 4, 3)
}
