package jobs_test

import (
	"bytes"
	"encoding/json"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/schedule"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/test/testkit/jobtest"
)

func TestJobWithParts(t *testing.T) {
	runCases(t, map[string]func(*fixture){
		"OutlivesCrashesWhileItSaves":        testSavedParts,
		"KeepsAPartialResultApart":           testPartialResult,
		"LeavesLastingDamageAlone":           testLastingFailure,
		"DiscardsPartsThatNobodyWillUse":     testDiscardedParts,
		"OffersThePreviousResultOfItsRows":   testPreviousResult,
		"RefusesWorkersWithoutTheSameOption": testRefusedParts,
		"OffersNoSavedFramesOfASwappedFile":  testSavedFramesOfSwappedFile,
		"RetriesDamageOnlyForOtherBytes":     testRepairedFile,
		"KnowsThePartsOfAWorkerThatJoins":    testPartsOfLaterWorker,
		"FinishesAnInterruptedDiscard":       testInterruptedDiscard,
		"LeavesOutTheCompanionsOfVideos":     testCompanions,
		"TakesAVideoWithTheLongestKey":       testLongestKeyOfVideo,
		"PrunesPartsOfLinkedFilesByForce":    testPartsOfMissingFile,
	})
}

var rows = jobwire.Hello{Folder: "docs/", Rows: true}

func (w worker) save(id uint64, text string) {
	w.Send(jobwire.Message{Op: jobwire.OpSave, ID: id, Data: []byte(text[:1]), More: true})
	w.Send(jobwire.Message{Op: jobwire.OpSave, ID: id, Data: []byte(text[1:])})
}

// failPartly saves an answer for the next item, and fails it with a partial result.
func (w worker) failPartly(isLasting bool) {
	w.t.Helper()
	id := w.take().ID
	w.save(id, "saved")
	w.Send(jobwire.Message{Op: jobwire.OpResult, ID: id, Data: []byte("half"), Partial: &jobwire.Partial{}, Message: "row 1 is bad", Final: true, Lasting: isLasting})
}

// texts returns the sorted contents of the objects of corpus that have a prefix.
func (fx *fixture) texts(prefix string) (texts []string) {
	fx.t.Helper()
	page := decode[struct{ Objects []struct{ Key string } }](fx, http.MethodGet, "/v1/framedbs/corpus/objects?prefix="+prefix, "")
	for _, o := range page.Objects {
		texts = append(texts, string(fx.call(http.MethodGet, objectPath("corpus/"+o.Key), "")))
	}

	slices.Sort(texts)
	return texts
}

func (fx *fixture) wantParts(want ...string) {
	fx.t.Helper()
	if got := slices.Concat(fx.texts("results/ask.partial/"), fx.texts("results/ask.saved/")); !slices.Equal(got, want) {
		fx.t.Errorf("got the partial results and saved parts %q, want %q", got, want)
	}
}

func (fx *fixture) wantWithPartial(query string, want ...string) {
	fx.t.Helper()
	items, err := jobtest.ReadResults(bytes.NewReader(fx.call(http.MethodGet, "/v1/jobs/corpus/ask/results?partial=true"+query, "")))
	must(fx.t, err)

	var got []string
	for _, m := range items {
		got = append(got, string(m.Data))
	}
	if !slices.Equal(got, want) {
		fx.t.Errorf("got %q with partial results, want %q", got, want)
	}
}

func testSavedParts(fx *fixture) {
	fx.putDocs("a")

	var want []string
	for range schedule.MaxCrashes + 1 {
		w := fx.connect("corpus/ask", rows)
		m := w.take()
		if saved := m.Item.Parts.Saved; (saved == "") != (want == nil) || (saved != "" && !slices.Equal(fx.texts(saved), want)) {
			fx.t.Fatalf("the item names the saved parts %q, want those with %q", saved, want)
		}

		want = append(want, "answer"+strings.Repeat("s", len(want)))
		w.save(m.ID, want[len(want)-1])
		w.Close()
		fx.awaitNoWorkers("corpus/ask")
		fx.wantResults("corpus/ask", map[string]string{})
	}

	fx.connect("corpus/ask", rows).finish(1, 0, "docs/a")
	fx.wantParts(want...)

	var definition struct{ Format string }
	must(fx.t, json.Unmarshal(fx.call(http.MethodGet, objectPath("corpus/results/ask.json"), ""), &definition))
	if definition.Format != "framedb-job-3" {
		fx.t.Errorf("got the format %q, want framedb-job-3", definition.Format)
	}
}

func testPartialResult(fx *fixture) {
	fx.putDocs("a", "b")
	w := fx.connect("corpus/ask", rows)
	first, second := w.await(jobwire.OpItem), w.await(jobwire.OpItem)
	w.Send(jobwire.Message{Op: jobwire.OpResult, ID: first.ID, Data: []byte("half"), Partial: &jobwire.Partial{}, Message: "row 1 is bad", Final: true})
	w.Answer(second.ID, "B")
	if end := w.finish(1, 1); len(end.Failures) != 1 || end.Failures[0].Message != "row 1 is bad" {
		fx.t.Errorf("got the failures %+v, want that of the row", end.Failures)
	}

	fx.wantResults("corpus/ask", map[string]string{"docs/b": "B"})
	fx.wantWithPartial("", "half", "B")
	fx.wantWithPartial("&after=corpus/results/ask.partial/docs/a", "B")

	fx.put("corpus/docs/a", "changed")
	fx.wantWithPartial("", "B")
	fx.connect("corpus/ask", rows).finish(2, 0, "docs/a")
	fx.wantParts()
}

func testLastingFailure(fx *fixture) {
	fx.putDocs("a")
	w := fx.connect("corpus/ask", rows)
	w.failPartly(true)
	w.finish(0, 1)
	fx.awaitNoWorkers("corpus/ask")

	fx.connect("corpus/ask", rows).finish(0, 1)
	fx.call(http.MethodPost, "/v1/jobs/corpus/ask/retry", "{}", "Content-Type", "application/json")
	fx.connect("corpus/ask", rows).finish(1, 0, "docs/a")
}

var onlyA = wire.JobSelection{Include: []string{"a"}}

func testSavedFramesOfSwappedFile(fx *fixture) {
	origin := fx.linkTwins("a", "b")
	frames := jobwire.Hello{Folder: "docs/", JobSelection: onlyA, Frames: &jobwire.Frames{FPS: 1}, Parts: true}
	w := fx.connect("corpus/ask", frames)
	w.failPartly(false)
	w.finish(0, 1)

	wantSaved := func(want ...string) {
		fx.t.Helper()
		fx.awaitNoWorkers("corpus/ask")
		w := fx.connect("corpus/ask", frames)
		defer w.Close()

		if got := fx.texts(w.await(jobwire.OpItem).Item.Parts.Saved); !slices.Equal(got, want) {
			fx.t.Errorf("got the saved parts %q, want %q", got, want)
		}
	}
	wantSaved("saved")
	origin.Swap("a", "b")
	wantSaved()

	fx.awaitNoWorkers("corpus/ask")
	fx.connect("corpus/ask", frames).finish(1, 0, "docs/a")
	fx.wantParts("saved")
}

func testRepairedFile(fx *fixture) {
	origin := fx.linkTwins("a", "b")
	hello := jobwire.Hello{Folder: "docs/", JobSelection: onlyA, Rows: true}
	connect := func() worker {
		fx.awaitNoWorkers("corpus/ask")
		return fx.connect("corpus/ask", hello)
	}

	w := fx.connect("corpus/ask", hello)
	w.failPartly(true)
	w.finish(0, 1)

	origin.ChangeCtime("a", func(path string) error { return os.Chmod(path, 0o664) })
	fx.scan()
	connect().finish(0, 1)
	fx.wantWithPartial("", "half")

	fx.awaitNoWorkers("corpus/ask")
	origin.Swap("a", "b")
	fx.scan()
	fx.wantWithPartial("")

	// This failure has no partial result, and so no checksum.
	w = connect()
	w.Send(jobwire.Message{Op: jobwire.OpFail, ID: w.take().ID, Message: "damaged", Final: true, Lasting: true})
	w.finish(0, 1)
	connect().finish(0, 1)

	origin.Swap("a", "b")
	fx.scan()
	connect().finish(1, 0, "docs/a")
}

func testPartsOfLaterWorker(fx *fixture) {
	fx.putDocs("a")
	frames := jobwire.Hello{Folder: "docs/", Frames: &jobwire.Frames{FPS: 1}}
	older := fx.connect("corpus/ask", frames)
	older.await(jobwire.OpItem)

	frames.Parts = true
	w := fx.connect("corpus/ask", frames)
	fx.awaitStatus("corpus/ask", func(status wire.Job) bool { return status.Workers == 2 })
	older.Close()

	w.failPartly(false)
	w.finish(0, 1)
	fx.wantWithPartial("", "half")
}

func testInterruptedDiscard(fx *fixture) {
	fx.putDocs("a")
	fx.connect("corpus/ask", rows).finish(1, 0, "docs/a")
	second := jobwire.Hello{Folder: "docs/", Rows: true, Version: "2"}
	fx.connect("corpus/ask", second).finish(1, 0, "docs/a")

	fx.put("corpus/results/ask.partial/docs/a", "half", wire.HeaderMetaPrefix+"job-version", "1")
	second.JobSelection = onlyA // so that it gets a coordinator of its own
	fx.connect("corpus/ask", second).finish(1, 0)
	fx.wantParts("A")
}

func testDiscardedParts(fx *fixture) {
	leaveParts := func(version string) {
		fx.t.Helper()
		w := fx.connect("corpus/ask", jobwire.Hello{Folder: "docs/", Rows: true, Version: version})
		w.failPartly(false)
		w.finish(0, 1)
		fx.awaitNoWorkers("corpus/ask")
	}
	prune := func() { fx.call(http.MethodPost, "/v1/jobs/corpus/ask/prune", "") }

	fx.putDocs("a")
	leaveParts("1")
	leaveParts("2")
	fx.wantParts("half", "saved", "saved")
	prune()
	fx.wantParts("half", "saved")

	fx.remove("corpus/docs/a")
	prune()
	fx.wantParts()

	fx.putDocs("a")
	leaveParts("2")
	fx.wantParts("half", "saved")
	fx.call(http.MethodDelete, "/v1/jobs/corpus/ask", "")
	fx.wantParts()
}

func testPreviousResult(fx *fixture) {
	fx.putDocs("a")
	fx.connect("corpus/ask", rows).finish(1, 0, "docs/a")
	fx.put("corpus/docs/a", "bad")
	fx.connect("corpus/ask", rows).finish(0, 1, "docs/a", "docs/a", "docs/a")
	fx.awaitNoWorkers("corpus/ask")
	fx.call(http.MethodPost, "/v1/jobs/corpus/ask/prune", "")

	for i, want := range []string{"results/ask/docs/a", ""} {
		w := fx.connect("corpus/ask", jobwire.Hello{Folder: "docs/", Rows: true, Version: []string{"1", "2"}[i]})
		if got := w.await(jobwire.OpItem).Item.Parts.Previous; got != want {
			fx.t.Errorf("version %d: got the previous result %q, want %q", i+1, got, want)
		}
		w.Close()
		fx.awaitNoWorkers("corpus/ask")
	}
}

func testRefusedParts(fx *fixture) {
	fx.putDocs("a")
	fx.connect("corpus/ask", rows).finish(1, 0, "docs/a")
	fx.connect("corpus/ask", docs).refused("name", "has rows=True")
	fx.connect("corpus/both", jobwire.Hello{Folder: "docs/", Rows: true, Frames: &jobwire.Frames{}}).refused("rows", "only one")

	w := fx.connect("corpus/whole", docs)
	w.save(w.take().ID, "saved")
	w.refused("op", "field parts")
}

func testCompanions(fx *fixture) {
	fx.putDocs("GL01.LRV", "GX01.MP4", "GX01.THM", "a/alone.thm", "b.en.srt", "b.mov", "sub/b.srt")
	frames := jobwire.Hello{Folder: "docs/", Frames: &jobwire.Frames{FPS: 1}}
	fx.connect("corpus/all", frames).finish(4, 0, "docs/GX01.MP4", "docs/a/alone.thm", "docs/b.mov", "docs/sub/b.srt")

	frames.Include = []string{"*.LRV"}
	fx.connect("corpus/previews", frames).finish(1, 0, "docs/GL01.LRV")
}

// The key of its partial result would be too long.
func testLongestKeyOfVideo(fx *fixture) {
	name := strings.Repeat("v", objects.MaxKey-len("results/ask/docs/"))
	frames := jobwire.Hello{Folder: "docs/", Frames: &jobwire.Frames{FPS: 1}, Parts: true}
	fx.putDocs(name)

	w := fx.connect("corpus/ask", frames)
	w.failPartly(false)
	if end := w.finish(0, 1); len(end.Failures) != 1 || end.Failures[0].Message != "row 1 is bad" {
		fx.t.Errorf("got the failures %+v, want that of the part", end.Failures)
	}
	fx.wantParts("saved")
	fx.wantWithPartial("")

	fx.awaitNoWorkers("corpus/ask")
	fx.connect("corpus/ask", frames).finish(1, 0, "docs/"+name)
	fx.wantParts("saved")
}

func testPartsOfMissingFile(fx *fixture) {
	origin := fx.linkDocs("a", "b")
	w := fx.connect("corpus/ask", jobwire.Hello{Folder: "docs/", JobSelection: onlyA, Rows: true})
	w.failPartly(false)
	w.finish(0, 1)
	fx.awaitNoWorkers("corpus/ask")

	origin.Remove("a")
	fx.scan()
	fx.call(http.MethodPost, "/v1/jobs/corpus/ask/prune", "")
	fx.wantParts("half", "saved")

	fx.call(http.MethodPost, "/v1/jobs/corpus/ask/prune?force=true", "")
	fx.wantParts()
}
