package groupstore_test

import (
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/groupstore"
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
