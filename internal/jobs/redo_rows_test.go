package jobs_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/jobwire"
)

func TestRowsOfAJob(t *testing.T) {
	runCases(t, map[string]func(*fixture){
		"AreRedoneOnlyInTheirVersion": testRedoOfAnswers,
		"AreCountedOverAllObjects":    testCountsOfRows,
	})
}

func testRedoOfAnswers(fx *fixture) {
	hash := strings.Repeat("a", 32)
	doomed := fmt.Sprintf("{\"hash\":%q,\"value\":1}\n{\"same\":%[1]q}\n", hash)
	kept := fmt.Sprintf("{\"hash\":%q,\"value\":{\"hash\":%q}}\n", strings.Repeat("b", 32), hash)
	body := fmt.Sprintf(`{"answers": [{"bucket": "corpus", "key": "docs/a", "hashes": [%q]}]}`, hash)

	fx.putDocs("a")
	fx.answerRows("1", doomed)
	fx.answerRows("2", doomed+kept)

	for bad, want := range map[string]int{
		strings.Replace(body, "corpus", "other", 1):     http.StatusNotFound,
		strings.Replace(body, "docs/a", "docs/b", 1):    http.StatusNotFound,
		strings.Replace(body, "{", `{"all": true, `, 1): http.StatusBadRequest,
	} {
		if got, text := fx.request(http.MethodPost, "/v1/jobs/corpus/ask/redo", bad, "Content-Type", "application/json"); got != want {
			fx.t.Errorf("got %d %s for %s, want %d", got, text, bad, want)
		}
	}
	fx.wantParts(doomed, doomed+kept)

	fx.postToAsk("redo", body)
	fx.wantParts(doomed, kept)
	fx.wantResults("corpus/ask", map[string]string{})
}

func testCountsOfRows(fx *fixture) {
	fx.putDocs("a", "b")
	w := fx.connect("corpus/ask", rowsOf("1"))
	a, b := w.await(jobwire.OpItem), w.await(jobwire.OpItem)
	count := func(m *jobwire.Message, n jobwire.Count) {
		w.Send(jobwire.Message{Op: jobwire.OpCount, ID: m.ID, Count: &n})
	}

	count(a, jobwire.Count{Done: 10})
	w.Answer(a.ID, "result")
	fx.awaitStatus("corpus/ask", func(j wire.Job) bool {
		return j.Done == 1 && j.Parts == wire.JobParts{Unit: "rows", Done: 10, Left: 10, Estimated: true}
	})

	fx.awaitStatus("corpus/ask", func(j wire.Job) bool {
		count(b, jobwire.Count{Done: 3, Failed: 1, Left: 900, Computed: 1})
		return j.Parts.Done == 13 && j.Parts.LeftMS > 0
	})

	w.save(b.ID, "some")
	count(b, jobwire.Count{Done: -1})
	w.refused("count", "out of range")
	fx.awaitStatus("corpus/ask", func(j wire.Job) bool {
		return j.Workers == 0 && j.Parts == wire.JobParts{Unit: "rows", Done: 13, Failed: 1, Left: 900}
	})
}
