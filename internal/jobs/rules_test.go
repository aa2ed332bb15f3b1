package jobs_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/raftstore/state"
)

func TestJobBlamesOnlyWhatIsAtFault(t *testing.T) {
	runCases(t, map[string]func(*fixture){
		"OutagePausesTheWorker":          testOutagePausesTheWorker,
		"FinalFailureIsNotRepeated":      testFinalFailureIsNotRepeated,
		"LargeResultsHoldUpNoSmallOnes":  testLargeResultsHoldUpNoSmallOnes,
		"WaitingResultEndsWithItsInput":  testWaitingResultEndsWithItsInput,
		"SlowResultHasNoOpenUpload":      testSlowResultHasNoOpenUpload,
		"FollowerTriesFailuresAgain":     testFollowerTriesFailuresAgain,
		"ArrivalsHoldUpNoWorker":         testArrivalsHoldUpNoWorker,
		"ArrivalsForAFollowerHoldUpNone": testArrivalsForAFollowerHoldUpNone,
		"EndlessChangesHoldUpNoWorker":   testEndlessChangesHoldUpNoWorker,
	})
}

func (fx *fixture) resize(size string) {
	fx.Propose(state.UpdateStorage{ID: "corpus", UpdateStorage: wire.UpdateStorage{Bodies: &wire.UpdateBodies{Size: &size}}})
}

// leaveRoom gives the bucket 256 KiB, and fills all but about so many bytes.
func (fx *fixture) leaveRoom(free int) {
	fx.put("corpus/filler", strings.Repeat("x", 256<<10-free))
	fx.resize("256Ki")
}

// serve calls f for each item until the job ends, and returns the last message.
func (w worker) serve(f func(*jobwire.Message)) *jobwire.Message {
	w.t.Helper()
	for {
		m, err := w.Receive()
		must(w.t, err)

		switch m.Op {
		case jobwire.OpEnd, jobwire.OpError:
			return m
		case jobwire.OpItem:
			w.Start(m.ID)
			f(m)
		}
	}
}

func testOutagePausesTheWorker(fx *fixture) {
	for i := range 30 {
		fx.putDocs(fmt.Sprint(i))
	}
	w := fx.connect("corpus/upper", docs)
	w.Answer(w.take().ID, "fine")

	// The outage ends when the worker is told that it pauses.
	for isPaused := false; !isPaused; {
		m, err := w.Receive()
		must(fx.t, err)
		if m.Op == jobwire.OpItem {
			w.Start(m.ID)
			w.Send(jobwire.Message{Op: jobwire.OpFail, ID: m.ID, Message: "429"})
		}
		isPaused = m.Progress != nil && (strings.Contains(m.Progress.Paused, "only now and then") || m.Op == jobwire.OpEnd)
	}

	if last, _ := w.run(); *last.Progress != (wire.JobProgress{Done: 30}) {
		fx.t.Errorf("got %+v, want all done", last.Progress)
	}
}

func testFinalFailureIsNotRepeated(fx *fixture) {
	fx.putDocs("a")
	w := fx.connect("corpus/upper", docs)

	w.Send(jobwire.Message{Op: jobwire.OpFail, ID: w.take().ID, Message: "a set", Final: true})
	w.finish(0, 1)
}

func testLargeResultsHoldUpNoSmallOnes(fx *fixture) {
	sizes := map[string]int{"0-above": 300_000, "1-above-in-parts": 300_000, "z": 1}
	for i := range 6 {
		sizes[fmt.Sprint("waits-", i)] = 100_000
		sizes[fmt.Sprint("waits-in-parts-", i)] = 200_000
	}
	for name := range sizes {
		fx.putDocs(name)
	}
	fx.leaveRoom(20_000)

	w := fx.connect("corpus/upper", docs)
	for range sizes {
		m := w.take()
		result := strings.Repeat("x", sizes[string(m.Data)])
		if strings.Contains(m.Item.Key, "in-parts") {
			w.Send(jobwire.Message{Op: jobwire.OpResult, ID: m.ID, More: true, Data: []byte(result)})
			result = ""
		}
		w.Answer(m.ID, result)
	}
	fx.awaitStatus("corpus/upper", func(job wire.Job) bool {
		return job.Done == 1 && job.Failed == 2 && strings.Contains(job.Paused, "is full")
	})

	fx.resize("")
	for _, failure := range w.finish(13, 2).Failures {
		if !strings.Contains(failure.Message, "larger than the 256") {
			fx.t.Errorf("got %+v, want the bucket's size as the cause", failure)
		}
	}
}

func testWaitingResultEndsWithItsInput(fx *fixture) {
	fx.putDocs("a")
	fx.leaveRoom(1000)
	w := fx.connect("corpus/upper", docs)

	w.Answer(w.take().ID, strings.Repeat("x", 2000))
	w.awaitPause("is full")
	fx.remove("corpus/docs/a")
	w.finish(0, 0)
}

// The sweep gives up uploads that are silent, so none may be open while a program writes.
func testSlowResultHasNoOpenUpload(fx *fixture) {
	fx.putDocs("a")
	w := fx.connect("corpus/upper", docs)
	id := w.take().ID

	// The socket holds far less than this.
	for range 3 {
		w.Send(jobwire.Message{Op: jobwire.OpResult, ID: id, More: true, Data: make([]byte, jobwire.MaxData)})
	}
	var uploads int
	must(fx.t, fx.files.DB.QueryRow("SELECT COUNT(*) FROM framedb_uploads WHERE dead < 2").Scan(&uploads))
	if uploads != 0 {
		fx.t.Errorf("got %d uploads before the last part, want none", uploads)
	}

	w.Answer(id, "!")
	w.finish(1, 0)
}

func testFollowerTriesFailuresAgain(fx *fixture) {
	fx.putDocs("a")
	w := fx.connect("corpus/upper", jobwire.Hello{Folder: "docs/", Follow: true})

	// failNow lets the object fail, and returns its record once that differs from the former one.
	failNow := func(former objects.Info) (record objects.Info) {
		for range 3 {
			w.Send(jobwire.Message{Op: jobwire.OpFail, ID: w.take().ID})
		}
		testkit.Until(fx.t, "the failure is stored", testkit.Holds(func() bool {
			page := decode[objects.Page](fx, http.MethodGet, "/v1/framedbs/corpus/objects?prefix=results/upper.failed/", "")
			if len(page.Objects) == 1 {
				record = page.Objects[0]
			}
			return record.Sum != former.Sum && len(page.Objects) == 1
		}))
		return record
	}

	// age makes the record due, for an object that has been failing this long.
	age := func(record objects.Info, by time.Duration) objects.Info {
		record.User["job-since"] = time.Now().Add(-by).Format(time.RFC3339)
		record.User["job-due"] = record.User["job-since"]
		var header []string
		for name, value := range record.User {
			header = append(header, wire.HeaderMetaPrefix+name, value)
		}
		fx.put(failureOf("docs/a"), "{}", header...)
		return objects.Info{Sum: objects.SumOf([]byte("{}"))}
	}

	record := failNow(objects.Info{})
	testkit.Until(fx.t, "the status has a notice", testkit.Holds(func() bool {
		return strings.Contains(string(fx.call(http.MethodGet, "/v1/findings", "")), "job upper of corpus has 1 failed object")
	}))

	record = failNow(age(record, time.Hour))
	if due, _ := time.Parse(time.RFC3339, record.User["job-due"]); time.Until(due).Round(time.Hour) != time.Hour {
		fx.t.Errorf("got %v after an hour of failures, want the next attempt in an hour", record.User)
	}
	if record = failNow(age(record, 25*time.Hour)); record.User["job-due"] != "" {
		fx.t.Errorf("got %v after a day of failures, want no further attempt", record.User)
	}
}

// putLater stores an object with a later time than all before it.
func (fx *fixture) putLater(name, text string) {
	fx.t.Helper()
	before := time.Now().UnixMilli() // times have milliseconds, by this machine's clock
	testkit.Eventually(fx.t, testkit.Holds(func() bool { return time.Now().UnixMilli() > before+1 }))
	fx.put(name, text)
}

func testArrivalsHoldUpNoWorker(fx *fixture) {
	fx.putDocs("a", "b")
	w := fx.connect("corpus/upper", docs)

	calls := 0
	last := w.serve(func(m *jobwire.Message) {
		if calls++; calls < 20 {
			fx.putLater(fmt.Sprint("corpus/docs/new-", calls), "")
		}
		w.Answer(m.ID, "")
	})
	if *last.Progress != (wire.JobProgress{Done: 2, Left: 2}) {
		fx.t.Errorf("got %+v, want the two objects of the start done, and two left", last.Progress)
	}
}

func testArrivalsForAFollowerHoldUpNone(fx *fixture) {
	fx.putDocs("a")
	w := fx.connect("corpus/upper", jobwire.Hello{Folder: "docs/"})
	first := w.startAll(1)[0]

	// The follower has nothing, so it gets the next object, and never finishes that.
	follower := fx.connect("corpus/upper", jobwire.Hello{Folder: "docs/", Follow: true})
	follower.await(jobwire.OpProgress)
	fx.putLater("corpus/docs/new", "")
	follower.take()

	w.Answer(first, "A")
	if last, _ := w.run(); *last.Progress != (wire.JobProgress{Done: 1, Left: 1}) {
		fx.t.Errorf("got %+v, want the end with one object left", last.Progress)
	}
}

func testEndlessChangesHoldUpNoWorker(fx *fixture) {
	fx.putDocs("latest")
	w := fx.connect("corpus/upper", docs)

	calls := 0
	last := w.serve(func(m *jobwire.Message) {
		if calls++; calls < 20 {
			fx.putLater("corpus/docs/latest", fmt.Sprint(calls))
		}
		w.Answer(m.ID, "")
	})
	if *last.Progress != (wire.JobProgress{Left: 1}) || calls != 6 {
		fx.t.Errorf("got %+v after %d calls, want the object left after 6", last.Progress, calls)
	}
}
