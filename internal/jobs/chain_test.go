package jobs_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/jobwire"
)

func TestChainOfJobs(t *testing.T) {
	runCases(t, map[string]func(*fixture){
		"repeats the steps that have read a changed source": chainFollowsSource,
		"repeats no step for a touched source":              chainReusesTouchedSource,
		"stores nothing for a source that changes in work":  chainConfirmsSource,
		"goes on without the mount of its first step":       chainNeedsNoMount,
		"counts what earlier steps lack":                    chainCountsEarlierSteps,
		"names a failure beside an outdated result":         chainNamesFailure,
		"prunes its last step first":                        chainPrunesInAnyOrder,
		"redoes all after an earlier step":                  chainRedoesAll,
		"redoes the parts of a later step":                  chainRedoesParts,
		"redoes by the key of a source":                     chainRedoesByKey,
	})
}

var afterUpper, afterSecond = jobwire.Hello{Folder: "results/upper/"}, jobwire.Hello{Folder: "results/second/"}

// copySources answers each item with the text of its source, which must be these. It fails a text with "bad" in it.
func (fx *fixture) copySources(job string, hello jobwire.Hello, wantSources ...string) *jobwire.Message {
	fx.t.Helper()
	last, sources := fx.serveSources(fx.connect(job, hello))

	if last.Error != nil || !slices.Equal(sources, wantSources) {
		fx.t.Fatalf("got %v after the sources %v, want %v", last.Error, sources, wantSources)
	}
	return last
}

func (fx *fixture) serveSources(w worker) (last *jobwire.Message, sources []string) {
	defer w.Close()

	for {
		m, err := w.Receive()
		must(fx.t, err)

		switch m.Op {
		case jobwire.OpItem:
			w.Start(m.ID)
			sources = append(sources, m.Item.Source.Key)
			w.Send(fx.answerFromSource(m))
		case jobwire.OpEnd, jobwire.OpError:
			return m, sources
		}
	}
}

func (fx *fixture) answerFromSource(m *jobwire.Message) jobwire.Message {
	source := m.Item.Source
	status, text := fx.request(http.MethodGet, objectPath("corpus/"+source.Key), "", "If-Match", `"`+source.Checksum+`"`)

	switch {
	case status == http.StatusOK && source.Linked && source.Content != objects.SumOf(text).String():
		return jobwire.Message{Op: jobwire.OpFail, ID: m.ID, Message: "the source lacks its true checksum", Final: true}
	case status != http.StatusOK:
		return jobwire.Message{Op: jobwire.OpReturn, ID: m.ID, Changed: true}
	case strings.Contains(string(text), "bad"):
		return jobwire.Message{Op: jobwire.OpFail, ID: m.ID, Message: "it is bad", Final: true, ReadSource: true}
	}
	return jobwire.Message{Op: jobwire.OpResult, ID: m.ID, Data: text, ReadSource: true}
}

func (fx *fixture) wantFormat(name, want string) {
	fx.t.Helper()
	if text := fx.call(http.MethodGet, objectPath("corpus/results/"+name+".json"), ""); !strings.Contains(string(text), want) {
		fx.t.Errorf("got the definition %s, want the format %s", text, want)
	}
}

func chainFollowsSource(fx *fixture) {
	fx.putDocs("a", "b")
	fx.connect("corpus/upper", docs).finish(2, 0, "docs/a", "docs/b")
	fx.connect("corpus/second", afterUpper).finish(2, 0, "results/upper/docs/a", "results/upper/docs/b")
	fx.copySources("corpus/third", afterSecond, "docs/a", "docs/b")
	fx.wantFormat("second", "framedb-job-1")
	fx.wantFormat("third", "framedb-job-3")

	// The result of the first step stays the same.
	fx.put("corpus/docs/a", "A")
	fx.connect("corpus/upper", docs).finish(2, 0, "docs/a")
	fx.connect("corpus/second", afterUpper).finish(2, 0)
	fx.wantResults("corpus/third", map[string]string{"results/second/results/upper/docs/b": "b"})

	fx.copySources("corpus/third", afterSecond, "docs/a")
	fx.wantResults("corpus/third", map[string]string{"results/second/results/upper/docs/a": "A", "results/second/results/upper/docs/b": "b"})
}

func chainReusesTouchedSource(fx *fixture) {
	origin := fx.linkTwins("x", "X")
	fx.connect("corpus/upper", docs).finish(2, 0, "docs/a", "docs/b")
	fx.copySources("corpus/second", afterUpper, "docs/a", "docs/b")
	fx.awaitNoWorkers("corpus/second")

	origin.WriteTwins(map[string]string{"a": "x", "b": "X"})
	fx.scan()
	if got, want := *fx.copySources("corpus/second", afterUpper).Progress, (wire.JobProgress{Done: 2, Reused: 2}); got != want {
		fx.t.Errorf("got %+v after a touch, want %+v", got, want)
	}
	fx.awaitNoWorkers("corpus/second")

	// Only the later step scans.
	origin.Swap("a", "b")
	if got, want := *fx.copySources("corpus/second", afterUpper).Progress, (wire.JobProgress{EarlierLeft: 2, EarlierJob: "upper"}); got != want {
		fx.t.Errorf("got %+v after a swap, want %+v", got, want)
	}

	fx.connect("corpus/upper", docs).finish(2, 0, "docs/a", "docs/b")
	fx.copySources("corpus/second", afterUpper, "docs/a", "docs/b")
	fx.wantResults("corpus/second", map[string]string{"results/upper/docs/a": "X", "results/upper/docs/b": "x"})
}

func chainConfirmsSource(fx *fixture) {
	origin := fx.linkDocs("a")
	fx.connect("corpus/upper", docs).finish(1, 0, "docs/a")

	w := fx.connect("corpus/second", afterUpper)
	m := w.take()
	origin.Write("a", "z")
	w.Send(jobwire.Message{Op: jobwire.OpResult, ID: m.ID, Data: []byte("torn"), ReadSource: true})

	last, _ := fx.serveSources(w)
	if last.Error != nil || last.Progress.EarlierLeft != 1 || fx.exists("corpus/results/second/results/upper/docs/a") {
		fx.t.Errorf("got %+v (%v), want no result, and one object left for the first step", last.Progress, last.Error)
	}
}

func chainNeedsNoMount(fx *fixture) {
	origin := fx.linkDocs("a")
	fx.connect("corpus/upper", docs).finish(1, 0, "docs/a")

	origin.Unmount()
	defer origin.Mount()
	fx.connect("corpus/second", afterUpper).finish(1, 0, "results/upper/docs/a")
}

// failAll fails each item for good.
func (w worker) failAll(count int) {
	for range count {
		w.Send(jobwire.Message{Op: jobwire.OpFail, ID: w.take().ID, Message: "it is bad", Final: true})
	}
	w.await(jobwire.OpEnd)
}

func chainCountsEarlierSteps(fx *fixture) {
	selected := jobwire.Hello{Folder: "docs/", JobSelection: wire.JobSelection{Exclude: []string{"*.tmp"}}}
	fx.putDocs("a", "other.tmp")
	fx.connect("corpus/upper", selected).finish(1, 0, "docs/a")
	fx.putDocs("b")
	fx.connect("corpus/upper", selected).failAll(1)
	fx.putDocs("c")

	want := wire.JobProgress{Done: 1, EarlierLeft: 1, EarlierFailed: 1, EarlierJob: "upper"}
	fx.connect("corpus/second", afterUpper).finishWith(want, "results/upper/docs/a")
	fx.connect("corpus/third", afterSecond).finishWith(want, "results/second/results/upper/docs/a")

	fx.awaitNoWorkers("corpus/third")
	if got := fx.status("corpus/third").JobProgress; got != want {
		fx.t.Errorf("got the status %+v, want %+v", got, want)
	}
}

func chainNamesFailure(fx *fixture) {
	fx.put("corpus/docs/a", "BAD")
	fx.connect("corpus/upper", docs).finish(1, 0, "docs/a")
	fx.copySources("corpus/second", afterUpper, "docs/a")

	fx.put("corpus/docs/a", "bad")
	w := fx.connect("corpus/upper", docs)
	w.Answer(w.take().ID, "BAD")
	w.finish(1, 0)

	if last := fx.copySources("corpus/second", afterUpper, "docs/a"); len(last.Failures) != 1 {
		fx.t.Errorf("got the failures %+v, want one", last.Failures)
	}
}

func chainPrunesInAnyOrder(fx *fixture) {
	origin := fx.linkDocs("fails", "gone", "stays")
	fx.connect("corpus/upper", docs).run()
	fx.connect("corpus/second", afterUpper).run()
	fx.connect("corpus/third", afterSecond).run()

	origin.Remove("gone")
	origin.Write("fails", "changed")
	fx.scan()
	fx.connect("corpus/upper", docs).failAll(1)

	for _, job := range []string{"third", "upper", "second"} {
		path := "/v1/jobs/corpus/" + job + "/prune"
		gentle, forced := decode[wire.ChangedJob](fx, http.MethodPost, path, ""), decode[wire.ChangedJob](fx, http.MethodPost, path+"?force=true", "")
		if gentle != (wire.ChangedJob{Results: 1, Kept: 1}) || forced != (wire.ChangedJob{Results: 1}) {
			fx.t.Errorf("%s: got %+v, and with force %+v; want one result each, and one kept at first", job, gentle, forced)
		}
	}
	fx.wantResults("corpus/third", map[string]string{"results/second/results/upper/docs/stays": "STAYS"})
}

func (fx *fixture) wantRedone(job, body string, want int64) {
	fx.t.Helper()
	fx.awaitNoWorkers("corpus/" + job)

	if got := decode[wire.ChangedJob](fx, http.MethodPost, "/v1/jobs/corpus/"+job+"/redo", body); got.Results != want {
		fx.t.Errorf("%s with %s: got %d deleted results, want %d", job, body, got.Results, want)
	}
}

func chainRedoesAll(fx *fixture) {
	fx.putDocs("a", "gone")
	fx.connect("corpus/upper", docs).run()
	fx.connect("corpus/second", afterUpper).run()
	fx.remove("corpus/docs/gone")

	fx.wantRedone("upper", `{"all":true}`, 1)
	fx.wantRedone("second", `{"all":true}`, 1)
	if !fx.exists("corpus/results/second/results/upper/docs/gone") {
		fx.t.Error("got no result for a deleted source, want it kept")
	}

	fx.connect("corpus/upper", docs).finish(1, 0, "docs/a")
	fx.connect("corpus/second", afterUpper).finish(1, 0, "results/upper/docs/a")
}

func chainRedoesParts(fx *fixture) {
	onRows := jobwire.Hello{Folder: "results/upper/", Rows: true}
	fx.putDocs("a")
	fx.connect("corpus/upper", docs).finish(1, 0, "docs/a")

	w := fx.connect("corpus/ask", onRows)
	w.failPartly(true)
	w.finish(0, 1)

	fx.wantRedone("upper", `{"all":true}`, 1)
	fx.wantRedone("ask", `{"all":true}`, 0)
	fx.wantParts()

	fx.connect("corpus/upper", docs).finish(1, 0, "docs/a")
	fx.connect("corpus/ask", onRows).finish(1, 0, "results/upper/docs/a")
}

// The later steps on a directory have such a folder.
func chainRedoesByKey(fx *fixture) {
	onDirectory := jobwire.Hello{Folder: "results/upper/docs/"}
	fx.putDocs("a", "b", "c")
	fx.connect("corpus/upper", docs).run()
	fx.connect("corpus/second", onDirectory).run()

	fx.wantRedone("second", `{"keys":["docs/a","results/upper/docs/c","docs/c"]}`, 2)
	fx.connect("corpus/second", onDirectory).finish(3, 0, "results/upper/docs/a", "results/upper/docs/c")
}
