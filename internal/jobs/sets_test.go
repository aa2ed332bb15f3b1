package jobs_test

import (
	"bytes"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
	"github.com/framedb/framedb/internal/test/testkit/jobtest"
)

func TestJobOnASetMissesNothing(t *testing.T) {
	runCases(t, map[string]func(*fixture){
		"WorkerWaitsForABucketWithNewWork": testWorkerWaitsForABucketWithNewWork,
		"WorkerWaitsForADeadBucket":        testWorkerWaitsForADeadBucket,
		"DeadBucketHoldsUpNoFailure":       testDeadBucketHoldsUpNoFailure,
		"StatusNamesADeadBucket":           testStatusNamesADeadBucket,
		"ResultsNeverSkipADeadBucket":      testResultsNeverSkipADeadBucket,
	})
}

// addMember adds a bucket to the set site, with objects below docs/ whose text is their name.
func (fx *fixture) addMember(id wire.FrameDBID, names ...string) buckettest.Files {
	fx.t.Helper()
	files := fx.BucketWith(id, fx.database, wire.Bodies{Node: wire.NodeName("node-of-" + id), Set: "site"})

	for _, name := range names {
		fx.put(string(id)+"/docs/"+name, name)
	}
	return files
}

// disable makes each statement about a bucket's objects fail at once, until the returned function is called.
func (fx *fixture) disable(files buckettest.Files) (enable func()) {
	rename := func(how string) {
		_, err := files.DB.Exec("ALTER TABLE " + how)
		must(fx.t, err)
	}

	rename("framedb_objects RENAME TO away")
	return func() { rename("away RENAME TO framedb_objects") }
}

// startAll starts so many items, once the job's coordinator has listed all buckets.
func (w worker) startAll(count int) (ids []uint64) {
	w.t.Helper()
	for isCounted := false; !isCounted || len(ids) < count; {
		m, err := w.Receive()
		must(w.t, err)

		if m.Op == jobwire.OpItem {
			ids = append(ids, m.ID)
		} else if m.Op == jobwire.OpProgress {
			isCounted = !m.Progress.Counting
		}
	}

	w.Start(ids...)
	return ids
}

func testWorkerWaitsForABucketWithNewWork(fx *fixture) {
	fx.addMember("site-a")
	fx.addMember("site-b", "b")
	first := fx.connect("site/upper", docs)
	held := first.startAll(1)[0]

	// The first bucket was found empty, and has work again.
	fx.put("site-a/docs/a", "a")
	second := fx.connect("site/upper", docs)
	second.take()

	first.Answer(held, "B")
	for first.await(jobwire.OpProgress).Progress.Done == 0 {
	}
	second.Send(jobwire.Message{Op: jobwire.OpBye})
	first.finish(2, 0, "docs/a")
}

func testWorkerWaitsForADeadBucket(fx *fixture) {
	enable := fx.disable(fx.addMember("site-a", "a"))
	fx.addMember("site-b", "b")

	w := fx.connect("site/upper", docs)
	w.Answer(w.take().ID, "B")
	fx.awaitStatus("site/upper", func(job wire.Job) bool { return job.Done == 1 && strings.Contains(job.Paused, "site-a") })

	enable()
	w.finish(2, 0, "docs/a")
}

func testDeadBucketHoldsUpNoFailure(fx *fixture) {
	names := strings.Split("abcdefghijkl", "") // more than are stored at the same time
	dead := fx.addMember("site-a", names...)
	fx.addMember("site-b")

	w := fx.connect("site/upper", jobwire.Hello{Folder: "docs/", Batch: len(names)})
	w.startAll(len(names))

	defer fx.disable(dead)()
	w.Close()
	fx.awaitNoWorkers("site/upper")

	fx.put("site-b/docs/bad", "bad")
	w = fx.connect("site/upper", docs)
	for range 3 {
		w.Send(jobwire.Message{Op: jobwire.OpFail, ID: w.take().ID})
	}

	failure := strings.Replace(failureOf("docs/bad"), "corpus", "site-b", 1)
	testkit.Until(fx.t, "the failure is stored", testkit.Holds(func() bool { return fx.exists(failure) }))
}

func testStatusNamesADeadBucket(fx *fixture) {
	dead := fx.addMember("site-a")
	fx.addMember("site-b", "b")
	w := fx.connect("site/upper", docs)
	w.startAll(1)

	defer fx.disable(dead)()
	if job := fx.status("site/upper"); !slices.Equal(job.Unreachable, []wire.FrameDBID{"site-a"}) || len(job.InWork) != 1 {
		fx.t.Errorf("got %+v, want site-a unreachable, and one object in work", job)
	}
}

// A client goes on after the last item that it has. That must not lie beyond results that it lacks.
func testResultsNeverSkipADeadBucket(fx *fixture) {
	fx.addMember("site-a", "a")
	dead := fx.addMember("site-b", "b")
	fx.addMember("site-c", "c", "d")
	fx.connect("site/upper", docs).run()
	defer fx.disable(dead)()

	read := func(after string) (texts string, err error) {
		body := fx.call(http.MethodGet, "/v1/jobs/site/upper/results?after="+url.QueryEscape(after), "")
		items, err := jobtest.ReadResults(bytes.NewReader(body))
		for _, m := range items {
			texts += string(m.Data)
		}
		return texts, err
	}

	if got, err := read(""); got != "A" || !strings.Contains(fmt.Sprint(err), "site-b") {
		fx.t.Errorf("got %q and %v, want A and an error that names site-b", got, err)
	}
	if got, err := read("site-c/results/upper/docs/c"); got != "D" || err != nil {
		fx.t.Errorf("got %q and %v beyond the dead bucket, want D", got, err)
	}
}
