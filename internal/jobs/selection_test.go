package jobs_test

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/test/testkit/jobtest"
)

func TestJobResultBelongsToItsObjectAndVersion(t *testing.T) {
	runCases(t, map[string]func(*fixture){
		"SelectionHidesNothingFromOthers":   testSelectionHidesNothingFromOthers,
		"SelectionsShareTheirCommonObjects": testSelectionsShareTheirCommonObjects,
		"RetryStopsTheOtherVersionAtOnce":   testRetryStopsTheOtherVersionAtOnce,
		"RetryStopsAWorkerThatIsCutOff":     testRetryStopsAWorkerThatIsCutOff,
		"NewBucketKnowsSupersededVersions":  testNewBucketKnowsSupersededVersions,
		"PruneDeletesOldResultsOfFailures":  testPruneDeletesOldResultsOfFailures,
		"NarrowTokenChangesNoVersion":       testNarrowTokenChangesNoVersion,
	})
}

func including(patterns ...string) wire.JobSelection { return wire.JobSelection{Include: patterns} }

func docsOf(version string) jobwire.Hello { return jobwire.Hello{Folder: "docs/", Version: version} }

func testSelectionHidesNothingFromOthers(fx *fixture) {
	fx.putDocs("a.txt", "b.jpg", "c.jpg", "D.JPG")
	fx.connect("corpus/upper", docs).run()

	narrow := jobwire.Hello{Folder: "docs/", JobSelection: wire.JobSelection{Include: []string{"*.jpg"}, Exclude: []string{"c*"}}}
	last, _ := fx.connect("corpus/upper", narrow).run()
	fx.awaitNoWorkers("corpus/upper")
	want := wire.JobProgress{Done: 1, OtherCase: 1, LeftOut: "1 .jpg, 1 .txt, 1 excluded"}
	if status := fx.status("corpus/upper"); *last.Progress != want || status.JobProgress != want {
		fx.t.Errorf("got %+v at the end and %+v in the status, want %+v", last.Progress, status.JobProgress, want)
	}

	fx.wantResults("corpus/upper", map[string]string{"docs/a.txt": "A.TXT", "docs/b.jpg": "B.JPG", "docs/c.jpg": "C.JPG", "docs/D.JPG": "D.JPG"})
	if _, keys := fx.connect("corpus/later", jobwire.Hello{Folder: "results/upper/"}).run(); len(keys) != 4 {
		fx.t.Errorf("got %v in a later job, want all four", keys)
	}

	body := fx.call(http.MethodGet, "/v1/jobs/corpus/upper/results?include=*.txt&include=*.jpg&exclude=b*&exclude=c*", "")
	if items, err := jobtest.ReadResults(bytes.NewReader(body)); err != nil || len(items) != 1 {
		fx.t.Errorf("got %d results and %v for a reader's selection, want 1", len(items), err)
	}

	fx.connect("corpus/other", jobwire.Hello{Folder: "docs/", JobSelection: including("*.TXT")}).refused("folder", "1 would in another letter case")
	fx.connect("corpus/other", jobwire.Hello{Folder: "docs/", JobSelection: wire.JobSelection{Exclude: []string{"["}}}).refused("exclude", "not a pattern")

	fx.putDocs("old/1/a", "new/old/b", "tmp/c", "new/tmp/d", "older")
	folders := wire.JobSelection{Exclude: []string{"*.*", "old", "/tmp/"}}
	fx.connect("corpus/other", jobwire.Hello{Folder: "docs/", JobSelection: folders}).finish(2, 0, "docs/new/tmp/d", "docs/older")
}

// The second worker has listed y.txt before the first has finished it.
func testSelectionsShareTheirCommonObjects(fx *fixture) {
	fx.putDocs("a", "b", "c", "d", "y.txt", "z.txt")
	texts := fx.connect("corpus/upper", jobwire.Hello{Folder: "docs/", JobSelection: including("*.txt")})
	held := texts.startAll(2)
	all := fx.connect("corpus/upper", docs)
	others := all.startAll(4)

	texts.Answer(held[0], "Y")
	for texts.await(jobwire.OpProgress).Progress.Done == 0 {
	}
	for _, id := range others {
		all.Answer(id, "other")
	}
	fx.awaitStatus("corpus/upper", func(job wire.Job) bool { return job.Done == 5 })

	texts.Answer(held[1], "Z")
	texts.finish(2, 0)
	all.finish(6, 0)
}

// The result waits for its last part while the version is taken back.
func testRetryStopsTheOtherVersionAtOnce(fx *fixture) {
	fx.putDocs("a", "b")
	fx.connect("corpus/upper", docsOf("good")).run()

	bad := fx.connect("corpus/upper", docsOf("bad"))
	held := bad.startAll(2)
	bad.Send(jobwire.Message{Op: jobwire.OpResult, ID: held[0], More: true, Data: []byte("wr")})

	fx.call(http.MethodPost, "/v1/jobs/corpus/upper/retry", `{"version": "good"}`)
	if workers := fx.status("corpus/upper").Workers; workers != 0 {
		fx.t.Errorf("got %d workers after the retry, want none", workers)
	}
	bad.Answer(held[0], "ong")
	bad.Answer(held[1], "wrong")

	bad.refused("version", "superseded")
	fx.wantResults("corpus/upper", map[string]string{"docs/a": "A", "docs/b": "B"})
}

// No coordinator can tell this worker's agent of the retry.
func testRetryStopsAWorkerThatIsCutOff(fx *fixture) {
	fx.putDocs("a")
	fx.connect("corpus/upper", docsOf("good")).run()

	ours, theirs := net.Pipe()
	go fx.secondService(func(string) {}).ServeNotes("corpus", theirs)

	var isDialed atomic.Bool
	cfg := fx.serviceConfig(func(string) {})
	cfg.Alive = func(wire.NodeName) bool { return true }
	cfg.Node, cfg.Dial = "n2", func(context.Context, wire.NodeName, wire.FrameDBID) (io.ReadWriteCloser, error) {
		if isDialed.Swap(true) {
			return nil, net.ErrClosed
		}
		return ours, nil
	}

	send, receive := fx.pipeTo(fx.newService(cfg), jobs.Scope{}, docsOf("bad"))
	item := receive()
	for item.Op != jobwire.OpItem {
		item = receive()
	}

	ours.Close()
	for m := receive(); m.Progress == nil || m.Progress.Paused == ""; {
		m = receive()
	}

	fx.call(http.MethodPost, "/v1/jobs/corpus/upper/retry", `{"version": "good"}`)
	send(jobwire.Message{Op: jobwire.OpResult, ID: item.ID, Data: []byte("wrong")})
	send(jobwire.Message{Op: jobwire.OpBye})
	for receive().Op != jobwire.OpEnd {
	}
	fx.wantResults("corpus/upper", map[string]string{"docs/a": "A"})
}

func testNewBucketKnowsSupersededVersions(fx *fixture) {
	fx.addMember("site-b", "b")
	fx.connect("site/upper", docsOf("old")).run()
	fx.connect("site/upper", docsOf("new")).run()

	fx.addMember("site-a", "a")
	fx.connect("site/upper", docsOf("old")).refused("version", "superseded")
	if fx.exists("site-a/results/upper.json") {
		fx.t.Error("a superseded worker has claimed the new bucket")
	}

	fx.connect("site/upper", docsOf("new")).finish(2, 0, "docs/a")
	fx.connect("site-a/upper", docsOf("old")).refused("version", "superseded")
}

func testPruneDeletesOldResultsOfFailures(fx *fixture) {
	fx.putDocs("a", "bad")
	w := fx.connect("corpus/upper", docs)
	for _, id := range w.startAll(2) {
		w.Answer(id, "old")
	}
	w.finish(2, 0)

	fx.connect("corpus/upper", docsOf("2")).run()
	fx.connect("corpus/upper", jobwire.Hello{Folder: "docs/", Version: "2", JobSelection: including("a")}).finish(1, 0)

	got := decode[wire.ChangedJob](fx, http.MethodPost, "/v1/jobs/corpus/upper/prune", "")
	if got != (wire.ChangedJob{Results: 1}) || fx.exists("corpus/results/upper/docs/bad") {
		fx.t.Errorf("got %+v pruned, want the old result of docs/bad", got)
	}
}

func testNarrowTokenChangesNoVersion(fx *fixture) {
	fx.put("corpus/vault%3F1%3F1__a", "a")
	fx.put("corpus/gate%3F1%3F1__a", "a")
	for _, version := range []string{"1", "2"} {
		fx.connect("corpus/upper", jobwire.Hello{Version: version}).run()
	}

	s, gate := fx.secondService(func(string) {}), jobs.Scope{Narrow: true, Sources: []string{"gate"}}
	_, retryErr := s.Retry(fx.t.Context(), upper, gate, "1")
	_, next := fx.joinWithin(s, gate, jobwire.Hello{Version: "3"})

	for _, err := range []*wire.Error{wire.AsError(retryErr), next().Error} {
		if err == nil || err.Code != wire.CodeForbidden || !strings.Contains(err.Message, "change its version") {
			fx.t.Errorf("got %v, want a refusal of the version", err)
		}
	}
	if version := fx.status("corpus/upper").Version; version != "2" {
		fx.t.Errorf("got the version %s, want 2", version)
	}
}
