package jobs

import (
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/schedule"
)

func TestScannerRestsAfterPassesThatFinishNothing(t *testing.T) {
	c := &coordinator{ctx: t.Context(), family: &family{}, scheduler: schedule.New(), lastJoin: 1, clock: 1}
	c.workers = map[schedule.WorkerID]*worker{1: {id: 1, follow: true}}
	c.scheduler.AddBucket("corpus", "n1")
	sc := newScanner(c, &wire.PersistentInstance{ID: "corpus"}, 1)

	// The object of each pass comes back as changed.
	for i, wantDue := range []bool{true, false, false} {
		p := sc.begin()
		p.offered, p.countTook = 1, time.Hour
		sc.finish(p, nil)

		if isDue := sc.isDueLocked(); isDue != wantDue {
			t.Fatalf("after %d passes: got due %v, want %v", i+1, isDue, wantDue)
		}
	}

	ref := schedule.Ref{Bucket: "corpus", Key: "a"}
	c.scheduler.Join(1, schedule.Worker{Node: "n1", Batch: 1}, []schedule.Task{{Ref: ref}})
	c.scheduler.Stored(1, ref)
	if !sc.isDueLocked() {
		t.Error("got a rest after a result, want a pass at once")
	}
}
