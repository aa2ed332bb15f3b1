package groupstore_test

import (
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/groupstore"
)

func ofJob(id string) groupstore.RunUpdate {
	u := awaiting(id, "g")
	u.Job = "job"
	return u
}

func TestJobHidesItsInterruptedRunFromNewConsumers(t *testing.T) {
	t.Parallel()
	for _, former := range []string{"running", "closed", "expired", "replaced"} {
		t.Run(former, func(t *testing.T) {
			t.Parallel()
			rdb, c := single(t)
			killed := consume(t, c, "g", "A", 10, source)
			r := beginRun(t, c, ofJob("r1"))
			r.write(1)
			leave(t, c, killed)

			switch former {
			case "closed":
				r.close()
			case "expired":
				ageHeartbeat(t, rdb, time.Hour)
				must(t, c.TendRuns(t.Context(), true))
			case "replaced":
				_, err := c.UpdateRun(t.Context(), source, ofJob("r2"))
				must(t, err)
			}

			m := consume(t, c, "g", "B", 10, source)
			wantRuns(t, c, m)
			acknowledge(t, c, m, wantTaken(t, c, m, 1))
			wantRuns(t, c, m)

			r = beginRun(t, c, ofJob("r2"))
			r.write(2)
			acknowledge(t, c, m, wantTaken(t, c, m, 2))
			r.close()
			wantRuns(t, c, m, "r2 ended")
		})
	}
}

func TestJobReplacesOnlyItsOwnRun(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	m := consume(t, c, "g", "A", 10, source)
	beginRun(t, c, ofJob("r1"))
	ageHeartbeat(t, rdb, -time.Hour)

	_, err := c.UpdateRun(t.Context(), source, groupstore.RunUpdate{ID: "r2", Job: "other"})
	wantError(t, "a run of another job", err, wire.ErrConflict)

	// No agent listens for the consumer, so the new run takes it for dead.
	got, err := c.UpdateRun(t.Context(), source, ofJob("r2"))
	if want := (groupstore.RunGroup{Interrupted: true}); err != nil || got.Groups["g"] != want {
		t.Errorf("got %+v, %v, want the group as %+v", got, err, want)
	}
	wantRuns(t, c, m, "r1 ended: its job was started again")
}

func TestJobEndReachesConsumerThatCameBetweenTwoRequests(t *testing.T) {
	t.Parallel()
	_, c := single(t)
	leave(t, c, consume(t, c, "g", "A", 10, source))
	r := beginRun(t, c, ofJob("r1"))
	r.write(1)
	r.close()

	m := consume(t, c, "g", "B", 10, source)
	acknowledge(t, c, m, wantTaken(t, c, m, 1))
	must(t, c.TendRuns(t.Context(), false))
	r.close()
	wantRuns(t, c, m, "r1 ended")
}
