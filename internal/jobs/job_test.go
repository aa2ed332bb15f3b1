package jobs_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobwire"
	"github.com/framedb/framedb/internal/testkit/apitest"
	"github.com/framedb/framedb/internal/testkit/mysqltest"
)

func putText(t *testing.T, api *apitest.API, path, text string) {
	t.Helper()
	bucket, key, _ := strings.Cut(path, "/")
	req, err := http.NewRequest(http.MethodPut, api.URL+"/v1/framedbs/"+bucket+"/objects/"+key, strings.NewReader(text))
	must(t, err)
	req.Close = true

	res, err := http.DefaultClient.Do(req)
	must(t, err)
	res.Body.Close()
	if res.StatusCode >= 300 {
		t.Fatalf("put %s: got %s", path, res.Status)
	}
}

func TestJobProcessesWhatHasNoResult(t *testing.T) {
	t.Parallel()
	api := apitest.Start(t)
	api.Bucket("corpus", mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0"))
	for _, name := range []string{"a", "b", "c"} {
		putText(t, api, "corpus/docs/"+name, name)
	}

	run := func(version string, want wire.JobProgress, wantKeys ...string) *jobwire.Message {
		t.Helper()
		last, keys := connect(t, api.Socket, "corpus/upper", jobwire.Hello{Folder: "docs", Version: version}).run()
		if last.Op != jobwire.OpEnd || *last.Progress != want || !slices.Equal(keys, wantKeys) {
			t.Fatalf("got %+v with %+v after %v, want %+v after %v", last, last.Progress, keys, want, wantKeys)
		}
		return last
	}

	run("", wire.JobProgress{Done: 3}, "docs/a", "docs/b", "docs/c")
	run("", wire.JobProgress{Done: 3})

	putText(t, api, "corpus/docs/a", "a") // the same bytes
	putText(t, api, "corpus/docs/b", "changed")
	run("", wire.JobProgress{Done: 3}, "docs/b")

	putText(t, api, "corpus/docs/a", "bad")
	last := run("", wire.JobProgress{Done: 2, Failed: 1}, "docs/a", "docs/a", "docs/a")
	if len(last.Failures) != 1 || last.Failures[0].Key != "docs/a" || last.Failures[0].Message != "it is bad" {
		t.Errorf("got the failures %+v, want that of docs/a", last.Failures)
	}

	putText(t, api, "corpus/docs/a", "a")
	run("2", wire.JobProgress{Done: 3}, "docs/a", "docs/b", "docs/c")

	last, _ = connect(t, api.Socket, "corpus/upper", jobwire.Hello{Folder: "docs/"}).run()
	if want := "framedb job retry corpus upper --version 1"; !strings.Contains(fmt.Sprint(last.Error), want) {
		t.Errorf("got %+v for a superseded version, want an error with %q", last, want)
	}
}
