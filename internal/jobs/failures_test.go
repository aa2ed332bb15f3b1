package jobs_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/schedule"
	"github.com/framedb/framedb/internal/lib/jobwire"
)

func TestJobNamesItsFailures(t *testing.T) {
	runCases(t, map[string]func(*fixture){
		"LaterRunTriesThemLast":        testLaterRunTriesThemLast,
		"KillerWaitsForARetry":         testKillerWaitsForARetry,
		"BadBeginningStillFinishes":    testBadBeginningStillFinishes,
		"TimeoutTakesTheObjectAway":    testTimeoutTakesTheObjectAway,
		"LongKeyAndDamageFailByName":   testLongKeyAndDamageFailByName,
		"FullBucketPausesWithoutBlame": testFullBucketPausesWithoutBlame,
		"UnreachableInputPauses":       testUnreachableInputPauses,
		"TroubledWorkerHoldsUpNoOther": testTroubledWorkerHoldsUpNoOther,
		"LeavingWorkerGetsItsCounts":   testLeavingWorkerGetsItsCounts,
		"ChangedInputIsProcessedAgain": testChangedInputIsProcessedAgain,
		"NewerResultIsNeverReplaced":   testNewerResultIsNeverReplaced,
		"PartOfAResultIsNeverStored":   testPartOfAResultIsNeverStored,
		"IdleWorkerRecalls":            testIdleWorkerRecalls,
	})
}

func failureOf(key string) string {
	return "corpus/results/upper.failed/" + objects.SumOf([]byte(key)).String()
}

func testLaterRunTriesThemLast(fx *fixture) {
	fx.put("corpus/docs/a", "bad")
	last := fx.connect("corpus/upper", docs).finish(0, 1, "docs/a", "docs/a", "docs/a")

	for _, failures := range [][]wire.JobFailure{last.Failures, fx.status("corpus/upper").Failures} {
		if len(failures) != 1 || fmt.Sprintln(failures[0].Key, failures[0].Message, failures[0].Traceback, failures[0].Node) != "docs/a it is bad line 1 n1\n" {
			fx.t.Errorf("got the failures %+v, want that of docs/a", failures)
		}
	}

	// The bug is mended.
	fx.putDocs("z")
	w := fx.connect("corpus/upper", docs)
	for _, want := range []string{"docs/z", "docs/a"} {
		m := w.take()
		if m.Item.Key != want {
			fx.t.Errorf("got %s, want %s", m.Item.Key, want)
		}
		w.Answer(m.ID, "fine")
	}

	w.finish(2, 0)
	if fx.exists(failureOf("docs/a")) {
		fx.t.Error("the failure stays beside the result")
	}
}

func testKillerWaitsForARetry(fx *fixture) {
	fx.putDocs("a", "b")
	for range schedule.MaxCrashes {
		w := fx.connect("corpus/upper", docs)
		m := w.await(jobwire.OpItem)
		if m.Item.Key != "docs/a" {
			m = w.await(jobwire.OpItem)
		}
		w.Start(m.ID)
		w.Close()
		fx.awaitNoWorkers("corpus/upper")
	}

	last := fx.connect("corpus/upper", docs).finish(1, 1, "docs/b")
	if len(last.Failures) != 1 || last.Failures[0].Crashes != schedule.MaxCrashes {
		fx.t.Errorf("got the failures %+v, want three crashes", last.Failures)
	}
	fx.connect("corpus/upper", docs).finish(1, 1)

	fx.call(http.MethodPost, "/v1/jobs/corpus/upper/retry", "{}")
	if job := fx.status("corpus/upper"); job.Left != 1 || job.Failed != 0 {
		fx.t.Errorf("got %+v after a retry, want one left", job.JobProgress)
	}
	fx.connect("corpus/upper", docs).finish(2, 0, "docs/a")
}

func testBadBeginningStillFinishes(fx *fixture) {
	const bad = schedule.MaxStreak + schedule.MaxDistant
	for i := range bad {
		fx.putDocs(fmt.Sprintf("bad%02d", i))
	}

	last, _ := fx.connect("corpus/upper", docs).run()
	if !strings.Contains(last.Message, "the first 20 objects") || len(last.Failures) != 1 || last.Failures[0].Traceback != "line 1" {
		fx.t.Errorf("got %+v, want a stop with the traceback", last)
	}

	fx.putDocs("good")
	if last, _ = fx.connect("corpus/upper", docs).run(); *last.Progress != (wire.JobProgress{Done: 1, Failed: bad}) || last.Message != "" {
		fx.t.Errorf("got %+v and %q in the second run, want the end", last.Progress, last.Message)
	}
}

func testTimeoutTakesTheObjectAway(fx *fixture) {
	fx.putDocs("a")
	hanging := fx.connect("corpus/upper", jobwire.Hello{Folder: "docs/", TimeoutMS: 1})
	m := hanging.take()
	if revoked := hanging.await(jobwire.OpRevoke); revoked.ID != m.ID {
		fx.t.Errorf("got item %d revoked, want %d", revoked.ID, m.ID)
	}

	other := fx.connect("corpus/upper", docs)
	again := other.take()
	hanging.Answer(m.ID, "too late")
	other.Answer(again.ID, "A")

	other.finish(1, 0)
	hanging.finish(1, 0)
	fx.wantResults("corpus/upper", map[string]string{"docs/a": "A"})
}

func testLongKeyAndDamageFailByName(fx *fixture) {
	fx.putDocs("a", strings.Repeat("k", 245), "z")
	fx.files.DamageMetadata(fx.t, "docs/z")

	failures := fx.connect("corpus/upper", docs).finish(1, 2, "docs/a").Failures
	if len(failures) != 2 || !strings.Contains(failures[0].Message, "9 bytes longer") || !strings.Contains(failures[1].Message, "damaged") {
		fx.t.Errorf("got the failures %+v, want the long key and the damage", failures)
	}
}

func (w worker) awaitPause(words string) {
	w.t.Helper()
	for !strings.Contains(w.await(jobwire.OpProgress).Progress.Paused, words) {
	}
}

func testFullBucketPausesWithoutBlame(fx *fixture) {
	fx.putDocs("a")
	fx.leaveRoom(1000)

	w := fx.connect("corpus/upper", docs)
	w.Answer(w.take().ID, strings.Repeat("x", 2000))
	w.awaitPause("bucket corpus is full")
	if job := fx.status("corpus/upper"); !strings.Contains(job.Paused, "is full") || job.Failed != 0 {
		fx.t.Errorf("got %+v, want a pause and no failure", job.JobProgress)
	}

	fx.resize("")
	w.finish(1, 0)
}

func testUnreachableInputPauses(fx *fixture) {
	fx.putDocs("a")
	w := fx.connect("corpus/upper", docs)

	w.Send(jobwire.Message{Op: jobwire.OpReturn, ID: w.take().ID, Message: "the disk is not mounted"})
	fx.awaitStatus("corpus/upper", func(job wire.Job) bool { return job.Paused == "the disk is not mounted" })
	w.finish(1, 0, "docs/a")
}

func testTroubledWorkerHoldsUpNoOther(fx *fixture) {
	fx.putDocs("a")
	troubled := fx.connect("corpus/upper", docs)
	m := troubled.take()
	healthy := fx.connect("corpus/upper", docs)
	healthy.await(jobwire.OpProgress)

	troubled.Send(jobwire.Message{Op: jobwire.OpReturn, ID: m.ID, Message: "no route"})
	troubled.awaitPause("no route; other workers go on")
	m = healthy.take()
	if job := fx.status("corpus/upper"); job.Paused != "" {
		fx.t.Errorf("got the pause %q, want none while a worker can go on", job.Paused)
	}

	healthy.Send(jobwire.Message{Op: jobwire.OpReturn, ID: m.ID, Message: "no disk"})
	fx.awaitStatus("corpus/upper", func(job wire.Job) bool { return job.Paused == "no disk" })

	healthy.Close()
	troubled.finish(1, 0, "docs/a")
}

func testLeavingWorkerGetsItsCounts(fx *fixture) {
	fx.putDocs("a", "b")
	w := fx.connect("corpus/upper", docs)

	w.Answer(w.take().ID, "A")
	w.Send(jobwire.Message{Op: jobwire.OpBye})
	if end := w.await(jobwire.OpEnd); end.Stored != 1 || *end.Progress != (wire.JobProgress{Done: 1, Left: 1}) {
		fx.t.Errorf("got %d stored and %+v, want 1 stored, 1 done and 1 left", end.Stored, end.Progress)
	}
}

func testChangedInputIsProcessedAgain(fx *fixture) {
	fx.putDocs("a")
	w := fx.connect("corpus/upper", docs)
	m := w.take()

	fx.put("corpus/docs/a", "changed")
	w.Answer(m.ID, "A")
	w.finish(1, 0, "docs/a")
	fx.wantResults("corpus/upper", map[string]string{"docs/a": "CHANGED"})
}

// Another coordinator stores a newer result, which has the same bytes as the one that was listed.
func testNewerResultIsNeverReplaced(fx *fixture) {
	fx.putDocs("a")
	fx.connect("corpus/upper", docs).finish(1, 0, "docs/a")
	fx.put("corpus/docs/a", "second")

	slow := fx.connect("corpus/upper", docs)
	m := slow.take()
	fx.put("corpus/docs/a", "third")
	fx.put("corpus/results/upper/docs/a", "A", wire.HeaderMetaPrefix+"job-input", objects.SumOf([]byte("third")).String(), wire.HeaderMetaPrefix+"job-version", "1")

	slow.Answer(m.ID, "SECOND")
	slow.finish(1, 0)
	fx.wantResults("corpus/upper", map[string]string{"docs/a": "A"})
}

func testPartOfAResultIsNeverStored(fx *fixture) {
	fx.putDocs("a")
	part := jobwire.Message{Op: jobwire.OpResult, More: true, Data: make([]byte, 100_000)}

	for _, end := range []func(w worker){
		func(w worker) { w.Close() },
		func(w worker) { w.Send(jobwire.Message{Op: jobwire.OpBye}) },
		func(w worker) { w.Answer(part.ID+1, "another") },
	} {
		w := fx.connect("corpus/upper", docs)
		part.ID = w.take().ID
		w.Send(part)
		w.Send(part)

		end(w)
		fx.awaitNoWorkers("corpus/upper")
		if fx.exists("corpus/results/upper/docs/a") {
			fx.t.Fatal("a part of a result was stored")
		}
	}

	w := fx.connect("corpus/upper", docs)
	part.ID = w.take().ID
	w.Send(part)
	w.Send(part)
	w.Answer(part.ID, "!")
	w.finish(1, 0)

	if got := fx.call(http.MethodGet, objectPath("corpus/results/upper/docs/a"), ""); len(got) != 200_001 {
		fx.t.Errorf("got a result of %d bytes, want 200001", len(got))
	}
}

func testIdleWorkerRecalls(fx *fixture) {
	fx.putDocs("a", "b")
	busy := fx.connect("corpus/upper", docs)
	first := busy.take()

	idle := fx.connect("corpus/upper", docs)
	busy.Send(jobwire.Message{Op: jobwire.OpReturn, ID: busy.await(jobwire.OpRecall).ID})
	idle.Answer(idle.take().ID, "B")

	// The idle worker does not end while the other holds an object.
	fx.awaitStatus("corpus/upper", func(job wire.Job) bool { return job.Done == 1 && job.Workers == 2 })
	busy.Close()
	if again := idle.take(); again.Item.Key != first.Item.Key || !again.Item.Alone {
		fx.t.Errorf("got %+v after the other's death, want its object", again.Item)
	}
}
