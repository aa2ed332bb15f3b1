package groupstore_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

// wantRuns checks the runs that a consumer witnesses. Each is given as "<ID> <phase>", followed by
// ": <error>" if it has one.
func wantRuns(t *testing.T, c *cluster, m groupstore.Consumer, want ...string) {
	t.Helper()
	runs, err := c.WitnessRuns(t.Context(), m)
	must(t, err)

	var got []string
	for _, r := range runs {
		got = append(got, strings.TrimSuffix(fmt.Sprintf("%s %s: %s", r.Run, r.Phase, r.Error), ": "))
	}
	if !slices.Equal(got, want) {
		t.Errorf("%s got the runs %q, want %q", m.ID, got, want)
	}
}

func passEnd(t *testing.T, c *cluster, m groupstore.Consumer, id string) {
	t.Helper()
	must(t, c.PassEnd(t.Context(), m, wire.RunEnd{Source: source, Run: id}))
}

func TestRunEndComesBeforeLaterFrames(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	m := consume(t, c, "g", "A", 10, source)
	r := beginRun(t, c, awaiting("r1", "g"))
	r.write(1)
	wantRuns(t, c, m, "r1 running")
	acknowledge(t, c, m, wantTaken(t, c, m, 1))
	r.close()

	leaveCredit(t, rdb, c, m, 7)
	write(t, c, source, 2)
	wantTaken(t, c, m)
	wantRuns(t, c, m, "r1 ended")

	passEnd(t, c, m, "r1")
	wantTaken(t, c, m, 2)
}

func TestRunEndsComeInOrderToSlowGroup(t *testing.T) {
	t.Parallel()
	_, c := single(t)
	m := consume(t, c, "g", "A", 10, source)
	for i, id := range []string{"r1", "r2"} {
		r := beginRun(t, c, groupstore.RunUpdate{ID: id}) // awaits no group
		r.write(i + 1)
		r.close()
	}
	wantRuns(t, c, m, "r1 draining", "r2 draining")

	acknowledge(t, c, m, []groupstore.Mark{wantNext(t, c, m, 1, 0).Mark})
	wantTaken(t, c, m)
	wantRuns(t, c, m, "r1 ended", "r2 draining")

	passEnd(t, c, m, "r1")
	acknowledge(t, c, m, wantTaken(t, c, m, 2))
	wantRuns(t, c, m, "r2 ended") // Redis forgets an earlier run once all witnesses have passed its end
}

func TestRunEndSkipsConsumerThatComesLater(t *testing.T) {
	t.Parallel()
	_, c := single(t)
	first := consume(t, c, "g", "A", 10, source)
	beginRun(t, c, awaiting("r1", "g")).close()
	leave(t, c, first)

	later := consume(t, c, "g", "B", 10, source)
	write(t, c, source, 1)
	wantRuns(t, c, later)
	wantTaken(t, c, later, 1)
}

func TestRunEndReachesConsumerThatTakesOverItsFrames(t *testing.T) {
	t.Parallel()
	_, c := single(t)
	leave(t, c, consume(t, c, "g", "A", 10, source))
	r := beginRun(t, c, awaiting("r1", "g"))
	r.write(1)
	r.abort("stopped")

	m := consume(t, c, "g", "B", 10, source)
	acknowledge(t, c, m, wantTaken(t, c, m, 1))
	wantRuns(t, c, m, "r1 ended: stopped")
}

func TestFailedRunLeavesItsFramesToAwaitedGroup(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	consume(t, c, "g", "A", 1, source)
	r := beginRun(t, c, awaiting("r1", "g"))
	r.write(1, 2)
	r.abort("stopped")

	write(t, c, source, 3, 4, 5) // keep_last applies only to these
	wantCounters(t, c, "g", counters{Dropped: 2, Waiting: 3})
	wantStored(t, rdb, source, 1, 2, 5)
}

func TestRunEndFollowsItsFramesThroughAStage(t *testing.T) {
	t.Parallel()
	_, c := single(t)
	stage, next := withStage(t, c)
	u := awaiting("r1", "stage")
	u.Stages = []groupstore.RunStage{{Source: stageSource, Parent: source, Stage: "stage", Await: []wire.GroupName{"g"}}}
	r := beginRun(t, c, u)
	r.write(1, 2)
	r.close()
	wantRuns(t, c, next, "r1 running")

	forward(t, c, stage, wantTaken(t, c, stage, 1, 2)...)
	wantRuns(t, c, stage, "r1 ended")
	if got := r.close(); got.Over || got.Backlog != 2 {
		t.Errorf("after the stage: got %+v, want a backlog of 2", got)
	}

	marks := wantTaken(t, c, next, 1, 2)
	acknowledge(t, c, next, marks)
	wantRuns(t, c, next, "r1 ended")
	if got := r.close(); !got.Over || got.Error != "" {
		t.Errorf("after the last group: got %+v, want a run that has succeeded", got)
	}

	ends, err := c.RunEnds(t.Context())
	must(t, err)
	if want := marks[1].Announced(); !ends[stageSource].Equal(want) {
		t.Errorf("got the ends %v, want %v for the stage's source", ends, want)
	}
}

func TestRunEndPassesAStageWithoutConsumer(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	stage, next := withStage(t, c)
	r := beginRun(t, c, throughStage("r1"))
	r.write(1, 2)
	forward(t, c, stage, take(t, c, stage, 1)[0].Mark)
	leave(t, c, stage)
	r.abort("stopped")
	wantRuns(t, c, next, "r1 draining")

	const age = `
		local run = cjson.decode(redis.call('HGET', 'framedb:runs:over', ARGV[1]))
		run.stages[1].alone = 1
		return redis.call('HSET', 'framedb:runs:over', ARGV[1], cjson.encode(run))`
	must(t, rdb.Eval(t.Context(), age, nil, string(source)).Err())
	wantRuns(t, c, next, "r1 draining")
	acknowledge(t, c, next, wantTaken(t, c, next, 1))
	wantRuns(t, c, next, "r1 ended: stopped")

	// The stage keeps its frame for its next consumer.
	wantCounters(t, c, "stage", counters{Waiting: 1, Acknowledged: 1})
}
