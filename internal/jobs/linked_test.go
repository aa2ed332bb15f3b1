package jobs_test

import (
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/test/testkit/linktest"
)

func TestJobOnALink(t *testing.T) {
	runCases(t, map[string]func(*fixture){
		"finds new, changed and returning files":       linkedJobFollowsFiles,
		"keeps its results when the root moves":        linkedJobSurvivesMove,
		"stores no result for a file that has changed": linkedJobComparesStamp,
		"fails a file that changes in each call":       linkedJobFailsRestlessFile,
		"pauses while the mount is missing":            linkedJobPauses,
		"waits for a missing mount when it is new":     linkedJobAwaitsMount,
		"fails for a name that it cannot show":         linkedJobNamesFaults,
		"begins while the scan runs":                   linkedJobBeginsEarly,
		"counts an edit before its scan only once":     linkedJobAwaitsEditedFile,
		"ends while files keep arriving":               linkedJobEnds,
		"is not created for an empty folder":           linkedJobRefusesEmptyFolder,
	})
}

// linkDocs shows files as corpus/docs/, whose text is their name. It does not scan them.
func (fx *fixture) linkDocs(names ...string) *linktest.Origin {
	texts := map[string]string{}
	for _, name := range names {
		texts[name] = name
	}

	origin := linktest.NewOrigin(fx.t)
	origin.WriteAll(texts)
	fx.link(origin.Path, "")
	return origin
}

func (fx *fixture) link(path, exclude string) {
	fx.t.Helper()
	fx.call(http.MethodPost, "/v1/buckets/corpus/links", fmt.Sprintf(`{"folder": "docs/", "origin": %q, "exclude": [%s]}`, path, exclude))
}

func (fx *fixture) wantPruned(query string, want wire.ChangedJob) {
	fx.t.Helper()
	if got := decode[wire.ChangedJob](fx, http.MethodPost, "/v1/jobs/corpus/upper/prune"+query, ""); got != want {
		fx.t.Errorf("got %+v, want %+v", got, want)
	}
}

func linkedJobFollowsFiles(fx *fixture) {
	origin := fx.linkDocs("a", "b", "c")
	fx.connect("corpus/upper", docs).finish(3, 0, "docs/a", "docs/b", "docs/c")
	if got := fx.status("corpus/upper").ReadLocally; got != 3 {
		fx.t.Errorf("got %d objects as read on their node, want 3", got)
	}

	origin.WriteAll(map[string]string{"a": "z", "d": "d"})
	origin.Rename("b", ".b")
	fx.call(http.MethodPost, "/v1/buckets/corpus/scan", "{}")
	fx.connect("corpus/upper", docs).finish(3, 0, "docs/a", "docs/d")
	fx.wantResults("corpus/upper", map[string]string{"docs/a": "Z", "docs/c": "C", "docs/d": "D"})
	fx.wantPruned("", wire.ChangedJob{Kept: 1})

	origin.Rename(".b", "b")
	fx.connect("corpus/upper", docs).finishWith(wire.JobProgress{Done: 4, Reused: 1})

	fx.call(http.MethodDelete, "/v1/buckets/corpus/links?folder=docs/", "")
	fx.wantPruned("", wire.ChangedJob{Kept: 4})
	fx.wantPruned("?force=true", wire.ChangedJob{Results: 4})
}

func linkedJobSurvivesMove(fx *fixture) {
	origin := fx.linkDocs("old/a")
	fx.link(origin.Join("old"), "")
	fx.connect("corpus/upper", docs).finish(1, 0, "docs/a")

	origin.Rename("old", "new")
	fx.link(origin.Join("new"), "")
	if status, answer := fx.request(http.MethodPost, "/v1/jobs/corpus/upper/prune?force=true", ""); status != http.StatusConflict {
		fx.t.Errorf("got %d %s before the scan, want a conflict", status, answer)
	}
	fx.connect("corpus/upper", docs).finish(1, 0)
}

func linkedJobComparesStamp(fx *fixture) {
	origin := fx.linkDocs("a")
	w := fx.connect("corpus/upper", docs)

	first := w.take()
	origin.Write("a", "b")
	w.Answer(first.ID, "A")

	// An error of the function is not the fault of a file that has changed under it.
	second := w.take()
	if !second.Item.Linked || string(second.Data) != "b" || fx.exists("corpus/results/upper/docs/a") {
		fx.t.Errorf("got %+v with %q, want the new linked file and no result", second.Item, second.Data)
	}
	origin.Write("a", "c")
	w.Send(jobwire.Message{Op: jobwire.OpFail, ID: second.ID, Message: "it is cut off", Final: true})

	third := w.take()
	if page := fx.call(http.MethodGet, "/v1/framedbs/corpus/objects?prefix="+jobwire.FailuresFolder("upper"), ""); strings.Contains(string(page), `"key"`) {
		fx.t.Errorf("got the failures %s, want none", page)
	}
	w.Answer(third.ID, strings.ToUpper(string(third.Data)))
	w.finish(1, 0)
	fx.wantResults("corpus/upper", map[string]string{"docs/a": "C"})
}

func linkedJobFailsRestlessFile(fx *fixture) {
	origin := fx.linkDocs("a")
	w := fx.connect("corpus/upper", docs)

	for call := range 3 {
		m := w.take()
		origin.Write("a", fmt.Sprint(call))
		w.Answer(m.ID, "A")
	}

	last := w.finish(0, 1)
	if len(last.Failures) != 1 || last.Failures[0].Key != "docs/a" || !strings.Contains(last.Failures[0].Message, "3 calls in a row") {
		fx.t.Errorf("got the failures %+v, want one for the changes of docs/a", last.Failures)
	}
	fx.connect("corpus/upper", docs).finish(1, 0, "docs/a")
}

func linkedJobPauses(fx *fixture) {
	origin := fx.linkDocs("a")
	fx.connect("corpus/upper", docs).finish(1, 0, "docs/a")

	origin.Write("b", "b")
	w := fx.connect("corpus/upper", docs)
	m := w.take()
	origin.Unmount()
	w.Send(jobwire.Message{Op: jobwire.OpFail, ID: m.ID, Message: "no such file", Final: true})

	fx.awaitStatus("corpus/upper", func(job wire.Job) bool { return strings.Contains(job.Paused, "its mount may be missing") })
	fx.wantResults("corpus/upper", map[string]string{"docs/a": "A"})
	fx.wantPruned("?force=true", wire.ChangedJob{})

	origin.Mount()
	w.finish(2, 0, "docs/b")

	// A call that has succeeded is not repeated.
	origin.Write("c", "c")
	w = fx.connect("corpus/upper", docs)
	m = w.take()
	origin.Unmount()
	w.Answer(m.ID, "C")
	fx.awaitStatus("corpus/upper", func(job wire.Job) bool { return job.Paused != "" })
	if got := fx.status("corpus/upper").Paused; strings.Contains(got, "cannot be stored") {
		fx.t.Errorf("got the reason %q, want one that blames the mount and not the bucket", got)
	}

	origin.Mount()
	w.finish(3, 0)
}

func linkedJobAwaitsMount(fx *fixture) {
	origin := fx.linkDocs("a")
	fx.call(http.MethodPost, "/v1/buckets/corpus/scan", "{}")
	origin.Write("b.txt", "b")
	origin.Unmount()

	// No file that a scan has seen is an input.
	w := fx.connect("corpus/upper", jobwire.Hello{Folder: "docs/", JobSelection: wire.JobSelection{Exclude: []string{"a"}}})
	w.await(jobwire.OpProgress)
	fx.awaitStatus("corpus/upper", func(job wire.Job) bool { return strings.Contains(job.Paused, "its mount may be missing") })

	origin.Mount()
	w.finish(1, 0, "docs/b.txt")
}

func linkedJobNamesFaults(fx *fixture) {
	origin := fx.linkDocs("a", "sub/b", "sub/caf\xe9")
	fx.connect("corpus/upper", docs).refused("folder", `corpus/docs/ leaves out sub/caf\xe9`)
	fx.wantResults("corpus/upper", map[string]string{"docs/a": "A", "docs/sub/b": "SUB/B"})

	fx.link(origin.Path, `"caf?"`)
	fx.connect("corpus/upper", docs).finish(2, 0)
}

func linkedJobBeginsEarly(fx *fixture) {
	origin := fx.linkDocs()
	texts := map[string]string{}
	for i := range 2001 {
		texts[fmt.Sprint(i)] = ""
	}
	origin.WriteAll(texts)

	// The scan stands still at its second write, until the worker has an item.
	var scan sync.WaitGroup
	defer scan.Wait()
	isHeld, release := make(chan struct{}), make(chan struct{})
	defer close(release)

	scan.Go(func() {
		writes := 0
		fx.Buckets.Links().Scan(fx.t.Context(), "corpus", wire.ScanLinks{}, func(files, _ int64) {
			if files > 0 {
				writes++
			}
			if writes == 2 {
				close(isHeld)
				<-release
			}
		})
	})
	<-isHeld

	if m := fx.connect("corpus/upper", docs).take(); m.Item.Key != "docs/0" {
		fx.t.Errorf("got %+v, want the first file", m.Item)
	}
}

func linkedJobAwaitsEditedFile(fx *fixture) {
	origin := linktest.NewOrigin(fx.t)
	origin.Write("a", "old")
	fx.call(http.MethodPost, "/v1/buckets/corpus/links", fmt.Sprintf(`{"folder": "docs/in/", "origin": %q}`, origin.Path))
	fx.call(http.MethodPost, "/v1/buckets/corpus/scan", "{}")
	origin.Write("a", "edited")

	// The job's scan waits for this one, so the listing keeps the former stamp.
	var scan sync.WaitGroup
	defer scan.Wait()
	isHeld, held := make(chan struct{}), make(chan struct{})
	hold, release := sync.OnceFunc(func() { close(isHeld); <-held }), sync.OnceFunc(func() { close(held) })
	defer release()

	scan.Go(func() {
		fx.Buckets.Links().Scan(fx.t.Context(), "corpus", wire.ScanLinks{}, func(_, _ int64) { hold() })
	})
	<-isHeld

	// Each stored object that arrives shows that another pass has gone by the file.
	w := fx.connect("corpus/upper", jobwire.Hello{Folder: "docs/", Follow: true})
	hasTried := false
	for stored := 0; stored < 4 || !hasTried; stored++ {
		fx.putDocs(fmt.Sprint("stored", stored))

		m := w.take()
		for ; m.Item.Linked; m = w.take() {
			if hasTried {
				fx.t.Fatalf("got %+v again, want it only after the scan", m.Item)
			}
			hasTried = true
			w.Answer(m.ID, "done")
		}
		w.Answer(m.ID, "done")
	}

	release()
	if m := w.take(); string(m.Data) != "edited" {
		fx.t.Errorf("got %+v with %q, want the edited file", m.Item, m.Data)
	}
}

func linkedJobEnds(fx *fixture) {
	origin := fx.linkDocs("0")
	w := fx.connect("corpus/upper", docs)

	// The first scan finds the first file, and the last look the second.
	for i := range 2 {
		m := w.take()
		origin.Write(fmt.Sprint(i+1), "new")
		w.Answer(m.ID, "done")
	}
	w.finish(2, 0)
}

func linkedJobRefusesEmptyFolder(fx *fixture) {
	origin := fx.linkDocs("a")
	origin.Change(func() error { return os.Mkdir(origin.Join("empty"), 0o755) })

	for _, folder := range []string{"docs/empty/", "docs/typo/"} {
		fx.connect("corpus/upper", jobwire.Hello{Folder: folder}).refused("folder", "has no objects")
	}
	if fx.exists("corpus/" + jobwire.DefinitionKey("upper")) {
		fx.t.Error("got a job, want none")
	}
}
