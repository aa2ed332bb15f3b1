package jobs_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/jobwire"
)

func TestJobWithRowOptions(t *testing.T) {
	runCases(t, map[string]func(*fixture){
		"reads its files again with others":  otherRowOptionsReadAgain,
		"stops the workers that have others": otherRowOptionsStopWorker,
	})
}

func withRowOptions(options string) jobwire.Hello {
	return jobwire.Hello{Folder: "docs/", Rows: true, RowOptions: options}
}

func otherRowOptionsReadAgain(fx *fixture) {
	fx.putDocs("a")
	for _, options := range []string{"", "first", "second", ""} {
		fx.connect("corpus/upper", withRowOptions(options)).finish(1, 0, "docs/a")
		fx.connect("corpus/upper", withRowOptions(options)).finish(1, 0)
		fx.wantResults("corpus/upper", map[string]string{"docs/a": "A"})

		stored := string(fx.call(http.MethodGet, objectPath("corpus/"+jobwire.DefinitionKey("upper")), ""))
		if strings.Contains(stored, "framedb-job-4") != (options != "") {
			fx.t.Errorf("got %s, want the format that older agents refuse only with options", stored)
		}
	}
}

func otherRowOptionsStopWorker(fx *fixture) {
	fx.putDocs("a")
	following := withRowOptions("first")
	following.Follow = true

	w := fx.connect("corpus/upper", following)
	w.Answer(w.take().ID, "first")
	fx.awaitStatus("corpus/upper", func(job wire.Job) bool { return job.Done == 1 })

	later := fx.connect("corpus/upper", withRowOptions("second"))
	w.refused("rows", "other options")
	later.finish(1, 0, "docs/a")
}
