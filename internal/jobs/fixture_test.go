package jobs_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/persistent/buckets/folders"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/apitest"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
	"github.com/framedb/framedb/internal/test/testkit/jobtest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

func TestMain(m *testing.M) { testkit.RunAndCheckLeaks(m) }

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// fixture is an API with the bucket corpus.
type fixture struct {
	*apitest.API
	t        *testing.T
	database *mysqltest.Server
	files    buckettest.Files
	config   httpapi.Config
	// spool is that of a second Service.
	spool func() (*folders.Spool, error)
}

// runCases gives each case a fixture. They share a database server.
func runCases(t *testing.T, cases map[string]func(*fixture), changes ...func(*httpapi.Config)) {
	t.Parallel()
	database := mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0", "--innodb-doublewrite=0")

	for name, test := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fx := &fixture{t: t, database: database}
			fx.API = apitest.StartWith(t, func(cfg *httpapi.Config) {
				for _, change := range changes {
					change(cfg)
				}
				fx.config = *cfg
			})
			fx.files, fx.spool = fx.Bucket("corpus", database), fx.Buckets.Folders().Spool
			test(fx)
		})
	}
}

func (fx *fixture) request(method, path, body string, header ...string) (status int, answer []byte) {
	fx.t.Helper()
	req, err := http.NewRequest(method, fx.URL+path, strings.NewReader(body))
	must(fx.t, err)
	req.Close = true
	for pair := range slices.Chunk(header, 2) {
		req.Header.Set(pair[0], pair[1])
	}

	res, err := http.DefaultClient.Do(req)
	must(fx.t, err)
	defer res.Body.Close()
	answer, err = io.ReadAll(res.Body)
	must(fx.t, err)
	return res.StatusCode, answer
}

func (fx *fixture) call(method, path, body string, header ...string) []byte {
	fx.t.Helper()
	status, answer := fx.request(method, path, body, header...)
	if status >= 300 {
		fx.t.Fatalf("%s %s: got %d %s", method, path, status, answer)
	}
	return answer
}

func decode[T any](fx *fixture, method, path, body string) (value T) {
	fx.t.Helper()
	must(fx.t, json.Unmarshal(fx.call(method, path, body), &value))
	return value
}

// objectPath takes BUCKET/KEY.
func objectPath(name string) string {
	bucket, key, _ := strings.Cut(name, "/")
	return "/v1/framedbs/" + bucket + "/objects/" + key
}

func (fx *fixture) put(name, text string, header ...string) {
	fx.t.Helper()
	fx.call(http.MethodPut, objectPath(name), text, header...)
}

// putDocs stores objects below corpus/docs/, whose text is their name.
func (fx *fixture) putDocs(names ...string) {
	fx.t.Helper()
	for _, name := range names {
		fx.put("corpus/docs/"+name, name)
	}
}

func (fx *fixture) remove(name string) {
	fx.t.Helper()
	fx.call(http.MethodDelete, objectPath(name), "")
}

func (fx *fixture) exists(name string) bool {
	fx.t.Helper()
	status, _ := fx.request(http.MethodHead, objectPath(name), "")
	return status == http.StatusOK
}

func (fx *fixture) status(job string) wire.Job {
	fx.t.Helper()
	return decode[wire.Job](fx, http.MethodGet, "/v1/jobs/"+job, "")
}

func (fx *fixture) awaitStatus(job string, holds func(wire.Job) bool) {
	fx.t.Helper()
	testkit.Eventually(fx.t, func() error {
		if status := fx.status(job); !holds(status) {
			return fmt.Errorf("the job is %+v", status)
		}
		return nil
	})
}

func (fx *fixture) awaitNoWorkers(job string) {
	fx.t.Helper()
	fx.awaitStatus(job, func(status wire.Job) bool { return status.Workers == 0 })
}

// wantResults compares the texts of a job's results, by the keys of their inputs.
func (fx *fixture) wantResults(job string, want map[string]string) {
	fx.t.Helper()
	items, err := jobtest.ReadResults(bytes.NewReader(fx.call(http.MethodGet, "/v1/jobs/"+job+"/results", "")))
	must(fx.t, err)

	got := map[string]string{}
	for _, m := range items {
		_, input, _ := jobwire.SplitResult(m.Item.Key)
		got[input] = string(m.Data)
	}
	if !maps.Equal(got, want) {
		fx.t.Errorf("got the results %v, want %v", got, want)
	}
}

// worker is a connection that fails the test when it breaks.
type worker struct {
	*jobtest.Worker
	t *testing.T
}

var docs = jobwire.Hello{Folder: "docs/"}

func (fx *fixture) connect(job string, hello jobwire.Hello) worker {
	fx.t.Helper()
	w, err := jobtest.Connect(fx.Socket, job, hello)
	must(fx.t, err)

	fx.t.Cleanup(func() { w.Close() })
	return worker{w, fx.t}
}

// await returns the next message of a kind, and drops those before it.
func (w worker) await(op jobwire.Op) *jobwire.Message {
	w.t.Helper()
	for {
		m, err := w.Receive()
		must(w.t, err)

		if m.Op == op {
			return m
		}
		if m.Op == jobwire.OpEnd || m.Op == jobwire.OpError {
			w.t.Fatalf("got %+v (%v), want %s", m, m.Error, op)
		}
	}
}

// take starts the next item.
func (w worker) take() *jobwire.Message {
	w.t.Helper()
	m := w.await(jobwire.OpItem)
	w.Start(m.ID)
	return m
}

// run answers each item with its text in upper case, and fails those that have "bad" in it. It returns
// the last message, and the keys in the order in which they came.
func (w worker) run() (last *jobwire.Message, keys []string) {
	w.t.Helper()
	defer w.Close()

	for {
		m, err := w.Receive()
		must(w.t, err)
		if m.Op == jobwire.OpEnd || m.Op == jobwire.OpError {
			return m, keys
		} else if m.Op != jobwire.OpItem {
			continue
		}

		keys = append(keys, m.Item.Key)
		w.Start(m.ID)
		if text := string(m.Data); strings.Contains(text, "bad") {
			w.Send(jobwire.Message{Op: jobwire.OpFail, ID: m.ID, Message: "it is " + text, Traceback: "line 1"})
		} else {
			w.Answer(m.ID, strings.ToUpper(text))
		}
	}
}

// finish runs the worker, which must end with these counts after these items.
func (w worker) finish(done, failed int64, wantKeys ...string) *jobwire.Message {
	w.t.Helper()
	last, keys := w.run()

	if want := (wire.JobProgress{Done: done, Failed: failed}); last.Op != jobwire.OpEnd || countsOf(*last.Progress) != want || !slices.Equal(keys, wantKeys) {
		w.t.Fatalf("got %s (%v) with %+v after %v, want %+v after %v", last.Op, last.Error, last.Progress, keys, want, wantKeys)
	}
	return last
}

// countsOf returns a progress without its words about the rest of the folder.
func countsOf(p wire.JobProgress) wire.JobProgress {
	p.LeftOut, p.Unmatched, p.Drift = "", "", ""
	return p
}

// refused runs the worker, which must end with an error about a field.
func (w worker) refused(field, words string) {
	w.t.Helper()
	if last, _ := w.run(); last.Error == nil || last.Error.Field != field || !strings.Contains(last.Error.Message, words) {
		w.t.Errorf("got %s (%v), want an error about %s with %q", last.Op, last.Error, field, words)
	}
}
