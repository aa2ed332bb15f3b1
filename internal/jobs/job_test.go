package jobs_test

import (
	"bytes"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/test/testkit/jobtest"
)

func TestJobFindsItsWork(t *testing.T) {
	runCases(t, map[string]func(*fixture){
		"OnlyWhatHasNoResult":       testOnlyWhatHasNoResult,
		"NewVersionSupersedes":      testNewVersionSupersedes,
		"UsersResultsAreNotSkipped": testUsersResultsAreNotSkipped,
		"WrongRequestStoresNothing": testWrongRequestStoresNothing,
		"ResultsOutliveDefinition":  testResultsOutliveTheirDefinition,
		"WholeBucketSkipsResults":   testWholeBucketSkipsResults,
		"LaterJobTakesResults":      testLaterJobTakesResults,
		"FollowerGetsNewObjects":    testFollowerGetsNewObjects,
		"SetStoresBesideEachInput":  testSetStoresBesideEachInput,
		"ResultExpiresWithItsInput": testResultExpiresWithItsInput,
		"PruneAndRemove":            testPruneAndRemove,
	})
}

func testOnlyWhatHasNoResult(fx *fixture) {
	fx.putDocs("a", "b", "c")
	fx.put("corpus/docs2/other", "other")
	fx.put("corpus/docs/folder/", "")

	fx.connect("corpus/upper", jobwire.Hello{Folder: "docs"}).finish(3, 0, "docs/a", "docs/b", "docs/c")
	fx.connect("corpus/upper", docs).finish(3, 0)

	fx.putDocs("a") // the same bytes
	fx.put("corpus/docs/b", "changed")
	fx.remove("corpus/docs/c")
	fx.wantResults("corpus/upper", map[string]string{"docs/a": "A"})

	if last := fx.connect("corpus/upper", docs).finish(2, 0, "docs/b"); last.Stored != 1 {
		fx.t.Errorf("got %d stored results, want 1", last.Stored)
	}
	fx.wantResults("corpus/upper", map[string]string{"docs/a": "A", "docs/b": "CHANGED"})
}

func testNewVersionSupersedes(fx *fixture) {
	fx.putDocs("a")
	old := fx.connect("corpus/upper", docs)
	late := old.take()

	fx.connect("corpus/upper", jobwire.Hello{Folder: "docs/", Version: "2"}).finish(1, 0, "docs/a")
	old.Answer(late.ID, "of version 1")
	old.refused("version", "framedb job retry corpus upper --version 1")
	fx.connect("corpus/upper", docs).refused("version", "superseded")
	fx.wantResults("corpus/upper", map[string]string{"docs/a": "A"})

	follower := fx.connect("corpus/upper", jobwire.Hello{Folder: "docs/", Version: "2", Follow: true})
	fx.awaitStatus("corpus/upper", func(job wire.Job) bool { return job.Workers == 1 })
	if status, answer := fx.request(http.MethodPost, "/v1/jobs/corpus/upper/retry", `{"version": "3"}`); status != http.StatusBadRequest {
		fx.t.Errorf("got %d %s for a version that the job has never had, want 400", status, answer)
	}

	fx.call(http.MethodPost, "/v1/jobs/corpus/upper/retry", `{"version": "1"}`)
	follower.refused("version", "--version 2")
	fx.wantResults("corpus/upper", map[string]string{})
	fx.connect("corpus/upper", docs).finish(1, 0, "docs/a")
}

// The rebuild of a bucket brings back the large results, and not the definition.
func testResultsOutliveTheirDefinition(fx *fixture) {
	fx.putDocs("a", "b")
	fx.connect("corpus/upper", docs).finish(2, 0, "docs/a", "docs/b")
	fx.awaitNoWorkers("corpus/upper")
	fx.remove("corpus/results/upper.json")
	fx.remove("corpus/results/upper/docs/b")

	fx.put("corpus/results/upper/notes", "of a user")
	fx.connect("corpus/upper", docs).refused("name", "no job has stored")
	fx.remove("corpus/results/upper/notes")

	fx.connect("corpus/upper", docs).finish(2, 0, "docs/b")
	fx.wantResults("corpus/upper", map[string]string{"docs/a": "A", "docs/b": "B"})
}

func testUsersResultsAreNotSkipped(fx *fixture) {
	fx.putDocs("a")
	fx.connect("corpus/other", docs).finish(1, 0, "docs/a")

	for _, key := range []string{"results/table.csv", "results/scores.json", "results/trial/a", "results/other.old/a", "results/other"} {
		fx.put("corpus/"+key, "{}")
		fx.connect("corpus/upper", jobwire.Hello{}).refused("folder", "corpus/"+key)
		fx.remove("corpus/" + key)
	}
	fx.wantLeftOut(fx.connect("corpus/upper", jobwire.Hello{}).finish(1, 0, "docs/a"), "")

	follower := fx.connect("corpus/upper", jobwire.Hello{Follow: true})
	fx.awaitStatus("corpus/upper", func(job wire.Job) bool { return job.Workers == 1 })
	fx.put("corpus/results/trial/a", "a")
	last := fx.connect("corpus/upper", jobwire.Hello{}).finish(1, 0)
	follower.Close()
	fx.wantLeftOut(last, "1 object in results/, where jobs take none")

	excluding := jobwire.Hello{JobSelection: wire.JobSelection{Exclude: []string{"results/*"}}}
	fx.wantLeftOut(fx.connect("corpus/upper", excluding).finish(1, 0), "1 excluded")
}

func testWrongRequestStoresNothing(fx *fixture) {
	fx.putDocs("a")
	fx.put("corpus/texts/a", "a")
	fx.put("corpus/results/filled/x", "x")
	fx.put("corpus/results/other.json", "{}")
	fx.connect("corpus/upper", docs).finish(1, 0, "docs/a")

	fx.connect("corpus/upper", jobwire.Hello{Folder: "texts/"}).refused("name", "framedb job remove corpus upper")
	fx.connect("corpus/filled", docs).refused("name", "no job has stored")
	fx.connect("corpus/other", docs).refused("name", "not the definition")
	for _, c := range []struct {
		hello        jobwire.Hello
		field, words string
	}{
		{jobwire.Hello{Folder: "dcos/"}, "folder", "has no objects"},
		{jobwire.Hello{Folder: "docs/a"}, "folder", "is an object"},
		{jobwire.Hello{Folder: "docs/", JobSelection: including("*.txt")}, "folder", "matches"},
		{jobwire.Hello{Folder: "docs/", JobSelection: including("[")}, "include", "not a pattern"},
		{jobwire.Hello{Folder: "../"}, "folder", "cannot begin a key"},
		{jobwire.Hello{Folder: "results/"}, "folder", "where jobs store"},
		{jobwire.Hello{Folder: "results/new/"}, "folder", "where jobs store"},
		{jobwire.Hello{Folder: "results/filled/"}, "folder", "run that job first"},
		{jobwire.Hello{Folder: "docs/", Version: "a b"}, "version", "not allowed"},
		{jobwire.Hello{Folder: "docs/", Batch: 1025}, "batch", "out of range"},
		{jobwire.Hello{Folder: "docs/", TimeoutMS: -1}, "timeout_ms", "out of range"},
	} {
		fx.connect("corpus/new", c.hello).refused(c.field, c.words)
	}

	fx.Persistent("plain", fx.database)
	for job, words := range map[string]string{"plain/a": "not a bucket", "nowhere/a": "framedb bucket list", "corpus/a.b": "without dots"} {
		if _, err := jobtest.Connect(fx.Socket, job, docs); !strings.Contains(fmt.Sprint(err), words) {
			fx.t.Errorf("%s: got %v, want an error with %q", job, err, words)
		}
	}

	if all := decode[wire.Jobs](fx, http.MethodGet, "/v1/jobs", ""); len(all.Jobs) != 1 || all.Jobs[0].Name != "upper" || all.Jobs[0].Done != 1 {
		fx.t.Errorf("got %+v, want only the job upper", all)
	}
}

func testWholeBucketSkipsResults(fx *fixture) {
	for _, key := range []string{"a.txt", "b.jpg", "results.txt", "sub/c.txt"} {
		fx.put("corpus/"+key, "x")
	}

	hello := jobwire.Hello{JobSelection: including("*.txt", "*.json")}
	fx.connect("corpus/upper", hello).finish(3, 0, "a.txt", "results.txt", "sub/c.txt")
	fx.connect("corpus/upper", hello).finish(3, 0)
}

func testLaterJobTakesResults(fx *fixture) {
	fx.putDocs("a", "b", "c", "sub/d")
	fx.connect("corpus/first", docs).run()
	fx.remove("corpus/docs/b")
	fx.put("corpus/docs/c", "changed")

	lacksOne := wire.JobProgress{Done: 2, EarlierLeft: 1, EarlierJob: "first"}
	fx.connect("corpus/second", jobwire.Hello{Folder: "results/first/"}).finishWith(lacksOne, "results/first/docs/a", "results/first/docs/sub/d")
	fx.connect("corpus/third", jobwire.Hello{Folder: "results/second/results/first/docs/sub/"}).finish(1, 0, "results/second/results/first/docs/sub/d")

	fx.remove("corpus/docs/sub/d")
	fx.wantResults("corpus/second", map[string]string{"results/first/docs/a": "A"})
	fx.wantResults("corpus/third", map[string]string{})
}

func testFollowerGetsNewObjects(fx *fixture) {
	w := fx.connect("corpus/upper", jobwire.Hello{Folder: "docs/", Follow: true})
	for progress := w.await(jobwire.OpProgress); progress.Progress.Counting; {
		progress = w.await(jobwire.OpProgress)
	}

	fx.putDocs("slow")
	slow := w.take()
	fx.putDocs("next") // it comes although the first is not finished
	next := w.await(jobwire.OpItem)
	if work := fx.status("corpus/upper").InWork; next.Item.Key != "docs/next" || len(work) != 1 || work[0].Key != "docs/slow" || work[0].Node != "n1" {
		fx.t.Errorf("got the item %s and %+v in work, want next, and slow on n1", next.Item.Key, work)
	}

	w.Answer(slow.ID, "SLOW")
	w.Send(jobwire.Message{Op: jobwire.OpBye})
	if end := w.await(jobwire.OpEnd); end.Stored != 1 {
		fx.t.Errorf("got %d stored results after a bye, want 1", end.Stored)
	}
	if fx.exists("corpus/results/upper.failed/" + objects.SumOf([]byte("docs/next")).String()) {
		fx.t.Error("a bye has blamed an object")
	}
}

func testSetStoresBesideEachInput(fx *fixture) {
	for member, node := range map[wire.FrameDBID]wire.NodeName{"site-a": "n1", "site-b": "n2"} {
		fx.BucketWith(member, fx.database, wire.Bodies{Node: node, Set: "site"})
		fx.put(string(member)+"/docs/1", "x")
		fx.put(string(member)+"/docs/"+string(member), "x")
	}

	if last, keys := fx.connect("site/upper", docs).run(); len(keys) != 4 || last.Progress.Done != 4 {
		fx.t.Fatalf("got %+v after %v, want 4 done", last.Progress, keys)
	}
	if !fx.exists("site-b/results/upper/docs/site-b") || fx.exists("site-a/results/upper/docs/site-b") {
		fx.t.Error("a result is not in its input's bucket")
	}
	if job := fx.status("site/upper"); job.ReadLocally != 2 || job.ReadRemotely != 2 {
		fx.t.Errorf("got %+v, want half of the objects read on their own node", job)
	}

	after := url.QueryEscape("site-a/results/upper/docs/1")
	items, err := jobtest.ReadResults(bytes.NewReader(fx.call(http.MethodGet, "/v1/jobs/site/upper/results?after="+after, "")))
	var got []string
	for _, m := range items {
		got = append(got, string(m.Item.Bucket)+strings.TrimPrefix(m.Item.Key, "results/upper/docs"))
	}
	if want := []string{"site-a/site-a", "site-b/1", "site-b/site-b"}; err != nil || !slices.Equal(got, want) {
		fx.t.Errorf("got %v and %v after the first result, want %v", got, err, want)
	}
}

func testResultExpiresWithItsInput(fx *fixture) {
	fx.put("corpus/docs/a", "a", wire.HeaderTTL, "1h")
	fx.put("corpus/docs/b", "bad", wire.HeaderTTL, "2h")
	fx.connect("corpus/upper", docs).run()

	// The definition is the first of the results, and does not expire.
	all := decode[objects.Page](fx, http.MethodGet, "/v1/framedbs/corpus/objects", "").Objects
	if len(all) != 5 || !all[4].Expires.Equal(all[0].Expires) || !all[2].Expires.Equal(all[1].Expires) || !all[3].Expires.IsZero() {
		fx.t.Errorf("got %+v, want a result and a failure that expire with their inputs", all)
	}

	fx.call(http.MethodPost, "/v1/jobs/corpus/upper/retry", "{}")
	failure := decode[objects.Page](fx, http.MethodGet, "/v1/framedbs/corpus/objects", "").Objects[2]
	if maps.Equal(failure.User, all[2].User) || !failure.Expires.Equal(all[1].Expires) {
		fx.t.Errorf("got %+v after a retry, want a changed failure that still expires with its input", failure)
	}
}

func testPruneAndRemove(fx *fixture) {
	fx.putDocs("a", "b", "bad", "changed")
	fx.connect("corpus/upper", docs).run()
	fx.remove("corpus/docs/b")
	fx.remove("corpus/docs/bad")
	fx.put("corpus/docs/changed", "now")
	fx.put("corpus/results/upper/docs/notes", "of a person")

	if got := decode[wire.ChangedJob](fx, http.MethodPost, "/v1/jobs/corpus/upper/prune", ""); got != (wire.ChangedJob{Results: 1, Failures: 1}) {
		fx.t.Errorf("got %+v pruned, want one result and one failure", got)
	}
	for key, want := range map[string]bool{"a": true, "b": false, "changed": true, "notes": true} {
		if fx.exists("corpus/results/upper/docs/"+key) != want {
			fx.t.Errorf("%s: got exists %v after a prune", key, !want)
		}
	}

	w := fx.connect("corpus/upper", docs)
	w.await(jobwire.OpItem)
	if status, answer := fx.request(http.MethodDelete, "/v1/jobs/corpus/upper", ""); status != http.StatusConflict {
		fx.t.Errorf("got %d %s for the removal of a running job, want 409", status, answer)
	}
	w.Close()
	fx.awaitNoWorkers("corpus/upper")

	fx.call(http.MethodDelete, "/v1/jobs/corpus/upper", "")
	if left := decode[objects.Page](fx, http.MethodGet, "/v1/framedbs/corpus/objects", "").Objects; len(left) != 2 {
		fx.t.Errorf("got %+v after the removal, want the two inputs", left)
	}
}
