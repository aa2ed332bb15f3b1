package groupstore_test

import (
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

func ofJob(id string) groupstore.RunUpdate {
	u := awaiting(id, "g")
	u.Job, u.Progress, u.NameFailures = "job", true, true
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
				_, _, err := c.UpdateRunAfter(t.Context(), source, ofJob("r2"), groupstore.Progress{})
				must(t, err)
			}

			m := consume(t, c, "g", "B", 10, source)
			wantRuns(t, c, m)
			wantTaken(t, c, m)
			wantRuns(t, c, m)

			r = beginRun(t, c, ofJob("r2"))
			r.write(2)
			acknowledge(t, c, m, []groupstore.Mark{wantNext(t, c, m, 2, 1).Mark})
			wantGivenUp(t, r.close())
			wantRuns(t, c, m, "r2 ended")
			wantCounters(t, c, "g", counters{Acknowledged: 1, Dropped: 1})
			wantStored(t, rdb, source, 2)
		})
	}
}

func TestJobReplacesOnlyItsOwnRun(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	m := consume(t, c, "g", "A", 10, source)
	beginRun(t, c, ofJob("r1"))
	ageHeartbeat(t, rdb, -time.Hour)

	_, _, err := c.UpdateRunAfter(t.Context(), source, groupstore.RunUpdate{ID: "r2", Job: "other"}, groupstore.Progress{})
	wantError(t, "a run of another job", err, wire.ErrConflict)

	// No agent listens for the consumer, so the new run takes it for dead.
	got, _, err := c.UpdateRunAfter(t.Context(), source, ofJob("r2"), groupstore.Progress{})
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
	r.heartbeat()
	acknowledge(t, c, m, wantTaken(t, c, m, 1))
	late := consume(t, c, "g", "C", 10, source)
	must(t, c.TendRuns(t.Context(), false))
	r.close()
	wantRuns(t, c, m, "r1 ended")
	wantRuns(t, c, late, "r1 ended")
}

func TestJobPushesNoFrameToConsumerThatItsWriterHasNotSeen(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	leave(t, c, consume(t, c, "g", "A", 10, source))
	r := beginRun(t, c, ofJob("r1"))

	m := consume(t, c, "g", "B", 10, source)
	leaveCredit(t, rdb, c, m, 7)
	r.write(1)
	wantCounters(t, c, "g", counters{Waiting: 1})
}

func TestJobDiscardsOnlyItsOwnFrames(t *testing.T) {
	t.Parallel()
	_, c := single(t)
	leave(t, c, consume(t, c, "g", "A", 10, source))
	write(t, c, source, 1)
	r := beginRun(t, c, ofJob("r1"))
	r.write(2, 3)
	r.abort("stopped")
	write(t, c, source, 4)

	m := consume(t, c, "g", "B", 10, source)
	acknowledge(t, c, m, wantTaken(t, c, m, 1))
	wantNext(t, c, m, 4, 2)
}

func TestJobHidesItsFramesBehindOneThatIsHeldBack(t *testing.T) {
	t.Parallel()
	_, c := single(t)
	killed := worker(t, c, "A", "{}")
	write(t, c, source, 1)
	r := beginRun(t, c, ofJob("r1"))
	r.write(2)
	returnFrames(t, c, killed, backoff, wantNext(t, c, killed, 1, 0).Mark)
	leave(t, c, killed)
	r.abort("stopped")

	wantTaken(t, c, worker(t, c, "B", "{}"))
}

func TestJobHidesItsFramesBehindOneThatIsLost(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	leave(t, c, consume(t, c, "g", "A", 10, source))
	write(t, c, source, 1)
	r := beginRun(t, c, ofJob("r1"))
	r.write(2)
	r.abort("stopped")
	must(t, rdb.Del(t.Context(), key(1).Count()).Err())

	wantTaken(t, c, consume(t, c, "g", "B", 10, source))
	wantCounters(t, c, "g", counters{Dropped: 1, Lost: 1})
}

func TestJobLeavesItsFramesToConsumersThatStay(t *testing.T) {
	t.Parallel()
	_, c := single(t)
	m := consume(t, c, "g", "A", 10, source)
	r := beginRun(t, c, ofJob("r1"))
	r.write(1, 2)
	r.abort("stopped")

	wantRuns(t, c, m, "r1 draining")
	acknowledge(t, c, m, wantTaken(t, c, m, 1, 2))
	wantRuns(t, c, m, "r1 ended: stopped")
}

func TestJobGivesAReturnedFrameToNobodyOnceItHasResumed(t *testing.T) {
	t.Parallel()
	_, c := single(t)
	m := consume(t, c, "g", "A", 10, source)
	beginRun(t, c, ofJob("r1")).write(1)
	marks := wantTaken(t, c, m, 1)
	beginRun(t, c, ofJob("r2"))

	returnFrames(t, c, m, groupstore.Return{}, marks...)
	wantTaken(t, c, m)
	wantCounters(t, c, "g", counters{Dropped: 1})
}

// The frames of a consumer that has died with its agent come back while the next run is under way.
func TestJobDiscardsFramesThatComeBackLate(t *testing.T) {
	for _, job := range []string{"job", "other", ""} {
		t.Run("next="+job, func(t *testing.T) {
			p := newPool(t)
			u := throughStage("r1")
			u.Job = "job"
			r := beginRun(t, p.cluster, u)
			p.overtake(2)
			const left = 300 // more than one step discards
			for n := range left {
				r.write(10 + n)
			}
			r.abort("stopped")
			leave(t, p.cluster, p.fast)
			leave(t, p.cluster, p.next)

			p.fast, p.next = p.worker("new"), consume(t, p.cluster, "g", "B", 1000, stageSource)
			u = throughStage("r2")
			u.Job, u.Progress, u.NameFailures = job, true, true
			r = beginRun(t, p.cluster, u)
			r.write(1000)
			for range 3 {
				wantTaken(t, p.cluster, p.fast)
			}

			leave(t, p.cluster, p.slow)
			forward(t, p.cluster, p.fast, wantNext(t, p.cluster, p.fast, 1000, left+1).Mark)
			acknowledge(t, p.cluster, p.next, []groupstore.Mark{wantNext(t, p.cluster, p.next, 1000, 1).Mark})
			wantGivenUp(t, r.heartbeat())
			if got := r.close(); !got.Over || got.Error != "" {
				t.Errorf("got %+v, want a good end", got)
			}
			wantRuns(t, p.cluster, p.next, "r2 ended")
		})
	}
}

func TestJobEndPassesAStageThatWasKilled(t *testing.T) {
	t.Parallel()
	_, c := single(t)
	stage, next := withStage(t, c)
	u := throughStage("r1")
	u.Job = "job"
	r := beginRun(t, c, u)
	r.write(1)
	leave(t, c, stage)
	r.abort("stopped")

	wantRuns(t, c, next, "r1 ended: stopped")
}

func TestJobThatLibrary11HasEndedKeepsNoConsumerOut(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	leave(t, c, consume(t, c, "g", "A", 10, source))
	beginRun(t, c, ofJob("r1")).write(1)
	must(t, rdb.Del(t.Context(), "framedb:runs").Err())

	wantTaken(t, c, consume(t, c, "g", "B", 10, source), 1)
}
