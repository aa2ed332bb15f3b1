package jobs_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/jobwire"
)

func TestSavedAnswers(t *testing.T) {
	runCases(t, map[string]func(*fixture){
		"OutliveVersionsUntilTheirOwnRedo": testSavedOfVersions,
		"AreCopiedOnceFromAnUnsavedResult": testRescuedResult,
		"ExpireWithTheirInput":             testExpiryOfSaved,
	})
}

func rowsOf(version string) jobwire.Hello {
	return jobwire.Hello{Folder: "docs/", Rows: true, Version: version}
}

// answerRows saves a text for the only input, stores it as the result too, and returns what the item has offered.
func (fx *fixture) answerRows(version, text string) *jobwire.Parts {
	fx.t.Helper()
	w := fx.connect("corpus/ask", rowsOf(version))
	m := w.take()

	w.save(m.ID, text)
	w.Answer(m.ID, text)
	w.finish(1, 0)
	return m.Item.Parts
}

func (fx *fixture) postToAsk(route, body string) {
	fx.t.Helper()
	fx.call(http.MethodPost, "/v1/jobs/corpus/ask/"+route, body, "Content-Type", "application/json")
}

func testSavedOfVersions(fx *fixture) {
	fx.putDocs("a")
	fx.answerRows("1", "one")
	if got, want := *fx.answerRows("2", "two"), (jobwire.Parts{Kept: true, Counted: true, WithResult: true}); got != want {
		fx.t.Errorf("got %+v for a new version, want %+v", got, want)
	}

	fx.postToAsk("retry", `{"version": "1"}`)
	fx.wantParts("one", "two")

	fx.postToAsk("redo", `{"all": true}`)
	fx.wantParts("two")
}

func testRescuedResult(fx *fixture) {
	fx.putDocs("a")
	unsaved := fx.connect("corpus/ask", rowsOf("1"))
	unsaved.Answer(unsaved.take().ID, "one\ntwo\n")
	unsaved.finish(1, 0)
	fx.wantParts()

	for range 2 {
		w := fx.connect("corpus/ask", rowsOf("2"))
		w.await(jobwire.OpItem)
		w.Close()
		fx.awaitNoWorkers("corpus/ask")
		fx.wantParts("one\ntwo\n")
	}

	fx.answerRows("2", "three")
	fx.postToAsk("retry", `{"version": "1"}`)
	if saved := fx.answerRows("1", "four").Saved; !strings.HasPrefix(saved, "results/ask.saved/") {
		fx.t.Errorf("got the saved answers %q after going back, want those of the replaced result", saved)
	}
}

func testExpiryOfSaved(fx *fixture) {
	list := func(prefix string) []objects.Info {
		return decode[struct{ Objects []objects.Info }](fx, http.MethodGet, "/v1/framedbs/corpus/objects?prefix="+prefix, "").Objects
	}
	wantExpiries := func(count int) {
		fx.t.Helper()
		want, all := list("docs/")[0].Expires, list("results/ask.saved/")
		if want.IsZero() || len(all) != count {
			fx.t.Fatalf("got the expiry %v and %d saves, want an expiry and %d", want, len(all), count)
		}

		for _, saved := range all {
			if !saved.Expires.Equal(want) {
				fx.t.Errorf("%s expires at %v, want %v", saved.Key, saved.Expires, want)
			}
		}
	}

	fx.putDocs("a")
	fx.answerRows("1", "one")

	fx.put("corpus/docs/a", "a", wire.HeaderTTL, "7200")
	fx.connect("corpus/ask", rows).finish(1, 0)
	wantExpiries(1)

	fx.put("corpus/docs/a", "other bytes", wire.HeaderTTL, "3600")
	fx.answerRows("1", "two")
	wantExpiries(2)
}
